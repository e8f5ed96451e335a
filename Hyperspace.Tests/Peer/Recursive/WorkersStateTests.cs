using Akka.Actor;
using Hyperspace.Actors.Recursive.Workers;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests the breakers of a worker's two processes, which have eight and two slots.</summary>
public sealed class WorkersStateTests
{
    private const string TaskType = "sum";
    private static readonly TaskDone Failure = new(null, "The key is missing.");
    private static readonly TimeSpan Later = TimeSpan.FromSeconds(1);
    private static readonly WorkersState Healthy = new WorkersState().AddWorker(new(new Agent("a"), TaskType, 8)).AddWorker(new(new Agent("b"), TaskType, 2));

    [Fact]
    public void Paused_process_gets_only_new_work_as_a_probe_and_returns_after_a_success()
    {
        var paused = RunTwice(Healthy, 0, Failure);

        Assert.Equal((10, 2), (Healthy.GetCapacity(TaskType, Later), paused.GetCapacity(TaskType, Later)));
        Assert.Same(paused.Workers[1], paused.FindFreeWorker(TaskType, TimeSpan.Zero));
        Assert.Same(paused.Workers[1], paused.FindFreeWorker(TaskType, Later, isRetry: true));
        Assert.Same(paused.Workers[0], paused.FindFreeWorker(TaskType, Later));
        Assert.Equal(10, Run(paused, 0, new("1", null)).GetCapacity(TaskType, Later));
    }

    [Fact]
    public void Rejected_inputs_pause_nothing() => Assert.Equal(10, RunTwice(Healthy, 0, Failure with { IsRejected = true }).GetCapacity(TaskType, Later));

    [Fact]
    public void Failing_processes_keep_their_slots_without_a_healthy_one()
    {
        var paused = RunTwice(Healthy, 0, Failure);

        Assert.Equal(10, RunTwice(paused, 1, Failure).GetCapacity(TaskType, Later));
        Assert.Equal(8, paused.RemoveAgent(paused.Workers[1].Agent).GetCapacity(TaskType, Later));
    }

    private static WorkersState RunTwice(WorkersState state, int process, TaskDone done) => Run(Run(state, process, done), process, done);

    private static WorkersState Run(WorkersState state, int process, TaskDone done)
    {
        var work = new Work("work", new("caller", "work", TaskType, new([]), null), null, []);
        var started = state.Start(work, state.Workers[process], TimeSpan.Zero);
        return started.Complete(started.WorkItems[work.Id], done, TimeSpan.Zero).WithoutWork(work.Id);
    }

    private sealed class Agent(string name) : MinimalActorRef
    {
        public override ActorPath Path { get; } = new RootActorPath(Address.AllSystems) / name;

        public override IActorRefProvider Provider => throw new NotSupportedException();
    }
}
