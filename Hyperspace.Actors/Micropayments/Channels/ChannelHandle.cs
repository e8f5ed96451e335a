using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>One caller's budget on an outgoing channel. Opening, topping up and closing each persist the whole record as an event.</summary>
/// <param name="Name">The name of the handle.</param>
/// <param name="ChannelId">The channel that was current when the handle opened.</param>
/// <param name="BudgetMicro">The total that the handle may pay.</param>
/// <param name="HasDeposit">Whether the caller asked for an escrow to hold the budget.</param>
/// <param name="TokenId">The ID of the scoped token that owns the handle, or null.</param>
internal sealed record ChannelHandle(string Name, ChannelId ChannelId, ulong BudgetMicro, bool HasDeposit, string? TokenId)
{
    /// <summary>The total of the accepted payments.</summary>
    public ulong SpentMicro { get; init; }

    public long Payments { get; init; }

    public bool IsClosed { get; init; }
}

/// <summary>The rules for the handles of a <see cref="PayerChannelState"/>. They do no I/O.</summary>
internal static class ChannelHandleRules
{
    // Selecting reads every handle, so several are evicted at once.
    private const int EvictionBatch = 100;

    public static ChannelHandle? FindHandle(this PayerChannelState state, string? name) =>
        name is not null && state.Handles.TryGet(name, out var handle) ? handle : null;

    /// <summary>Refuses a token the use of another token's handle. The owner can lend a handle by passing on its ID.</summary>
    public static Refusal? CheckHandleAccess(this PayerChannelState state, string? name, string? tokenId) =>
        tokenId is not null && state.FindHandle(name) is { TokenId: { } opener } && opener != tokenId
            ? new Refusal(ErrorCodes.OperationDenied, "Another token opened this channel. Open your own with micropayments.channel.open.")
            : null;

    /// <summary>Adds or updates a handle. Closed handles make way first, and then the longest-idle ones of the caller that has the most.</summary>
    public static RecentRequests<ChannelHandle> PutHandle(this PayerChannelState state, ChannelHandle handle)
    {
        var hasRoom = state.Handles.Count < RecentRequests<ChannelHandle>.Capacity || state.FindHandle(handle.Name) is not null;
        return (hasRoom ? state.Handles : state.Handles.Evict(SelectEvicted)).With(handle.Name, handle);

        static IEnumerable<string> SelectEvicted(IEnumerable<ChannelHandle> idlestFirst) =>
            idlestFirst
                .GroupBy(held => (held.IsClosed, held.TokenId))
                .SelectMany(group => group.Reverse().Index())
                .OrderByDescending(ranked => (ranked.Item.IsClosed, ranked.Index))
                .Take(EvictionBatch)
                .Select(ranked => ranked.Item.Name);
    }

    public static IEnumerable<ChannelHandle> GetOpenHandles(this PayerChannelState state) =>
        state.Handles.OldestFirst.Select(entry => entry.Value).Where(handle => !handle.IsClosed);

    public static ulong GetInFlightMicro(this PayerChannelState state, ChannelHandle handle) =>
        state.InFlight.Values.Where(voucher => voucher.Handle == handle.Name).Aggregate(0UL, (sum, voucher) => sum + voucher.PriceMicro);

    /// <summary>Returns the deposit that covers all payments so far, and the remaining budgets that were deposited.</summary>
    public static ulong GetPromisedMicro(this PayerChannelState state) =>
        state
            .GetOpenHandles()
            .Where(handle => handle.HasDeposit)
            .Aggregate(state.AcceptedMicro + state.InFlightMicro, (sum, handle) =>
                sum + handle.BudgetMicro - handle.SpentMicro - state.GetInFlightMicro(handle)
            );

    /// <summary>Returns null if a payment has no handle or fits its budget. Otherwise the payment is refused, or waits for earlier outcomes.</summary>
    public static PayDecision? DecideBudget(this PayerChannelState state, PayerChannelCommands.Pay pay)
    {
        if (state.FindHandle(pay.Handle) is not { IsClosed: false } handle)
        {
            return pay.Handle is null ? null : new PayDecision.Refuse(PayerChannelState.NotOpen);
        }

        var remaining = handle.BudgetMicro - handle.SpentMicro;
        if (pay.Price.MicroUnits > remaining)
        {
            var cause = $"The payment of {pay.Price} exceeds the remaining {state.ToAmount(remaining)} of the channel's budget.";
            return new PayDecision.Refuse(new(ErrorCodes.PaymentOverDeposit, $"{cause} Nothing was paid. Top up the channel, or open another."));
        }

        return pay.Price.MicroUnits + state.GetInFlightMicro(handle) > remaining ? new PayDecision.Wait() : null;
    }

    /// <summary>Returns the handles after a voucher's outcome. The whole price counts, because the payee holds a voucher for it.</summary>
    public static RecentRequests<ChannelHandle> ChargeHandle(this PayerChannelState state, PayerChannelEvents.VoucherIssued voucher, bool isAccepted) =>
        isAccepted && state.FindHandle(voucher.Handle) is { } handle
            ? state.Handles.With(
                handle.Name,
                handle with
                {
                    SpentMicro = handle.SpentMicro + voucher.PriceMicro,
                    Payments = handle.Payments + 1,
                },
                isActive: true
            )
            : state.Handles;

    public static RecentRequests<ChannelHandle> CloseHandles(this PayerChannelState state) =>
        state.GetOpenHandles().Aggregate(state.Handles, (all, handle) => all.With(handle.Name, handle with { IsClosed = true }));

    /// <summary>Describes a handle as a channel whose deposit is the handle's budget.</summary>
    public static PayerChannelView ToView(this PayerChannelState state, ChannelHandle handle)
    {
        var channel = handle.IsClosed ? state.GetHistory().Channels.Last(used => used.ChannelId == handle.ChannelId) : state.ToView();
        var inFlight = state.GetInFlightMicro(handle);
        var isFinal = inFlight == 0 && channel.Phase != ChannelPhase.Closing;
        var closedPhase = isFinal ? ChannelPhase.Closed : ChannelPhase.Closing;

        // Paid calls can have used the deposit too.
        var maxRefund = channel is { OnChain: true, Phase: ChannelPhase.Closed } ? channel.Refunded.MicroUnits : ulong.MaxValue;
        return channel with
        {
            ChannelId = handle.ChannelId.WithHandle(handle.Name),
            Phase = handle.IsClosed ? closedPhase : channel.Phase,
            Deposit = state.ToAmount(handle.BudgetMicro),
            Signed = state.ToAmount(handle.SpentMicro + inFlight),
            Accepted = state.ToAmount(handle.SpentMicro),
            Settled = state.ToAmount(handle.SpentMicro),
            Refunded = state.ToAmount(Math.Min(handle.BudgetMicro - handle.SpentMicro, maxRefund)),
            CallRefunds = state.ToAmount(0),
            InFlight = inFlight > 0,
            Vouchers = handle.Payments,
            ToppingUpTo = null,
        };
    }
}
