using Hyperspace.Actors.State;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using static Hyperspace.Tests.State.Sessions;

namespace Hyperspace.Tests.State;

/// <summary>Tests how a session counts resumed tasks, and that its snapshot keeps a changed budget.</summary>
public sealed class SessionResumptionTests
{
    private readonly Session _session = Begun(100);

    [Fact]
    public void Replaced_task_leaves_its_own_group_once()
    {
        Fail("a", "TOOL_FAILED: Unknown SKU 1.");
        Fail("b", "TOOL_FAILED: The cart is empty.");
        Fail("c", "TOOL_FAILED: Unknown SKU 2.");

        _session.Execute(new SessionCommands.ReplaceTask(Id, "c", "TOOL_FAILED: Unknown SKU 2."));
        _session.Execute(new SessionCommands.ReplaceTask(Id, "c", "TOOL_FAILED: Unknown SKU 2."));

        Assert.Equal([1, 1], _session.State!.FinishedTasks.Failures.Values.Select(group => group.Count));
        Assert.Equal(3UL, _session.State.FinishedTasks.CostMicro);
    }

    [Fact]
    public void Task_that_is_replaced_before_it_is_charged_adds_only_its_cost()
    {
        Fail("a", TraceStep.TaskCanceled);
        _session.Execute(new SessionCommands.ReplaceTask(Id, "b", TraceStep.TaskCanceled));
        Fail("b", TraceStep.TaskCanceled);

        Assert.Equal((1, 2UL), (_session.State!.FinishedTasks.Canceled, _session.State.FinishedTasks.CostMicro));
    }

    [Fact]
    public void Tasks_beyond_the_limit_of_groups_are_all_removed()
    {
        var errors = Enumerable.Range(1, 2 * SessionLimits.MaxFailureGroups).Select(length => $"TOOL_FAILED: {new string('x', length)}").ToList();
        errors.ForEach(error => Fail(error, error));

        errors.Skip(1).Reverse().ToList().ForEach(error => _session.Execute(new SessionCommands.ReplaceTask(Id, error, error)));

        Assert.Equal(errors[0], Assert.Single(_session.State!.FinishedTasks.Failures.Values).Reason);
    }

    [Fact]
    public void Snapshot_keeps_the_first_budget_and_the_raises()
    {
        _session.Execute(new SessionCommands.Resume(Id, Micro(300)));
        _session.Execute(new SessionCommands.Resume(Id, Micro(200)));

        var read = SessionJournal.ReadSnapshot(SessionJournal.Format.ToBytes(_session.State!));

        Assert.Equal((Micro(200), Micro(100), 1), (read.Begun.Max, read.FirstBudget!.Value, read.BudgetRaises));
    }

    private void Fail(string task, string error)
    {
        _session.Execute(Reserve(task, 1) with { ChannelKey = TaskCommands.ChannelPrefix + task });
        _session.Execute(new SessionCommands.Commit(Id, task, Micro(1), Work(ok: false, error) with { Kind = StepKinds.Task, Name = task }));
    }
}
