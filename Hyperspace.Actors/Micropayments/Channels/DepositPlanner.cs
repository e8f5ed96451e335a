using System.Numerics;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// Selects the escrow and the amount of a deposit, without signing anything. Refuses with PAYMENT_OVER_DEPOSIT if funds or the total limit are
/// insufficient, CHANNEL_REFUSED if the payee's terms are unacceptable, and PEER_UNREACHABLE or RATE_LIMITED if the chain cannot be queried.
/// </summary>
internal sealed class DepositPlanner(PayerContext payer, IEscrows escrows, IChains? chains, IEvmNodes? nodes, IReadOnlyActorRegistry registry)
{
    private const int MaxOffers = 16;
    private const uint MinWithdrawDelaySeconds = 900;
    private const ulong NativeDepositGas = 250_000;

    private ReadOnlyMemory<byte> Wallet => payer.Identity.Wallet.Address;

    /// <summary>Returns the refusal for a wallet that cannot cover a deposit.</summary>
    public static Refusal InsufficientFunds(ulong balanceMicro, ulong requiredMicro) =>
        new(
            ErrorCodes.PaymentOverDeposit,
            $"The wallet has {Amount.MicroUsdc(balanceMicro)} available, but the deposit requires {Amount.MicroUsdc(requiredMicro)}. "
                + "Nothing was deposited. Run 'hyperspace wallet fund'."
        );

    /// <summary>Plans the automatic deposit for a payment, and reserves it within the total limit.</summary>
    public async Task<Reply<DepositPlan>> PlanAsync(PayerChannelState state, ChannelTermsReply offers, ulong priceMicro, ulong targetMicro)
    {
        var limit = payer.Options.GetSellerLimitMicro(priceMicro);
        if (priceMicro > limit)
        {
            return Refuse(
                $"The price of {Amount.MicroUsdc(priceMicro)} exceeds this peer's deposit limit of {Amount.MicroUsdc(limit)}. "
                    + "Nothing was deposited. Raise --deposit-per-seller."
            );
        }

        // A channel that was recovered from the payee's report has terms that this peer never checked.
        if (state.Funded && ValidateDelay(state.Terms!) is { } unacceptable)
        {
            return unacceptable;
        }

        // Peers do not relay tiny deposits, which would also cost more gas than they are worth.
        var max = targetMicro - state.UnspentMicro;
        var shortfall = priceMicro - Math.Min(state.UnspentMicro, priceMicro);
        var min = Math.Clamp(ChannelLimits.MinRelayedMicro, shortfall, max);
        Reply<Source> selected;
        if (state.Funded)
        {
            selected = await CheckAsync(state.Terms!, min).ConfigureAwait(false);
        }
        else
        {
            selected = await SelectAsync(state.ChannelKey, offers, min).ConfigureAwait(false);
        }

        if (selected.Value is not { } source)
        {
            return selected.Refusal!;
        }

        var reserve = new DepositCommands.Reserve(state.ChannelKey, state.ToDepositReport().UnspentMicro, min, max, source.BalanceMicro);
        var granted = await registry.Get<ActorKeys.Channels>().AskEntityAsync<DepositGranted>(reserve, ChannelLimits.AskTimeout).ConfigureAwait(false);
        if (granted.Value is not { } grant)
        {
            return granted.Refusal!;
        }

        var depositedMicro = state.Funded ? state.DepositMicro : 0;
        var awaitsConfirmations = escrows.Find(source.Terms)?.Chain.Confirmations > 0;
        return new DepositPlan(source.Terms, depositedMicro, grant.AmountMicro, awaitsConfirmations);
    }

