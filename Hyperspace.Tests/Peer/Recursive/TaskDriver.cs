using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Tests.Recursive;

/// <summary>Replaces the actor: persists events immediately and records the other effects of the latest decision.</summary>
internal sealed class TaskDriver
{
    /// <summary>The ID of the only step of a task without a plan.</summary>
    public const string Step = "task";

    public static TaskRequest DefaultRequest { get; } = new("1", "sum", null, null, Amount.MicroUsdc(100), TimeSpan.FromHours(1));

    public TaskExecution Execution { get; private set; } = new(new TaskId("t"));

    public TaskState State => Execution.State!;

    public DateTimeOffset Now { get; private set; } = DateTimeOffset.UnixEpoch;

    public List<TaskEvent> Journal { get; } = [];

    public List<ITaskEffect> Effects { get; } = [];

    public static TaskDriver Begun(TaskRequest request) => new TaskDriver().Do(t => t.Begin(request, DateTimeOffset.UnixEpoch));

    public static TaskDriver Funded(TaskRequest? request = null) =>
        Begun(request ?? DefaultRequest).Do(t => t.OnFunded(null, hasRunCallers: true, DateTimeOffset.UnixEpoch));

    public T Single<T>() => Assert.Single(Effects.OfType<T>());

    public TaskDriver Route(Reply<StepRouted> route) => Do(t => t.OnRouted(Step, route, Now));

    public TaskDriver Reply(Reply<InvocationResult> reply) => Do(t => t.OnToolReplied(Step, State.GetStep(Step).Attempt, reply, Now));

    public TaskDriver Restart() => Do(t => Journal.Aggregate(new TaskExecution(t.Id), (replayed, evt) => replayed.Apply(evt)).OnRecovered(Now));

    public TaskDriver Wait(int seconds)
    {
        Now += TimeSpan.FromSeconds(seconds);
        return this;
    }

    public TaskDriver Do(Func<TaskExecution, TaskExecution> decide)
    {
        Effects.Clear();
        Execute(decide(Execution));
        return this;
    }

    private void Execute(TaskExecution decided)
    {
        (Execution, var effects) = decided.TakeEffects();
        Effects.AddRange(effects.Where(effect => effect is not TaskEffects.Persist));
        if (effects.OfType<TaskEffects.Persist>().SingleOrDefault() is { } write)
        {
            Journal.AddRange(write.Events);
            Execute(write.Events.Aggregate(Execution, (next, evt) => next.Apply(evt)).OnPersisted(write, Now));
        }
    }
}
