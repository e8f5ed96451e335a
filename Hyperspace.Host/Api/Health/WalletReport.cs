using System.Numerics;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Common;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Health;

/// <summary>Builds the summary of a wallet from its balances on each chain and from its channels.</summary>
internal static class WalletReport
{
    private const decimal MicroPerToken = 1e6m;
    private const decimal WeiPerCoin = 1e18m;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    /// <summary>Queries the chains and returns the summary. A stopped peer has no <paramref name="channels"/> or <paramref name="running"/>.</summary>
    public static async Task<Dto.WalletSummary> CreateAsync(
        PeerOptions options,
        ReadOnlyMemory<byte> wallet,
        ChannelTotals? channels,
        CancellationToken cancellationToken,
        IChainSettings? running = null
    )
    {
        // A balance from before a recorded deposit would count its tokens twice.
        var statuses = await Task.WhenAll(
            options.Chains.Select(chain => ChainStatus.ReadAsync(chain, wallet, Timeout, cancellationToken, running?.GetConfirmedBlock(chain.ChainId) ?? 0))
        );
        return new Dto.WalletSummary(
            EvmAddress.Checksummed(wallet.Span),
            [.. options.Chains.Zip(statuses, (chain, status) => ToApi(chain, status, channels))],
            ToTokens(options.DailyLimitMicro),
            options.Database?.Cluster is null ? options.ChainsFile ?? Path.Combine(options.DataDirectory, ChainsFile.Name) : null,
            channels is null ? [] : [.. ChannelProblems.FindUnconfiguredChains(options.Chains, channels), .. ChannelProblems.FindDepositProblems(channels)]
        );
    }

    /// <summary>Returns the shortest withdrawal delay of a chain's escrows.</summary>
    public static TimeSpan GetWithdrawDelay(ChainOptions chain) =>
        chain is { Escrow: null, LegacyEscrow: null } ? chain.WithdrawDelay : EscrowDeployment.WithdrawDelay;

    /// <summary>Converts micro-units to whole tokens.</summary>
    public static decimal ToTokens(BigInteger micro) => Divide(micro, MicroPerToken);

    /// <summary>Sums the deposits and earnings of the funded channels on a chain.</summary>
    internal static Dto.ChannelFunds Sum(ulong chainId, ChannelTotals channels)
    {
        var paying = channels.Paying.Where(c => HoldsDeposit(c) && c.ChainId == chainId).ToList();
        var receiving = channels.Receiving.Where(c => c.OnChain && c.ChainId == chainId).ToList();
        return new Dto.ChannelFunds(
            paying.Where(c => c.Phase != ChannelPhase.Closing).Sum(GetUnspent),
            paying.Where(c => c.Phase == ChannelPhase.Closing).Sum(GetUnspent),
            receiving.Sum(c => c.Unclaimed.ToDecimal()),
            receiving.Sum(c => c.Settled.ToDecimal())
        );
    }

    private static bool HoldsDeposit(PayerChannelView channel) => channel is { OnChain: true, Opening: false, Phase: not ChannelPhase.Closed };

    private static decimal GetUnspent(PayerChannelView channel) => Math.Max(0, channel.Deposit.ToDecimal() - channel.Accepted.ToDecimal());

    private static Dto.WalletChain ToApi(ChainOptions chain, ChainStatus status, ChannelTotals? channels) =>
        new(
            chain.Name,
            chain.ChainId,
            KnownChains.Find(chain.ChainId) is { IsTestnet: true },
            chain.Token.Currency,
            status.Problem is null ? ToTokens(status.TokenMicro) : null,
            status.Problem is null ? Divide(status.GasWei, WeiPerCoin) : null,
            chain.PayoutAddress is { } payout ? EvmAddress.Checksummed(payout.Span) : null,
            chain.FacilitatorUrl is not null,
            (long)GetWithdrawDelay(chain).TotalSeconds,
            channels is null ? null : Sum(chain.ChainId, channels),
            status.Problem is { } problem ? [$"{problem} Check rpcUrl in {ChainsFile.Name}."] : []
        );

    // A node can report any 256-bit number.
    private static decimal Divide(BigInteger units, decimal divisor) => (decimal)BigInteger.Min(units, new BigInteger(decimal.MaxValue)) / divisor;
}
