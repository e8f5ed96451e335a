using System.Collections.Immutable;
using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Recursive.Plans;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Recursive.Routing;

/// <summary>The money that this peer's waiting steps need, and that a backup or an expensive worker must leave. One actor owns an instance.</summary>
internal sealed class BudgetClaims
{
    private readonly Dictionary<TaskId, Report> _tasks = [];
    private readonly BoundedDictionary<string, ulong> _latestPrices = new(QueueLimits.MaxRememberedTargets);

    public void Apply(Report report)
    {
        if (report.Started is { PriceMicro: { } price } step)
        {
            _latestPrices.SetNewest(step.Step.Work, price);
        }

        _tasks.Remove(report.Task.Id);
        if (!report.Steps.IsEmpty)
        {
            _tasks[report.Task.Id] = report;
        }
    }

    public Required Get(Query query) => new([.. GetSessions(query.Task).Select(session => (session, GetRequired(session, query.Step, query.Price)))]);

    private Amount GetRequired(SessionId session, StepState own, Amount price)
    {
        // A backup is optional, so only a backup leaves money for steps whose price is unknown.
        var isBackup = own.Status == WorkStatus.Working;
        var unknownPrice = isBackup ? price.MicroUnits : 0;
        var steps = _tasks.Values.Where(open => GetSessions(open.Task).Contains(session)).SelectMany(open => open.Steps).ToList();
        var claimed = steps.Where(step => step is { Status: WorkStatus.Waiting, Step.Kind: not StepKind.Approval }).Sum(step => (decimal)GetClaim(step.Step));

        // The steps of one worker become slow together, and their backups all check the budget before any has reserved its price.
        var backups = claimed == 0 ? 1 : steps.Count(step => step is { Status: WorkStatus.Working, Backup: null } && step.Worker == own.Worker);
        var required = claimed + (isBackup ? (decimal)price.MicroUnits * backups : 0);
        return new((ulong)Math.Min(required, Amount.MaxMicroUnits), price.Currency);

        ulong GetClaim(PlanStep step) =>
            step.Budget?.MicroUnits ?? (step.Work == own.Step.Work ? price.MicroUnits : _latestPrices.GetValueOrDefault(step.Work, unknownPrice));
    }

    private IEnumerable<SessionId> GetSessions(TaskEvents.Begun task)
    {
        yield return task.SessionId;
        for (var request = task.Request; request is { DrawsOnSession: true, SessionId: { } payer }; )
        {
            yield return payer;
            request = TaskCommands.FindOwner(payer) is { } owner ? _tasks.GetValueOrDefault(owner)?.Task.Request : null;
        }
    }

    /// <summary>Reports a task's steps, and the one that has just started. A task that has ended or stopped reports none. No reply is sent.</summary>
    public sealed record Report(TaskEvents.Begun Task, ImmutableList<StepState> Steps, StepState? Started = null)
        : INoSerializationVerificationNeeded,
            IDeadLetterSuppression;

    /// <summary>Asks for the budgets that allow a price for a waiting step, or for a running step's backup. The reply is <see cref="Required"/>.</summary>
    public sealed record Query(TaskEvents.Begun Task, StepState Step, Amount Price) : INoSerializationVerificationNeeded;

    /// <summary>Each session on which a task draws, with the amount that it must have left.</summary>
    public sealed record Required(List<(SessionId Session, Amount Amount)> Budgets) : INoSerializationVerificationNeeded;
}
