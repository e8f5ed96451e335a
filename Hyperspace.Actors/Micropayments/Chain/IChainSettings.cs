using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>The chain settings of a running peer. They start as <see cref="PeerOptions.Chains"/>.</summary>
public interface IChainSettings
{
    /// <summary>The current chains, with the preferred chain first.</summary>
    IReadOnlyList<ChainOptions> All { get; }

    /// <summary>Returns the number of the newest block whose events the peer may have recorded recently, or 0.</summary>
    ulong GetConfirmedBlock(ulong chainId);

    /// <summary>
    /// Replaces the settings. Returns CONFLICT and changes nothing if the update would remove a chain, token or escrow, because funds and pending
    /// transactions may depend on it. After an update, publish <see cref="ChainsChanged"/>.
    /// </summary>
    Refusal? Update(IReadOnlyList<ChainOptions> chains);
}

/// <summary>Published on the event stream after the chain settings have changed. The settings of a cluster never change at run time.</summary>
public sealed record ChainsChanged;
