using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Tools.Shop;
using Hyperspace.Client.Api;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Api.Health;

/// <summary>Checks that the configured chains are usable and that the wallet is funded on each chain.</summary>
internal static class ChainFindings
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan EscrowTimeout = TimeSpan.FromSeconds(8);

    /// <summary>Checks all configured chains.</summary>
    public static async Task<IReadOnlyList<Finding>> CheckAsync(PeerOptions options, ReadOnlyMemory<byte> wallet, CancellationToken cancellationToken)
    {
        var findings = await Task.WhenAll(options.Chains.Select(chain => CheckAsync(chain, wallet, cancellationToken)));
        return [.. findings.SelectMany(ofChain => ofChain).OfType<Finding>()];
    }

    /// <summary>Converts a problem with HTTP 402 sales to a finding.</summary>
    public static Finding FromSales(SalesProblem sales) =>
        sales.IsUnsold ? Findings.Broken("chain", sales.Problem, sales.Remedy) : Findings.Warning("chain", sales.Problem, sales.Remedy);

    /// <summary>Returns a diagnostic finding that describes the problem with a blockchain's status, or null if there is no problem.</summary>
    internal static Finding? FromStatus(ChainStatus status, string address, bool hasFacilitator = false) =>
        status switch
        {
            { Problem: { } problem } => Findings.Broken(
                "chain",
                problem,
                $"Check that the blockchain node is running and that rpcUrl for '{status.Chain}' in chains.json is correct. "
                    + $"Payments on this chain cannot be settled until the problem is fixed."
            ),
            { HasGas: false, HasTokens: true } when hasFacilitator => Findings.Warning(
                "chain",
                $"Wallet {address} has no funds for gas on {status.Chain}. The facilitator pays for deposits and claims, but not for withdrawals.",
                $"To reclaim deposits from sellers that disappear, send a little ETH to {address}."
            ),
            { HasGas: false } when !hasFacilitator => Findings.Warning(
                "chain",
                $"Wallet {address} has no funds for gas on {status.Chain} and no working facilitator, so it cannot claim earnings or deposit by itself.",
                $"Send a small amount of the chain's native coin to {address}, or set facilitatorUrl in chains.json."
            ),
            { HasTokens: false } => Findings.Warning(
                "chain",
                $"Wallet {address} has no payment tokens on {status.Chain}, or too few for a deposit. The peer can still receive payments on that chain.",
                $"To let this peer make payments, send tokens to {address}. Use the token that is configured in chains.json."
            ),
            _ => null,
        };

    private static async Task<Finding?[]> CheckAsync(ChainOptions chain, ReadOnlyMemory<byte> wallet, CancellationToken cancellationToken)
    {
        var hasEscrow = chain.UsesBatchEscrow || (chain.Escrow ?? chain.LegacyEscrow) is not null;
        var escrow = hasEscrow ? RunAsync("escrow contract", ChainCheck.CheckEscrowAsync) : Task.FromResult<string?>(null);
        var facilitator = RunAsync("facilitator", ChainCheck.CheckFacilitatorAsync);
        var status = await ChainStatus.ReadAsync(chain, wallet, Timeout, cancellationToken);
        var facilitatorProblem = await facilitator;
        var escrowProblem = await escrow;
        var hasFacilitator = facilitatorProblem is null && chain is { FacilitatorUrl: not null, UsesBatchEscrow: true };
        var entry = $"'{chain.Name}' in chains.json";
        return
        [
            FromStatus(status, Hex.Encode(wallet.Span), hasFacilitator),
            escrowProblem is not null && status.Problem is null ? Findings.Broken("chain", escrowProblem, $"Check {entry}.") : null,
            facilitatorProblem is not null ? Findings.Warning("chain", facilitatorProblem, $"Check facilitatorUrl and facilitatorToken for {entry}.") : null,
        ];

        async Task<string?> RunAsync(string subject, Func<ChainOptions, CancellationToken, Task<string?>> check)
        {
            using var deadline = new TimedCancellation(EscrowTimeout, RealTime.Clock, cancellationToken);
            try
            {
                return await check(chain, deadline.Token);
            }
            catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
            {
                return $"The {subject} for {chain.Name} could not be checked within {EscrowTimeout.TotalSeconds} s.";
            }
        }
    }
}
