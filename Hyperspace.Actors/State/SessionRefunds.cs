using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.State;

/// <summary>The rules by which a refund corrects a session's spending and trace.</summary>
internal static class SessionRefunds
{
    /// <summary>
    /// Returns the event that records a refund, based on the status that the payment channel reported. Returns null if the payee has not decided on the refund
    /// yet, or if the status is inconsistent with the session's records.
    /// </summary>
    public static SessionEvents.Refunded? DecideRefund(this SessionState session, PaymentStatus payment)
    {
        if (payment.MayBeRefunded || payment.Outcome == PaymentOutcome.Unknown || !session.Refundable.TryGetValue(payment.RequestId, out var refundable))
        {
            return null;
        }

        var charged = session.Trace[refundable.Step].Cost;
        var amount = GetRefund(payment, refundable.ChannelKey, charged);
        var isConsistent = amount.IsZero || (amount.Currency == session.Spent.Currency && amount <= charged);
        if (!isConsistent)
        {
            return null;
        }

        // The first line only names the stored result.
        var output = session.ServesEndUsers ? payment.RecoveredOutput?.Split('\n')[0] : TraceText.Redact(payment.RecoveredOutput);
        return new SessionEvents.Refunded(payment.RequestId, amount.IsZero ? Amount.Zero(session.Spent.Currency) : amount) { Output = output };
    }

    /// <summary>Returns the session after a refund.</summary>
    public static SessionState Refund(this SessionState session, SessionEvents.Refunded refunded)
    {
        var step = session.Trace[session.Refundable[refunded.ReservationId].Step];
        var corrected = refunded switch
        {
            { Output: { } output } => TraceText.TruncateStep(step with { Ok = true, Error = null, Output = output }),
            { Amount.IsZero: true } => step,
            _ => step with { Cost = step.Cost - refunded.Amount, Error = step.Ok ? step.Error : $"{step.Error} The amount of {refunded.Amount} was refunded." },
        };

        // A snapshot from before the totals existed can lack the task.
        var isTask = SessionState.CountTask(session.Refundable[refunded.ReservationId].ChannelKey) > 0;
        var taskRefundMicro = isTask ? Math.Min((step.Cost - corrected.Cost).MicroUnits, session.FinishedTasks.CostMicro) : 0;
        var next = session with
        {
            FinishedTasks = session.FinishedTasks with { CostMicro = session.FinishedTasks.CostMicro - taskRefundMicro },
            Refundable = session.Refundable.Remove(refunded.ReservationId),
            Spent = session.Spent - step.Cost + corrected.Cost,
            Trace = session.Trace.Replace(step.Index, corrected),
        };
        return next.Retire(step.Index);
    }

    // A task reports only its final cost, because it does not persist the amount that it charged. An unknown task reports no cost, which is no refund.
    private static Amount GetRefund(PaymentStatus payment, string channelKey, Amount charged)
    {
        var isSettledTask = channelKey.StartsWith(TaskCommands.ChannelPrefix, StringComparison.Ordinal) && payment.Outcome == PaymentOutcome.Accepted;
        if (isSettledTask && payment.Cost.Currency == charged.Currency && payment.Cost <= charged)
        {
            return charged - payment.Cost;
        }

        return payment.Refunded;
    }
}
