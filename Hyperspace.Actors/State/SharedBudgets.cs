using System.Security.Cryptography;
using System.Text;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.State;

/// <summary>
/// The rules for a budget that several sessions share while each keeps its own trace. The budget is a session that holds only amounts. A payment is reserved
/// there too before it is signed. The paying session then reports the cost, because only that session learns of a late outcome or refund.
/// </summary>
internal static class SharedBudgets
{
    private const string ChannelPrefix = "session:";

    /// <summary>Returns whether a reservation's channel key names the session that pays, so that the reservation is part of a shared budget.</summary>
    public static bool IsShare(string? channelKey) => channelKey?.StartsWith(ChannelPrefix, StringComparison.Ordinal) == true;

    /// <summary>Returns the command that reserves a payment in the shared budget, or null if the session has none or the operation pays nothing.</summary>
    public static SessionCommands.Reserve? CreateReserve(SessionState session, SessionEvents.AmountReserved payment) =>
        session.Begun.SharedBudget is { } budget && IsPayment(payment.ChannelKey, payment.Amount)
            ? new(budget, GetShareId(session, payment.ReservationId), payment.Amount, payment.Operation, ChannelPrefix + session.Begun.Id)
            {
                Scope = ProjectScope.Unrestricted,
            }
            : null;

    /// <summary>Returns the command that reports a payment's final cost to the shared budget, or null if the event settles no such payment.</summary>
    /// <param name="session">The session.</param>
    /// <param name="before">The session or account to which the event applies, before the event.</param>
    /// <param name="evt">The event.</param>
    public static ISessionMessage? CreateSettlement(SessionState session, SessionState before, ISessionEvent evt)
    {
        if (session.Begun.SharedBudget is not { } budget)
        {
            return null;
        }

        return evt switch
        {
            SessionEvents.Committed { MayBeRefunded: false } paid when IsOpenPayment(paid.ReservationId) => Settle(
                paid.ReservationId,
                paid.Step,
                paid.Step.Cost
            ),
            SessionEvents.Released released when IsOpenPayment(released.ReservationId) => Settle(released.ReservationId, released.Step, released.Step.Cost),
            SessionEvents.Refunded refund => SettleRefund(refund),
            _ => null,
        };

        bool IsOpenPayment(string id) => IsPayment(before.Open[id].ChannelKey, before.Open[id].Amount);

        ISessionMessage? SettleRefund(SessionEvents.Refunded refund)
        {
            var paid = before.Refundable[refund.ReservationId];
            var step = before.Trace[paid.Step];
            return SessionState.CountTask(paid.ChannelKey) > 0 ? null : Settle(refund.ReservationId, step, step.Cost - refund.Amount);
        }

        ISessionMessage Settle(string reservationId, TraceStep step, Amount cost)
        {
            var id = GetShareId(session, reservationId);
            var charge = CreateStep(session.Begun.Id.Value, step.StartedAt, cost);
            return cost.IsZero ? new SessionCommands.Release(budget, id, charge) { IsDeferred = true } : new SessionCommands.Commit(budget, id, cost, charge);
        }
    }

    /// <summary>Returns the command that charges a share in full. After a restart its report may never arrive, and the budget must still hold.</summary>
    public static SessionCommands.Commit CreateForfeit(SessionId budget, SessionEvents.AmountReserved share) =>
        new(budget, share.ReservationId, share.Amount, CreateStep(share.ChannelKey![ChannelPrefix.Length..], share.At, share.Amount));

    // A task's reservation is no payment: the task's account reserves each of its purchases.
    private static bool IsPayment(string? channelKey, Amount amount) => channelKey is not null && !amount.IsZero && SessionState.CountTask(channelKey) == 0;

    private static TraceStep CreateStep(string session, DateTimeOffset at, Amount cost) =>
        new(0, StepKinds.Payment, session, at, TimeSpan.Zero, cost, Ok: true, Error: null, Input: null, Output: null);

    // A reservation's own ID is unique only in its session.
    private static string GetShareId(SessionState session, string reservationId) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes($"{session.Begun.Id}/{reservationId}")).AsSpan(0, 16));
}
