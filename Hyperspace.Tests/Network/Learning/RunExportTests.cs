using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using static Hyperspace.Tests.Learning.TriageDesk;

namespace Hyperspace.Tests.Learning;

/// <summary>Exports runs and unrated tasks.</summary>
[ThoroughClass]
public sealed class RunExportTests : TaskLearningTest
{
    [Fact]
    public async Task Each_task_is_exported_once_across_pages_unless_it_was_erased()
    {
        await using var worker = await ServeWithMiddlewareAsync(Buyer);
        List<TaskResult> tasks = [];
        for (var i = 0; i < 205; i++)
        {
            tasks.Add(await RunAsync(Ask()));
        }

        await CorrectAsync(tasks[0]);
        await CorrectAsync(tasks[1]);
        await Buyer.CallAsync(new RunsErase(Id: tasks[1].TaskId));
        await Buyer.CallAsync(new RunsErase(Id: tasks[2].TaskId));

        var all = await ExportAsync(Buyer, TaskType);

        var runs = all.FindAll(run => run.TaskId is not null);
        Assert.Contains(Assert.Single(runs, run => run.RunId is not null).WorkerRunId, all.Select(run => run.RunId));
        Assert.Equal(tasks.Where((_, i) => i is not (1 or 2)).Select(task => task.TaskId).Order(), runs.Select(run => run.TaskId).Order());
        Assert.Equal(tasks[0].TaskId, Assert.Single(runs, run => run.Expected is not null).TaskId);
        Assert.Empty(await ExportAsync(Buyer, "another"));
        Assert.Equal(ErrorCodes.InvalidParams, await Buyer.CallAsync(new RunsExport(Cursor: "page 2")).ErrorCodeAsync());
    }

    [Fact]
    public async Task Members_shared_run_is_exported_and_an_end_users_correction_is_no_expected_answer()
    {
        await Member.CallAsync(new SelfImprovingRecordTrajectory(TaskType, [new("route")], 1, "Why this fee?", "billing"));
        await Desk.WorkAsync(Buyer, 1, by: "user", topic: "pins");
        await Network.PollAsync(() => Buyer.CallAsync(new RunsList(TaskType)), runs => runs.Count == 2);

        var exported = await ExportAsync(Buyer, taskType: null);

        Assert.Equal([("user", "Use security.", null), ("reviewer", null, "billing")], exported.Select(run => (run.By, run.Correction, run.Expected)));
    }

    [Theory]
    [InlineData(0, "billing\n\nRemark: It is a fee.", "billing")]
    [InlineData(0.5, "Check the supplier.", null)]
    [InlineData(1, "Well done.", "general")]
    public async Task Remark_is_no_expected_answer(double reward, string correction, string? expected)
    {
        await using var worker = await ServeAsync(Buyer);
        var task = await RunAsync(Ask());
        await Buyer.CallAsync(new RecursiveRate(task.TaskId, reward, null, correction, "reviewer"));

        var run = Assert.Single(await ExportAsync(Buyer, TaskType));

        Assert.Equal((correction, expected), (run.Correction, run.Expected));
    }

    private static async Task<List<RunCase>> ExportAsync(TestPeer peer, string? taskType)
    {
        List<RunCase> runs = [];
        string? cursor = null;
        do
        {
            var page = await peer.CallAsync(new RunsExport(taskType, cursor));
            runs.AddRange(page.Runs);
            cursor = page.Next;
        } while (cursor is not null);

        return runs;
    }
}
