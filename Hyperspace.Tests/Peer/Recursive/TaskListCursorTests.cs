using Hyperspace.Actors.Recursive.Listing;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Tests.Recursive;

public class TaskListCursorTests
{
    [Fact]
    public void List_continues_after_a_removed_task()
    {
        TaskId[] ids = [new("task_1"), new("task_2"), new("task_3")];
        var state = ids.Aggregate(new TaskListState(), (list, id) => list.Apply(new TaskListEvents.Listed(id, null, null, default)));

        var page = state.Apply(new TaskListEvents.Removed(ids[1])).GetPage(new TaskCommands.List(null, ids[1], 10));

        Assert.Equal(ids[0], Assert.Single(page).Id);
    }
}
