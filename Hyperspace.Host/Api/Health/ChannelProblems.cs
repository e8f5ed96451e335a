using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Api.Health;

/// <summary>Finds the problems with funded channels that both <c>doctor</c> and the wallet summary report.</summary>
internal static class ChannelProblems
{
    /// <summary>Returns a problem for each chain that has open funded channels but is missing from the configuration.</summary>
    public static IEnumerable<string> FindUnconfiguredChains(IReadOnlyList<ChainOptions> chains, ChannelTotals channels)
    {
        var paying = channels.Paying.Where(channel => channel is { OnChain: true, Phase: not ChannelPhase.Closed });
        var receiving = channels.Receiving.Where(channel => channel is { OnChain: true, Phase: not ChannelPhase.Closed });
        var funded = paying.Select(channel => channel.ChainId).Concat(receiving.Select(channel => channel.ChainId));
        var unconfigured = funded.Except(chains.Select(chain => chain.ChainId));
        return unconfigured.Select(id =>
            $"Channels hold funds on chain {id}, which is not configured, so the peer can neither claim nor reclaim them. "
            + $"Add the chain to {ChainsFile.Name} and restart the peer."
        );
    }

    /// <summary>Returns the problems that delay making or refunding this peer's deposits.</summary>
    public static IEnumerable<string> FindDepositProblems(ChannelTotals channels) =>
        channels.Paying.Select(channel => channel.Problem).OfType<string>().Distinct();
}
