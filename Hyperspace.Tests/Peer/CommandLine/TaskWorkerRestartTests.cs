using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Tests the command line's worker while its peer restarts.</summary>
public sealed class TaskWorkerRestartTests : RealTimeTest
{
    [ThoroughTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Program_that_ends_while_its_peer_is_down_runs_once(bool returnsFile)
    {
        var peer = await Network.StartAsync("peer");
        var (runs, released) = (0, new TaskCompletionSource());
        using var stop = new CancellationTokenSource();
        var worker = new TaskWorker(peer.DataDirectory, new RecursiveServe("copy"), RunAsync, TextWriter.Null);
        var serving = worker.RunAsync(stop.Token);
        await worker.Registered.WaitAsync(HangGuard.Timeout);
        var id = (await peer.CallAsync(new RecursiveRun(ApiJson.From("x"), "copy", Wait: false))).TaskId;
        await Eventually.TrueAsync(() => runs == 1);

        await peer.KillAsync();
        released.SetResult();
        await peer.StartAsync();
        var task = await peer.CallAsync(new RecursiveGet(id, Wait: true));

        await stop.CancelAsync();
        await serving.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        Assert.Equal(("completed", 1, returnsFile ? 1 : 0), (task.Status, runs, task.Files.Count));

        async Task<(JsonNode?, string?)> RunAsync(AssignedTask _, CancellationToken cancellationToken)
        {
            Interlocked.Increment(ref runs);
            await released.Task;
            using var files = new TaskFolder(peer.DataDirectory);
            await File.WriteAllTextAsync(Path.Combine(files.Folder, "a.txt"), "a", cancellationToken);
            JsonNode output = returnsFile ? new JsonObject { ["$file"] = "a.txt" } : "done";
            return (output, await files.UploadAsync(output, cancellationToken));
        }
    }
}
