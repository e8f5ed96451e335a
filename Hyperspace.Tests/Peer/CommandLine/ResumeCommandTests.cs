using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Tests the commands that continue a shell loop of tasks, with a member's paid worker.</summary>
[ThoroughClass]
public sealed class ResumeCommandTests() : RealTimeTest(usesTcp: true)
{
    private TaskAgent _worker = null!;

    private TestPeer Caller => Network.Peers[0];

    public override async Task InitializeAsync()
    {
        await Network.StartCircleAsync(2);
        _worker = await TaskAgent.ServeAsync(Network.Peers[1], "invoices", (_, _) => Task.FromResult<JsonNode?>("done"), 0.01);
        await Caller.DiscoverAsync($"{Network.Peers[1].Id}/task.invoices");
    }

    public override async Task DisposeAsync()
    {
        await _worker.DisposeAsync();
        await base.DisposeAsync();
    }

    [Fact]
    public async Task Session_resume_exits_with_0_only_when_every_task_has_completed()
    {
        var session = (await Caller.CallAsync(new StateBegin(0.01m))).Id;
        await Task.WhenAll(Enumerable.Range(0, 3).Select(row => Caller.CallAsync(new RecursiveRun($"row {row}", "invoices", SessionId: session))));
        await Caller.CallAsync(new StateEnd(session));

        var partial = await Cli.RunAsync(null, "session", "resume", session, "--budget", "0.02", "--data", Caller.DataDirectory);
        var whole = await Cli.RunAsync(null, "session", "resume", session, "--budget", "0.03", "--data", Caller.DataDirectory);

        Assert.Equal((1, 0, 3), (partial.ExitCode, whole.ExitCode, _worker.Tasks.Count));
        Assert.Contains("3: 2 completed, 1 failed", partial.Output, StringComparison.Ordinal);
        Assert.Contains("3: 3 completed", whole.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Task_run_with_a_key_and_a_named_worker_pays_once()
    {
        var names = await Network.PollAsync(() => Caller.CallAsync(new NodeNames()), names => names.Any(peer => peer.PeerId == Network.Peers[1].Id));
        var worker = $"{names.Single(peer => peer.PeerId == Network.Peers[1].Id).Name}/task.invoices";
        string[] run = ["task", "run", "row", "--worker", worker, "--idempotency-key", "row-1", "--data", Caller.DataDirectory, "--budget"];

        var unpaid = await Cli.RunAsync(null, [.. run, "0.001"]);
        var paid = await Cli.RunAsync(null, [.. run, "0.01"]);
        var repeated = await Cli.RunAsync(null, [.. run, "0.01"]);

        Assert.Equal((1, 0, 0), (unpaid.ExitCode, paid.ExitCode, repeated.ExitCode));
        Assert.Equal(("done", 1), (repeated.Output.Trim(), _worker.Tasks.Count));
    }
}
