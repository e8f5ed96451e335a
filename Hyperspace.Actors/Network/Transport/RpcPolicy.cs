using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>Decides which RPC methods a stranger may call, before the request's payload is read. A method that is not listed here is denied.</summary>
internal sealed class RpcPolicy(ISwitch network, bool servesOnlyMembers, PublicOffersSource getOffers)
{
    private const int Denied = 0;
    private const int Small = StrangerLimits.MaxControlRequestBytes;
    private const int Large = int.MaxValue;

    /// <inheritdoc cref="RpcOptions.AuthorizeAsync"/>
    public async ValueTask AuthorizeAsync(PeerId caller, string method, int bytes, CancellationToken cancellationToken)
    {
        if (!network.IsStranger(caller))
        {
            return;
        }

        var max = GetMaxBytes(method, bytes > Small ? await getOffers(cancellationToken).ConfigureAwait(false) : default);
        if (bytes > max)
        {
            throw max == Denied
                ? new RpcException(RpcStatus.PermissionDenied, "The peer serves only the members of its circles. Ask its owner for a ticket.")
                : new RpcException(RpcStatus.ResourceExhausted, $"The '{method}' request is {bytes} bytes; the peer accepts at most {max} from strangers.");
        }
    }

    private int GetMaxBytes(string method, PublicOffers offers) =>
        method switch
        {
            // In every mode, a stranger can prove its membership, and a former customer can recover its deposit.
            RpcMethods.CircleLog => Large,
            RpcMethods.CircleJoin or RpcMethods.ChannelStatus or RpcMethods.ChannelClose or RpcMethods.ToolResult or RpcMethods.ToolStop => Small,
            RpcMethods.FileGet => Small,
            _ when servesOnlyMembers => Denied,

            // After the last offer is withdrawn, a caller can still learn that, or fetch a result that it paid for.
            RpcMethods.ToolInvoke or RpcMethods.ToolStream or RpcMethods.FileOffer => offers.HasTools ? Large : Small,
            RpcMethods.ModelRequest => offers.HasModels ? Large : Small,
            RpcMethods.ChannelOpen or RpcMethods.ChannelVoucher or RpcMethods.ChannelTopUp or RpcMethods.ToolStreamPay or RpcMethods.ToolSlot => Small,
            RpcMethods.EscrowRelay or RpcMethods.DebtQuote or RpcMethods.DebtPaid or RpcMethods.SettlementPut => Small,
            RpcMethods.CapabilitiesGet or RpcMethods.CapabilitiesChanged or RpcMethods.CapabilitiesCard => Small,
            RpcMethods.CapabilitiesTool or RpcMethods.TaskBid or RpcMethods.TaskHeartbeat or RpcMethods.TaskCancel or RpcMethods.SkillsGet => Small,
            RpcMethods.IndexFind or RpcMethods.MemoryGet or RpcMethods.MemoryOwn or RpcMethods.MemoryDigest or RpcMethods.PeerEcho => Small,
            RpcMethods.IndexGet or RpcMethods.IndexSearch or RpcMethods.IndexPut or RpcMethods.IndexSync => Large,
            RpcMethods.MemoryPut or RpcMethods.MemoryMissing or RpcMethods.MemoryRecall or RpcMethods.ChannelTerms => Large,
            _ => Denied,
        };
}