    /// <summary>
    /// Returns the first offered escrow that can accept a deposit, trying standard escrows first. If none can, returns the refusal for the preferred
    /// escrow.
    /// </summary>
    public async Task<Reply<Source>> SelectAsync(ChannelKey key, ChannelTermsReply offers, ulong minMicro)
    {
        Refusal? firstRefusal = null;
        foreach (var offer in offers.Escrows.Take(MaxOffers).OrderBy(offer => offer.Domain != (uint)ChannelDomain.Batch))
        {
            var terms = PayerDepositRules.CreateFundedTerms(key, offer, Wallet.Span, payer.NewSalt(), minMicro);
            if (
                !ChannelIds.AreWellFormed(terms)
                || escrows.Find(terms) is not { Domain: not ChannelDomain.Legacy } escrow
                || escrow.Chain.Token.Currency != key.Currency.Code
                || terms.Currency != key.Currency.Code
            )
            {
                continue;
            }

            var invalid = OfferedTerms.ValidateBinding(key.PayeePeerId, offer, offers.Binding ?? new()) ?? ValidateDelay(terms);
            if (invalid is not null)
            {
                firstRefusal ??= invalid;
                continue;
            }

            var result = await CheckAsync(terms, minMicro).ConfigureAwait(false);
            if (result.Value is { } source)
            {
                return source with { Offer = offer };
            }

            firstRefusal ??= result.Refusal;
        }

        return firstRefusal ?? Refuse("This peer and the payee have no escrow in common. Nothing was deposited. Compare the chains.json of both peers.");
    }

    private Refusal? ValidateDelay(ChannelTerms terms)
    {
        if (terms is not { Domain: (uint)ChannelDomain.Batch, WithdrawDelaySeconds: var delay })
        {
            return null;
        }

        var maxDelay = payer.Options.Deposits.MaxWithdrawDelay.TotalSeconds;
        if (delay >= MinWithdrawDelaySeconds && delay <= maxDelay)
        {
            return null;
        }

        return Refuse(
            $"The payee requires a withdrawal delay of {delay} s, but this peer accepts {MinWithdrawDelaySeconds} to {(long)maxDelay} s. "
                + "Nothing was deposited. Raise --max-withdraw-delay, or use another provider."
        );
    }

    private async Task<Reply<Source>> CheckAsync(ChannelTerms terms, ulong minMicro)
    {
        if (escrows.Find(terms) is not { } escrow || chains?.Find(terms.ChainId) is not { } chain)
        {
            return Escrows.NotConfigured(terms).Refusal!;
        }

        using var deadline = new CancellationTokenSource(ChainLimits.MaxBusyWait, payer.Time);
        try
        {
            var balance = (ulong)BigInteger.Min(await chain.GetTokenBalanceAsync(Wallet, deadline.Token).ConfigureAwait(false), Amount.MaxMicroUnits);
            if (balance < minMicro)
            {
                return InsufficientFunds(balance, minMicro);
            }

            if (await escrow.VerifyAsync(deadline.Token).ConfigureAwait(false) is { } unverified)
            {
                return unverified;
            }

            var refusal = await CheckGasAsync(escrow, deadline.Token).ConfigureAwait(false);
            return refusal is null ? new Source(terms, balance) : refusal;
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            var reason = e is IOException ? e.Message : "The request timed out.";
            var code = e is NodeBusyException ? ErrorCodes.RateLimited : ErrorCodes.PeerUnreachable;
            return new Refusal(code, $"Could not read the wallet's balance. Nothing was deposited. Try again. {reason}");
        }
    }

    // Only the standard escrow's deposits can be relayed.
    private async Task<Refusal?> CheckGasAsync(IEscrow escrow, CancellationToken stop)
    {
        if (escrow.Domain == ChannelDomain.Batch || nodes?.FindNode(escrow.Chain.ChainId) is not { } node)
        {
            return null;
        }

        var price = await node.GetGasPriceAsync(stop).ConfigureAwait(false);
        return await GasFunds.CheckAsync(node, Wallet, escrow.Chain.ChainId, NativeDepositGas, price, stop).ConfigureAwait(false) is { } shortage
            ? new Refusal(ErrorCodes.PaymentOverDeposit, $"Nothing was deposited. {shortage}")
            : null;
    }

    private static Refusal Refuse(string message) => new(ErrorCodes.ChannelRefused, message);

    /// <summary>
    /// The escrow selected for a deposit. Holds the channel's terms, the wallet's balance on that chain in micro-units, and the payee's offer if the
    /// channel is new.
    /// </summary>
    public sealed record Source(ChannelTerms Terms, ulong BalanceMicro, PaymentTerms? Offer = null);
}
