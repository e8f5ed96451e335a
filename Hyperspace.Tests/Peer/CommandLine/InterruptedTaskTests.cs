using System.Diagnostics;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Tests which signals, notifications and commands cancel a task that waits for a busy worker.</summary>
public sealed class InterruptedTaskTests() : RealTimeTest(usesTcp: true)
{
    private const string NoSignals = "Windows does not have these signals.";
    private const string Delegate = """
        {"jsonrpc":"2.0","id":7,"method":"tools/call","params":{"name":"delegate","arguments":{"task":"second","agent":"work"}}}
        """;

    private TestPeer _peer = null!;
    private TaskAgent _worker = null!;

    public override async Task InitializeAsync()
    {
        _peer = await Network.StartAsync("peer");
        _worker = await TaskAgent.ServeAsync(_peer, "work", (_, _) => Task.FromResult<JsonNode?>(null));
        await _peer.CallAsync(new RecursiveRun("first", "work", Wait: false));
        await Network.UntilAsync(() => !_worker.Tasks.IsEmpty);
    }

    public override async Task DisposeAsync()
    {
        await _worker.DisposeAsync();
        await base.DisposeAsync();
    }

    [ThoroughTheory]
    [InlineData("INT", "canceled", "hyperspace task resume")]
    [InlineData("TERM", "working", "The task keeps running")]
    public async Task Only_Ctrl_C_cancels_the_task_of_task_run(string signal, string status, string advice)
    {
        Skip.If(OperatingSystem.IsWindows(), NoSignals);
        using var command = Cli.Start(null, "task", "run", "second", "--type", "work", "--data", _peer.DataDirectory);
        var id = await WaitForSecondTaskAsync();

        var result = await SignalAsync(command, signal);

        Assert.Equal(status, await GetStatusAsync(id));
        Assert.Contains(advice, result.Errors, StringComparison.Ordinal);
    }

    [ThoroughFact]
    public async Task Ctrl_C_does_not_cancel_a_task_that_the_command_only_watches()
    {
        Skip.If(OperatingSystem.IsWindows(), NoSignals);
        var id = (await _peer.CallAsync(new RecursiveRun("second", "work", Wait: false))).TaskId;
        using var command = Cli.Start(null, "task", "get", id, "--wait", "--data", _peer.DataDirectory);
        Assert.Contains("is running", await command.StandardError.ReadLineAsync().WaitAsync(HangGuard.Program), StringComparison.Ordinal);

        await SignalAsync(command, "INT");

        Assert.Equal("working", await GetStatusAsync(id));
    }

    [ThoroughTheory]
    [InlineData("INT", "canceled")]
    [InlineData("TERM", "working")]
    public async Task Only_Ctrl_C_cancels_the_delegate_of_a_stdio_server(string signal, string status)
    {
        Skip.If(OperatingSystem.IsWindows(), NoSignals);
        using var server = Cli.Start(null, "mcp", "--data", _peer.DataDirectory);
        await server.StandardInput.WriteLineAsync(Delegate);
        var id = await WaitForSecondTaskAsync();

        await SignalAsync(server, signal);

        Assert.Equal(status, await GetStatusAsync(id));
    }

    [ThoroughFact]
    public async Task Cancellation_over_stdio_cancels_a_delegate()
    {
        using var server = Cli.Start(null, "mcp", "--data", _peer.DataDirectory);
        await server.StandardInput.WriteLineAsync(Delegate);
        var id = await WaitForSecondTaskAsync();

        await server.StandardInput.WriteLineAsync("""{"jsonrpc":"2.0","method":"notifications/cancelled","params":{"requestId":7}}""");
        server.StandardInput.Close();
        await Cli.WaitForExitAsync(server);

        Assert.Equal("canceled", await GetStatusAsync(id));
    }

    [Fact]
    public async Task Restore_prints_the_tasks_that_it_has_canceled()
    {
        using var directories = new Clusters.TemporaryDirectories();
        var archive = Path.Combine(Directory.CreateDirectory(directories.Next()).FullName, "peer.zip");
        await File.WriteAllBytesAsync(archive, await _peer.BackUpAsync());
        var id = Assert.Single(await _peer.CallAsync(new RecursiveList())).TaskId;

        var text = await Cli.RunAsync(null, "restore", archive, "--data", directories.Next());
        var json = await Cli.RunAsync(null, "restore", archive, "--data", directories.Next(), "--json");

        Assert.Matches($@"hyperspace task resume TASK_ID':\s+{id}", text.Output);
        Assert.Equal([id], JsonNode.Parse(json.Output)!["canceledTasks"].Deserialize<string[]>()!);
    }

    private static async Task<CliResult> SignalAsync(Process process, string signal)
    {
        using var kill = Process.Start("sh", ["-c", $"kill -{signal} {process.Id}"]);
        await kill.WaitForExitAsync();
        return await Cli.WaitForExitAsync(process);
    }

    private async Task<string> WaitForSecondTaskAsync() =>
        (await Network.PollAsync(() => _peer.CallAsync(new RecursiveList()), tasks => tasks.Count == 2))[0].TaskId;

    private async Task<string> GetStatusAsync(string id) => (await _peer.CallAsync(new RecursiveGet(id))).Status;
}
