using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Tests.Host;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Tests the worker that serves tasks for the command line.</summary>
[ThoroughClass]
public sealed class TaskWorkerTests(PeerProcessFixture peer) : IClassFixture<PeerProcessFixture>
{
    [Theory]
    [InlineData("broken")]
    [InlineData("canceled")]
    public async Task Exception_fails_the_task_and_the_caller_reads_it_without_credentials(string taskType)
    {
        const string Secret = "sk-proj-4fT9xQ2mL8vB7nK1cR5dW3yZ6hJ0aS";
        Exception failure = taskType == "canceled" ? new OperationCanceledException(Secret) : new IOException(Secret);
        await using var log = new StringWriter();
        using var stop = new CancellationTokenSource();
        var worker = new TaskWorker(peer.DataDirectory, new RecursiveServe(taskType), (_, _) => throw failure, TextWriter.Synchronized(log));
        var serving = worker.RunAsync(stop.Token);
        try
        {
            await worker.Registered.WaitAsync(HangGuard.Timeout);
            using var api = ApiClient.ForDataDirectory(peer.DataDirectory);
            var task = (await api.CallAsync("recursive.run", new JsonObject { ["task"] = "x", ["taskType"] = taskType }).WaitAsync(HangGuard.Timeout))!;
            Assert.Equal("failed", task["status"]!.GetValue<string>());
            Assert.Contains(failure.GetType().Name, task["error"]!.GetValue<string>(), StringComparison.Ordinal);
            Assert.DoesNotContain(Secret, task.ToJsonString(), StringComparison.Ordinal);
        }
        finally
        {
            await stop.CancelAsync();
            await serving.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        }

        Assert.Contains(Secret, log.ToString(), StringComparison.Ordinal);
    }
}
