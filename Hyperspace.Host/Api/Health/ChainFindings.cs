using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Evm;
using Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Health;

/// <summary>Whether the configured chains can be used, and the wallet can pay there.</summary>
internal static class ChainFindings
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(3);

    /// <summary>Asks all of them.</summary>
    public static async Task<IReadOnlyList<Finding>> LookAsync(PeerOptions options, ReadOnlyMemory<byte> wallet, CancellationToken cancellationToken)
    {
        var statuses = await Task.WhenAll(options.Chains.Select(chain => ChainStatus.ReadAsync(chain, wallet, Timeout, cancellationToken)));
        var address = Hex.Of(wallet.Span);
        return [.. statuses.Select(status => Of(status, address)).OfType<Finding>()];
    }

    /// <summary>What is wrong with a chain; null when nothing is.</summary>
    internal static Finding? Of(ChainStatus status, string address) =>
        status switch
        {
            { Problem: { } problem } => Findings.Broken(
                "chain",
                problem,
                $"See that the node runs and that rpcUrl of '{status.Chain}' in chains.json is right; until then nothing is settled there."
            ),
            { HasGas: false } => Findings.Warning(
                "chain",
                $"The wallet {address} has nothing on {status.Chain} to pay for transactions with, so it can open no channel there and settle none.",
                $"Send a little of the chain's own coin to {address}."
            ),
            { HasTokens: false } => Findings.Warning(
                "chain",
                $"The wallet {address} has no tokens on {status.Chain}, so it can sell there and not buy.",
                $"Send some of the token that chains.json names to {address}, if this peer is to buy."
            ),
            _ => null,
        };
}
