using System.Collections.Concurrent;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Recursive.Plans;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Recursive.Routing;

/// <summary>The money that the waiting steps of this peer's tasks still need, and that a backup must therefore leave. This type is thread-safe.</summary>
internal sealed class BudgetClaims(WorkerSelector workers)
{
    private readonly ConcurrentDictionary<TaskId, Func<TaskState?>> _tasks = [];

    /// <summary>Adds a task. The function returns its current state, and is called on any thread.</summary>
    public void Add(TaskId task, Func<TaskState?> getState) => _tasks[task] = getState;

    public void Remove(TaskId task) => _tasks.TryRemove(task, out _);

    /// <summary>Returns each session on which a task draws, with the amount that it must have left for a backup of a slow step.</summary>
    public IEnumerable<(SessionId Session, Amount Required)> GetRequiredBudgets(TaskState task, StepState slow, Amount price)
    {
        var prices = workers.GetHighestPrices();
        var open = _tasks.Values.Select(getState => getState()).OfType<TaskState>().Where(state => state.Ended is null).ToList();
        foreach (var session in GetSessions(task))
        {
            var steps = open.Where(state => GetSessions(state).Contains(session)).SelectMany(state => state.Steps).ToList();
            var claimed = steps.Where(step => step is { Status: WorkStatus.Waiting, Step.Kind: not StepKind.Approval }).Sum(GetClaim);

            // The steps of one worker become slow together, and their backups all check the budget before any has reserved its price.
            var backups = claimed == 0 ? 1 : steps.Count(step => step is { Status: WorkStatus.Working, Backup: null } && step.Worker == slow.Worker);
            yield return (session, new((ulong)Math.Min(claimed + ((decimal)price.MicroUnits * backups), Amount.MaxMicroUnits), price.Currency));
        }

        decimal GetClaim(StepState step)
        {
            var name = step.Step.Kind == StepKind.TaskType ? WorkerSelector.GetToolName(step.Step.Work) : step.Step.Work;
            return step.Step.Budget?.MicroUnits ?? prices.GetValueOrDefault(name, price.MicroUnits);
        }
    }

    private IEnumerable<SessionId> GetSessions(TaskState task)
    {
        yield return task.SessionId;
        for (var request = task.Begun.Request; request is { DrawsOnSession: true, SessionId: { } payer }; )
        {
            yield return payer;
            request = TaskCommands.FindOwner(payer) is { } owner ? _tasks.GetValueOrDefault(owner)?.Invoke()?.Begun.Request : null;
        }
    }
}
