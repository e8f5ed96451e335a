using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Recursive.Listing;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Tests.Engine;

namespace Hyperspace.Tests.Recursive;

public class TaskListActorTests() : LongTimeoutTestKit(UnreliableJournal.Settings)
{
    [Fact]
    public void Task_is_listed_as_ended_before_its_cost_is_settled()
    {
        var (id, start) = (new TaskId("task_1"), DateTimeOffset.UnixEpoch);
        var list = Sys.ActorOf(Props.Create(() => new TaskListActor(new ActorRegistry())));
        list.Tell(new TaskListMessages.Add(new(id, "sum", null, start)));
        ExpectMsg<TaskListMessages.Acknowledged>();

        list.Tell(new TaskListMessages.ReportEnded(id, WorkStatus.Completed, start.AddSeconds(1)));
        list.Tell(new TaskCommands.List());
        var task = Assert.Single(ExpectMsg<TaskList>().Tasks);
        Assert.Equal((WorkStatus.Completed, start.AddSeconds(1)), (task.Status, task.EndedAt!.Value));
    }
}
