using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Tasks.Execution;

/// <content>Keeps the cost of an ended task equal to the amount that its session has spent, which includes lost calls and late refunds.</content>
internal sealed partial record TaskExecution
{
    /// <summary>The amount that the task's session had spent when settlement last polled it, or null before the first poll.</summary>
    private Amount? SessionSpent { get; init; }

    /// <summary>
    /// Handles a settlement that is delayed because a payment's outcome is still unknown. Waiting callers receive the task with its cost so far.
    /// </summary>
    public TaskExecution OnSettlementDelayed(Amount? spent) => Emit(new TaskEffects.NotifyWaiters()) with { SessionSpent = spent ?? SessionSpent };

    /// <summary>Reads the cost of a settled task again if refunds were pending.</summary>
    public TaskExecution UpdateCost() => State is { MayBeRefunded: true } ? Emit(new TaskEffects.ReadCost()) : this;

    /// <summary>
    /// Corrects the cost of a settled task after a refund. A settled cost can only decrease, so a higher amount comes from an outdated reply.
    /// </summary>
    public TaskExecution OnCostRead(TaskSettlement cost) =>
        State is { MayBeRefunded: true, Spent: { } spent } && (cost.Spent < spent || !cost.MayBeRefunded)
            ? Emit(new TaskEffects.Persist([new TaskEvents.Settled(cost.Spent, cost.MayBeRefunded)]) { IsCorrection = true })
            : this;

    private TaskExecution ReportRefund() =>
        State is { MayBeRefunded: false, Begun.Request.SessionId: { } payer } ? Emit(new TaskEffects.ReportRefund(payer)) : this;
}
