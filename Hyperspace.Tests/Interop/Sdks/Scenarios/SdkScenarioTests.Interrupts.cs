using System.Diagnostics;
using System.Globalization;
using Hyperspace.Client;
using Hyperspace.Client.Api;

namespace Hyperspace.Tests.Interop.Sdks.Scenarios;

// After Ctrl-C or a cancellation, no further step starts.
public sealed partial class SdkScenarioTests
{
    private const int BatchSize = 20;
    private const int KilledBySigint = 130;

    private static readonly string[] Scripts = ["csharp", "typescript", "python-async", "python-threads"];

    [ThoroughTheory]
    [InlineData(false)]
    [InlineData(true)]
    public Task Aborted_tasks_are_canceled_and_none_starts_in_a_freed_slot(bool hasSession) =>
        EachAsync(async sdk =>
        {
            var since = TimeProvider.System.GetUtcNow();
            await sdk.ServeAsync(atOnce: 1);
            var session = hasSession ? (await sdk.CallAsync(new StateBegin(1m)))[0].Id : null;
            var tasks = sdk.CallAsync(Enumerable.Repeat(new RecursiveRun(ApiJson.From(new ScriptInput("wait")), sdk.Name, SessionId: session), BatchSize));
            await Eventually.PollAsync(() => ListStatesAsync(sdk.Name, since), states => states.Count == BatchSize);
            await Eventually.PollAsync(sdk.CountStartedAsync, count => count == 1);

            await sdk.AbortAsync();

            await Assert.ThrowsAnyAsync<Exception>(() => tasks);
            await Eventually.PollAsync(() => ListStatesAsync(sdk.Name, since), states => states.TrueForAll(state => state == "canceled"));
            await sdk.ReleaseAsync();
            AssertEchoed(await RunAsync(sdk, "echo"));
            Assert.Equal(2, await sdk.CountStartedAsync());
        });

    [ThoroughFact]
    public Task Aborted_answer_and_resumption_cancel_their_tasks() =>
        EachAsync(async sdk =>
        {
            var since = TimeProvider.System.GetUtcNow();
            await sdk.ServeAsync();
            var id = (await RunAsync(sdk, "ask"))[0].TaskId;
            await AbortAsync(sdk.CallAsync(new RecursiveAnswer(id, ApiJson.From(new ScriptInput("wait")))), started: 2);
            await AbortAsync(sdk.CallAsync(new RecursiveResume(id)), started: 3);

            async Task AbortAsync(Task request, int started)
            {
                await Eventually.PollAsync(sdk.CountStartedAsync, count => count == started);
                await sdk.AbortAsync();
                await Assert.ThrowsAnyAsync<Exception>(() => request);
                await Eventually.PollAsync(() => ListStatesAsync(sdk.Name, since), states => states.TrueForAll(state => state == "canceled"));
            }
        });

    [ThoroughFact]
    public Task Aborted_task_continues_if_it_has_a_key_or_was_started_without_waiting() =>
        EachAsync(async sdk =>
        {
            var since = TimeProvider.System.GetUtcNow();
            await sdk.ServeAsync();
            var run = new RecursiveRun(ApiJson.From(new ScriptInput("wait")), sdk.Name);
            var keyed = (await sdk.CallAsync(new StateBegin(1m, IdempotencyKey: $"batch of {sdk.Name}")))[0].Id;
            var background = (await sdk.CallAsync(run with { Wait = false }))[0].TaskId;
            Task[] waits =
            [
                sdk.CallAsync(run with { IdempotencyKey = $"task of {sdk.Name}" }),
                sdk.CallAsync(run with { SessionId = keyed }),
                sdk.CallAsync(new RecursiveGet(background, Wait: true)),
            ];
            await Eventually.PollAsync(sdk.CountStartedAsync, count => count == 3);

            await sdk.AbortAsync();

            await Assert.ThrowsAnyAsync<Exception>(() => Task.WhenAll(waits));
            await sdk.ReleaseAsync();
            await Eventually.PollAsync(() => ListStatesAsync(sdk.Name, since), states => !states.Contains("working"));
            Assert.Equal(["completed", "completed", "completed"], await ListStatesAsync(sdk.Name, since));
        });

    // No worker serves these tasks. The modes are described in interrupted.mjs.
    [ThoroughTheory]
    [InlineData("plain", "INT", KilledBySigint, "canceled")]
    [InlineData("session", "INT", KilledBySigint, "canceled")]
    [InlineData("keys", "INT", KilledBySigint, "working")]
    [InlineData("plain", "TERM", 143, "working")]
    [Nightly]
    public Task Signal_ends_a_script_as_usual_and_only_Ctrl_C_cancels_its_tasks(string mode, string signal, int exitCode, string state) =>
        Task.WhenAll(Scripts.Select(script => SignalAsync(script, mode, signal, exitCode, state)));

