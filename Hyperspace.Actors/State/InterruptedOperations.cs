using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.State;

/// <summary>Decides how a session ends the reservation of an operation whose outcome it never received.</summary>
internal static class InterruptedOperations
{
    /// <summary>Returns whether a reservation is for a payment that is not tied to a call.</summary>
    public static bool IsDirectPayment(SessionEvents.AmountReserved reservation) =>
        reservation.Operation.StartsWith(StepKinds.Payment + ":", StringComparison.Ordinal);

    /// <summary>Returns the command that charges the session what its payment channel reports as paid.</summary>
    public static SessionCommands.Commit CreateCommit(SessionId session, SessionEvents.AmountReserved reservation, PaymentStatus payment, DateTimeOffset now)
    {
        var reason = payment switch
        {
            { Refunded.IsZero: true } => "the payment was accepted, but the operation's result was lost",
            { Cost.IsZero: true } => "the operation failed and its price was refunded",
            _ => "the stream broke, and its lost output was refunded",
        };
        var step = CreateStep(reservation, reason, now);
        if (step.Kind == StepKinds.Payment)
        {
            step = step with { Ok = true, Error = null };
        }

        // A recovered result is recorded as the end of a claim.
        var isClaimed = payment.MayBeRefunded || payment.RecoveredOutput is not null;
        return new(session, reservation.ReservationId, payment.Cost, step) { MayBeRefunded = isClaimed };
    }

    /// <summary>Returns the command that releases a reservation for which nothing was paid.</summary>
    public static SessionCommands.Release CreateRelease(SessionId session, SessionEvents.AmountReserved reservation, DateTimeOffset now) =>
        new(session, reservation.ReservationId, CreateStep(reservation, "nothing was paid", now))
        {
            // An operation that needed no payment may have run before the crash.
            MayHaveRun = reservation.ChannelKey is null,
        };

    private static TraceStep CreateStep(SessionEvents.AmountReserved reservation, string outcome, DateTimeOffset now) =>
        new(
            0,
            IsDirectPayment(reservation) ? StepKinds.Payment : StepKinds.Tool,
            reservation.Operation,
            reservation.At,
            now - reservation.At,
            Amount.Zero(reservation.Amount.Currency),
            false,
            $"{ErrorCodes.Internal} the peer stopped during the call or did not receive the call's outcome: {outcome}",
            null,
            null
        );
}
