using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Tasks.Execution;

/// <content>Keeps the cost of an ended task equal to the amount that its session has spent, which includes lost calls and late refunds.</content>
internal sealed partial record TaskExecution
{
    /// <summary>The amount that the task's session had spent at the last poll of the settlement, or null before the first poll.</summary>
    private Amount? SessionSpent { get; init; }

    /// <summary>Returns the task to its waiting callers with the cost so far, because the outcome of a payment is still unknown.</summary>
    public TaskExecution OnSettlementDelayed(Amount? spent) => Emit(new TaskEffects.NotifyWaiters()) with { SessionSpent = spent ?? SessionSpent };

    /// <summary>Reads the cost of a settled task again if refunds were pending.</summary>
    public TaskExecution UpdateCost() => State is { MayBeRefunded: true } ? Emit(new TaskEffects.ReadCost()) : this;

    /// <summary>Corrects the cost of a settled task. A cost never rises, so a higher amount is an outdated reply.</summary>
    public TaskExecution OnCostRead(TaskSettlement cost) =>
        State is { MayBeRefunded: true, Spent: { } spent } && (cost.Spent < spent || !cost.MayBeRefunded)
            ? Emit(new TaskEffects.Persist([new TaskEvents.Settled(cost.Spent, cost.MayBeRefunded)]) { IsCorrection = true })
            : this;

    private TaskExecution ReportRefund() =>
        State is { MayBeRefunded: false, Begun.Request.SessionId: { } payer } ? Emit(new TaskEffects.ReportRefund(payer)) : this;
}
