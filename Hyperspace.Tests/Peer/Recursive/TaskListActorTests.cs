using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Recursive.Common;
using Hyperspace.Actors.Recursive.Listing;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Tests.Engine;

namespace Hyperspace.Tests.Recursive;

public class TaskListActorTests() : LongTimeoutTestKit(UnreliableJournal.Settings)
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory();

    [Fact]
    public void Task_is_listed_as_ended_before_its_cost_is_settled()
    {
        var (id, start) = (new TaskId("task_1"), DateTimeOffset.UnixEpoch);
        using var archive = new TaskArchive(_directory.FullName);
        var list = Start(archive);
        list.Tell(new TaskListMessages.Add(new(id, "sum", null, start)));
        ExpectMsg<TaskListMessages.Acknowledged>();

        list.Tell(new TaskListMessages.ReportEnded(id, WorkStatus.Completed, start.AddSeconds(1)));
        list.Tell(new TaskCommands.List());
        var task = Assert.Single(ExpectMsg<TaskList>().Tasks);
        Assert.Equal((WorkStatus.Completed, start.AddSeconds(1)), (task.Status, task.EndedAt!.Value));
    }

    [Theory]
    [InlineData(WorkStatus.Working, false)]
    [InlineData(WorkStatus.InputRequired, false)]
    [InlineData(WorkStatus.Canceled, false)]
    [InlineData(WorkStatus.InputRequired, true)]
    public void First_list_after_a_restart_has_the_current_status_of_an_open_task(WorkStatus status, bool isAnsweredMeanwhile)
    {
        var id = new TaskId("task_1");
        using var archive = new TaskArchive(_directory.FullName);
        var list = Start(archive);
        list.Tell(new TaskListMessages.Add(new(id, "sum", null, DateTimeOffset.UnixEpoch)));
        ExpectMsg<TaskListMessages.Acknowledged>();
        Watch(list).Tell(StopEntity.Instance);
        ExpectTerminated(list);

        list = Start(archive);
        list.Tell(new TaskCommands.List());
        if (isAnsweredMeanwhile)
        {
            list.Tell(new TaskListMessages.ReportQuestions(id, HasQuestions: false));
        }

        ReplyToGet(id, status);
        Assert.Equal(isAnsweredMeanwhile ? WorkStatus.Working : status, Assert.Single(ExpectMsg<TaskList>().Tasks).Status);
    }

    [Fact]
    public async Task Archive_reads_only_the_requested_task_types_and_the_plans()
    {
        using var archive = new TaskArchive(_directory.FullName);
        (string? Type, int Steps)[] tasks = [("rare", 1), (null, 2), ("common", 1), (TaskTypes.Default, 1), (null, 1), ("rare", 2), ("other", 1)];
        var entries = tasks.Select((task, i) => new TaskEntry(new($"task_{i}"), WorkStatus.Completed, task.Type, null, default, DateTimeOffset.UnixEpoch));
        await archive.AddAsync([.. entries.Select((entry, i) => new TaskRow(entry, i, i, tasks[i].Steps))]);

        Assert.Equal([6, 5, 1, 0], Read(["rare", "other"]));
        Assert.Equal([6, 5, 2, 1, 0], Read(null));

        IEnumerable<long> Read(string[]? types) => archive.Read(new() { Answered = new(types) }, long.MaxValue).Select(row => row.Position);
    }

    [Fact]
    public void Archived_tasks_are_paged_filtered_and_counted_once_also_after_a_restart()
    {
        using var archive = new TaskArchive(_directory.FullName);
        var list = Start(archive);
        var ids = Enumerable.Range(0, 600).Select(i => new TaskId($"task_{i}")).ToList();
        foreach (var (i, id) in ids.Index())
        {
            list.Tell(
                new TaskListMessages.Add(
                    new(id, null, new(i % 2 == 0 ? "ses_1" : "ses_task_0.ses_1"), DateTimeOffset.UnixEpoch.AddTicks(i)) { Tree = 7, Steps = 1 }
                )
            );
            ExpectMsg<TaskListMessages.Acknowledged>();
            if (i > 0)
            {
                list.Tell(new TaskListMessages.Close(new(id, i is 3 or 599 ? WorkStatus.Failed : WorkStatus.Completed, DateTimeOffset.UnixEpoch)));
            }
        }

        list.Tell(new TaskListMessages.Remove(ids[2]));
        ExpectMsg<TaskListMessages.Acknowledged>();
        Assert.NotNull(archive.FindPosition(ids[1]));
        Assert.Equal([ids[1], ids[0]], Read(new(Before: ids[2])));

        Watch(list).Tell(StopEntity.Instance);
        ExpectTerminated(list);
        list = Start(archive);
        list.Tell(new TaskCommands.List(Limit: 1000));
        ReplyToGet(ids[0], WorkStatus.Working);
        Assert.Equal(ids.Except([ids[2]]).Reverse(), ExpectMsg<TaskList>().Tasks.Select(task => task.Id));
        Assert.Equal([ids[599], ids[3]], Read(new(Status: WorkStatus.Failed)));
        Assert.Equal([ids[0]], Read(new(Status: WorkStatus.Working)));
        Assert.Equal([ids[9], ids[7]], Read(new(new("ses_task_0"), ids[11], Limit: 2)));

        var last = new TaskListEvents.Listed(new("task_last"), null, null, default) { Tree = 7, Steps = TaskLimits.MaxSteps - 599 };
        list.Tell(new TaskListMessages.Add(last with { Steps = last.Steps + 1 }, IsSubtask: true));
        Assert.Equal(ErrorCodes.TooLarge, ExpectMsg<Refusal>().Code);
        list.Tell(new TaskListMessages.Add(last, IsSubtask: true));
        ExpectMsg<TaskListMessages.Acknowledged>();

        IEnumerable<TaskId> Read(TaskCommands.List query)
        {
            list.Tell(query);
            return ExpectMsg<TaskList>().Tasks.Select(task => task.Id);
        }
    }

    protected override void AfterAll()
    {
        base.AfterAll();
        _directory.Delete(recursive: true);
    }

    private IActorRef Start(TaskArchive archive)
    {
        var registry = new ActorRegistry();
        registry.Register<TaskActorKeys.TaskRegion>(TestActor);
        return Sys.ActorOf(Props.Create(() => new TaskListActor(registry, archive)));
    }

    private void ReplyToGet(TaskId id, WorkStatus status)
    {
        ExpectMsg(new TaskCommands.Get(id));
        DateTimeOffset? end = status == WorkStatus.Canceled ? DateTimeOffset.UnixEpoch : null;
        LastSender.Tell(new TaskView(id, status, null!, default, default, DateTimeOffset.UnixEpoch, end, null, null, []));
    }
}
