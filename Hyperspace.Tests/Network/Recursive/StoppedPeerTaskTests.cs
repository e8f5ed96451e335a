using System.Net.Http.Json;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests that a restore cancels open tasks, and that a restart does not.</summary>
public sealed class StoppedPeerTaskTests : MarketTest
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Restore_cancels_and_names_the_open_tasks_and_none_runs_until_it_is_resumed(bool replacesOnlyJournal)
    {
        var worker = await StartTeammateAsync();
        await RunAllAsync(1);
        List<string> open = [];
        for (var item = 0; item < 10; item++)
        {
            open.Add((await Caller.CallAsync(new RecursiveRun($"item {item}", "work", SessionId: Session, Wait: false))).TaskId);
        }

        await Network.UntilAsync(() => worker.Tasks.Count == 2);
        var backup = await Caller.BackUpAsync();
        await Network.PassAsync(400 * Second);
        Assert.Equal(11, worker.Tasks.Count);

        Assert.Equal(open, await RestoreAsync(backup, replacesOnlyJournal));

        await Network.PassAsync(400 * Second);
        Assert.Equal(open, (await Caller.CallAsync(new RecursiveList(Status: "canceled"))).Select(task => task.TaskId).Reverse());
        Assert.Equal((11, -11 * Price), (worker.Tasks.Count, await Caller.GetBalanceAsync("peer:")));
        Assert.Equal(0, (await Caller.CallAsync(new StateGet(Session))).Budget.Reserved);

        Assert.Equal("completed", (await Caller.CallAsync(new RecursiveResume(open[^1]))).Status);
        Assert.Equal((12, -12 * Price), (worker.Tasks.Count, await Caller.GetBalanceAsync("peer:")));
    }

    [Fact]
    public async Task Restored_plan_is_named_without_its_subtask_and_resumes_after_its_completed_steps()
    {
        var worker = await StartTeammateAsync();
        var chain = Enumerable
            .Range(0, 3)
            .Select(item => new
            {
                id = $"s{item}",
                taskType = "work",
                input = $"{item}",
            });
        var id = $"{(await RunStepsAsync([new { id = "nested", plan = new { steps = chain } }], waits: false))["taskId"]}";
        await Network.UntilAsync(() => worker.Tasks.Count == 2, 60 * Second);
        var backup = await Caller.BackUpAsync();
        await Network.PassAsync(100 * Second);

        Assert.Equal([id], await RestoreAsync(backup, replacesOnlyJournal: false));

        await Network.PassAsync(100 * Second);
        Assert.Equal(3, worker.Tasks.Count);
        Assert.Equal("completed", (await Caller.CallAsync(new RecursiveResume(id))).Status);
        Assert.Equal(5, worker.Tasks.Count);
    }

    [Theory]
    [InlineData("runs/wait")]
    [InlineData("runs/stream")]
    public async Task Stopping_peer_does_not_cancel_the_run_of_an_Agent_Protocol_client(string path)
    {
        var worker = await StartTeammateAsync();
        using var http = Caller.CreateHttpClient();
        http.DefaultRequestHeaders.Authorization = new("Bearer", Caller.Api.Address.Token);
        var response = http.PostAsJsonAsync($"agent-protocol/{path}", new { agent_id = "work", input = "a" });
        await Network.UntilAsync(() => !worker.Tasks.IsEmpty);

        // A real stop begins before it closes a connection. The test peer cuts its connections first, as a client that leaves would.
        Caller.Process.Services.GetRequiredService<IHostApplicationLifetime>().StopApplication();
        await Caller.RestartAsync();

        await Network.RunAsync(Task.WhenAny(response));
        await Caller.ReconnectAsync(Network.Peers[1]);
        await Network.PassAsync(100 * Second);
        Assert.Equal("completed", Assert.Single(await Caller.CallAsync(new RecursiveList())).Status);
    }

    private async Task<TaskAgent> StartTeammateAsync()
    {
        await StartAsync(1);
        await Network.CreateCircleAsync([Caller, Network.Peers[1]]);
        Session = (await Caller.CallAsync(new StateBegin(1))).Id;
        return await ServeAsync(1, (_, _) => WorkAsync(30), slots: 1);
    }

    private async Task<IReadOnlyList<string>> RestoreAsync(byte[] backup, bool replacesOnlyJournal)
    {
        await Caller.StopAsync();
        if (replacesOnlyJournal)
        {
            Caller.Disk.Damage("journal.db", FileDamage.Truncated);
        }
        else
        {
            Directory.Delete(Caller.DataDirectory, recursive: true);
        }

        var manifest = await Backup.RestoreAsync(new MemoryStream(backup), Caller.DataDirectory, (_, _) => { }, default);
        await Caller.StartAsync();
        await Caller.ReconnectAsync(Network.Peers[1]);
        return manifest.CanceledTasks;
    }
}
