using Hyperspace.Actors.Runtime.Configuration;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>Receives a facilitator's answers to escrow calls, which show whether vouchers can be claimed.</summary>
internal interface IFacilitatorObserver
{
    /// <summary>Records the answer to an escrow call that the chain would execute.</summary>
    void RecordEscrowCall(ChainOptions chain, FacilitatorReply reply);
}
