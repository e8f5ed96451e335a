using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Evm;
using Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Health;

/// <summary>Checks that the configured chains are usable and that the wallet is funded on each chain.</summary>
internal static class ChainFindings
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(3);

    /// <summary>Checks all configured chains.</summary>
    public static async Task<IReadOnlyList<Finding>> CheckAsync(PeerOptions options, ReadOnlyMemory<byte> wallet, CancellationToken cancellationToken)
    {
        var statuses = await Task.WhenAll(options.Chains.Select(chain => ChainStatus.ReadAsync(chain, wallet, Timeout, cancellationToken)));
        var address = Hex.Encode(wallet.Span);
        return [.. statuses.Select(status => FromStatus(status, address)).OfType<Finding>()];
    }

    /// <summary>Returns a diagnostic finding that describes the problem with a blockchain's status, or null if there is no problem.</summary>
    internal static Finding? FromStatus(ChainStatus status, string address) =>
        status switch
        {
            { Problem: { } problem } => Findings.Broken(
                "chain",
                problem,
                $"Check that the blockchain node is running and that rpcUrl for '{status.Chain}' in chains.json is correct. "
                    + $"Payments on this chain cannot be settled until the problem is fixed."
            ),
            { HasGas: false } => Findings.Warning(
                "chain",
                $"Wallet {address} has no funds for gas on {status.Chain}, so it cannot open or settle channels on that chain.",
                $"Send a small amount of the chain's native coin to {address}."
            ),
            { HasTokens: false } => Findings.Warning(
                "chain",
                $"Wallet {address} has no payment tokens on {status.Chain}. The peer can still receive payments on that chain, but cannot make any.",
                $"To let this peer make payments, send tokens to {address}. Use the token that is configured in chains.json."
            ),
            _ => null,
        };
}