    [ThoroughFact]
    [Nightly]
    public Task Script_that_handles_Ctrl_C_keeps_its_tasks() =>
        Task.WhenAll(
            Scripts.Select(async script =>
            {
                var (process, taskType) = (StartScript(script, "handler", $"{script}-handler"), $"{script}-handler");
                await Eventually.PollAsync(() => ListStatesAsync(taskType), states => states.Count == BatchSize);
                await SendSignalAsync(process, "INT");
                Assert.Equal("handled", await process.StandardOutput.ReadLineAsync());
                await using var worker = await Owner.ServeAsync(taskType, (string text) => text, atOnce: BatchSize);
                await process.WaitForExitAsync().WaitAsync(HangGuard.Program);
                Assert.Equal((0, "completed"), (process.ExitCode, Assert.Single((await ListStatesAsync(taskType)).Distinct())));
            })
        );

    [ThoroughTheory]
    [InlineData("typescript", "exit", 7)]
    [InlineData("typescript", "signal-exit", KilledBySigint)]
    [InlineData("csharp", "exit", 7)]
    [Nightly]
    public Task Handler_that_ends_its_script_at_Ctrl_C_cancels_its_tasks(string script, string mode, int exitCode) =>
        SignalAsync(script, mode, "INT", exitCode, "canceled");

    [ThoroughFact]
    [Nightly]
    public async Task Ctrl_C_ends_a_script_whose_peer_does_not_answer()
    {
        var since = TimeProvider.System.GetUtcNow();
        var running = Scripts.Select(script => StartScript(script, "session", "unanswered")).ToList();
        await Eventually.PollAsync(() => ListStatesAsync("unanswered", since), states => states.Count == Scripts.Length * BatchSize);
        using var held = bed.HoldRequests();
        await Task.WhenAll(running.Select(process => SendSignalAsync(process, "INT")));
        await Task.WhenAll(running.Select(process => process.WaitForExitAsync())).WaitAsync(TimeSpan.FromSeconds(20), TimeProvider.System);
        Assert.All(running, process => Assert.Equal(KilledBySigint, process.ExitCode));
        await CancelAllAsync("unanswered");
    }

    private static async Task SendSignalAsync(Process process, string signal)
    {
        using var kill = Process.Start("sh", ["-c", string.Create(CultureInfo.InvariantCulture, $"kill -{signal} {process.Id}")]);
        await kill.WaitForExitAsync();
    }

    private async Task SignalAsync(string script, string mode, string signal, int exitCode, string state)
    {
        var (taskType, since) = ($"{script}-{mode}-{signal}".ToLowerInvariant(), TimeProvider.System.GetUtcNow());
        var process = StartScript(script, mode, taskType);
        var errors = process.StandardError.ReadToEndAsync();
        await Eventually.PollAsync(() => ListStatesAsync(taskType, since), states => states.Count == BatchSize || process.HasExited);

        await SendSignalAsync(process, signal);

        await process.WaitForExitAsync().WaitAsync(HangGuard.Program);
        Assert.True(process.ExitCode == exitCode, $"{script} exited with {process.ExitCode}: {await errors}");
        await Eventually.PollAsync(() => ListStatesAsync(taskType, since), states => states.SequenceEqual(Enumerable.Repeat(state, BatchSize)));
        await CancelAllAsync(taskType);
    }

    private async Task CancelAllAsync(string taskType)
    {
        var tasks = await Owner.CallAsync(new RecursiveList(Limit: 1000, Status: "working"));
        await Owner.CallAsync(new RecursiveAbort(TaskIds: [.. tasks.Where(task => task.TaskType == taskType).Select(task => task.TaskId)]));
    }

    private Process StartScript(string script, string mode, string taskType)
    {
        Skip.If(OperatingSystem.IsWindows(), "Windows has no signals.");
        bed.Package.SkipIfUnavailable();
        return bed.StartInterruptedScript(script, mode, taskType);
    }

    private async Task<List<string>> ListStatesAsync(string taskType, DateTimeOffset since = default) =>
        [.. (await Owner.CallAsync(new RecursiveList(Limit: 1000))).Where(task => task.TaskType == taskType && task.StartedAt >= since).Select(t => t.Status)];
}
