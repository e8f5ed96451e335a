using System.Collections.Concurrent;
using System.ComponentModel;
using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Practice;

/// <summary>A run of the agent.</summary>
/// <param name="Key">The values that identify the run. Requests with equal keys share one result.</param>
/// <param name="RunAsync">Starts the agent once.</param>
internal sealed record AgentRequest<T>(object[] Key, Func<CancellationToken, Task<T>> RunAsync);

/// <summary>
/// Runs the agent through tasks that a private worker in this process serves. A task's idempotency key is derived from its request's key, so a repeated command
/// reads the finished runs from the peer and continues after them.
/// </summary>
internal sealed class PracticeSession(ApiClient api, PracticeAgent agent, int maxRuns, int atOnce)
{
    private const string Private = "private";
    private const int WorkerSlots = 100;
    private const int HashBytes = 12;
    private const int MaxErrorLength = 1_000;
    private static readonly TimeSpan MaxIdleTime = TimeSpan.FromDays(7);
    private static readonly TimeSpan CopyTimeout = TimeSpan.FromMinutes(10);

    // A task carries only a key of this table, so no other client of the peer can pass a prompt to the agent.
    private readonly ConcurrentDictionary<string, Func<CancellationToken, Task<JsonNode?>>> _pending = new();
    private readonly Lock _gate = new();
    private Action _saveCount = () => { };
    private string _taskType = "";

    /// <summary>The number of runs that were started, including those before an interruption.</summary>
    public int Runs { get; private set; }

    /// <summary>Whether the limit allows another run.</summary>
    public bool HasRunsLeft => Runs < maxRuns;

    /// <summary>Starts or resumes a session. The session ends when its work succeeds.</summary>
    /// <param name="data">The peer's data directory.</param>
    /// <param name="subject">The values that identify the session, in addition to the folder.</param>
    /// <param name="work">The work, which calls <see cref="RunAsync{T}"/>.</param>
    public async Task ServeAsync(string data, object subject, Func<Task> work)
    {
        var folder = new DirectoryInfo(Path.Combine(data, HostFiles.Practice));
        var now = RealTime.Clock.GetUtcNow();
        PrivateFiles.CreateDirectory(folder.FullName);
        foreach (var file in folder.GetFiles().Where(file => now - file.LastWriteTimeUtc > MaxIdleTime))
        {
            file.Delete();
        }

        // The file holds the start time, and then one byte for each run. Its lock keeps a second process out of the session.
        var path = Path.Combine(folder.FullName, Hash(subject, agent.Folder, agent.Agent, agent.Check));
        using (var file = File.OpenHandle(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None))
        {
            var started = BitConverter.GetBytes(now.ToUnixTimeMilliseconds());
            if (RandomAccess.Read(file, started, 0) < started.Length)
            {
                RandomAccess.Write(file, started, 0);
            }

            Runs = (int)RandomAccess.GetLength(file) - started.Length;
            _taskType = "practice-" + Hash(path, started);
            _saveCount = () => RandomAccess.SetLength(file, started.Length + Runs);
            var status = Runs > 0 ? $"Resuming after {Runs} runs" : "Starting";
            Print.Notices($"{status}. The limit is {maxRuns} runs of the agent.");
            using var stop = new CancellationTokenSource();
            var worker = new TaskWorker(data, new RecursiveServe(_taskType, AtOnce: WorkerSlots, Audience: Private), ExecuteAsync, TextWriter.Null);
            var serving = worker.RunAsync(stop.Token);
            try
            {
                await await Task.WhenAny(worker.Registered, serving);
                await work();
            }
            finally
            {
                await stop.CancelAsync();
                await serving.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }

        File.Delete(path);
    }

    /// <summary>Runs a batch and prints its progress. Returns the results in the order of the requests.</summary>
    /// <exception cref="CommandException">The limit was reached, or a command failed. Runs that are in flight finish first.</exception>
    public async Task<T[]> RunAsync<T>(string phase, IReadOnlyList<AgentRequest<T>> requests, Func<T, string> describe, CancellationToken cancellationToken)
    {
        var results = new T[requests.Count];
        var done = 0;
        var options = new ParallelOptions { MaxDegreeOfParallelism = atOnce, CancellationToken = cancellationToken };
        await Parallel.ForAsync(0, requests.Count, options, async (i, _) =>
        {
            results[i] = await GetResultAsync(requests[i], cancellationToken);
            Print.Notices($"[{Runs}/{maxRuns} runs] {phase}, {Interlocked.Increment(ref done)} of {requests.Count}: {describe(results[i])}");
        });
        return results;
    }

    /// <summary>Returns a short hash of values.</summary>
    public static string Hash(params object[] values) => Convert.ToHexStringLower(SHA256.HashData(JsonSerializer.SerializeToUtf8Bytes(values)), 0, HashBytes);

    private async Task<T> GetResultAsync<T>(AgentRequest<T> request, CancellationToken cancellationToken)
    {
        for (var attempt = 0; ; attempt++)
        {
            var key = Hash(_taskType, request.Key, attempt);
            TaskResult task;
            try
            {
                // This ends a run that was interrupted, and leaves a finished run unchanged.
                task = await api.CallAsync(new RecursiveCancel(TaskMethods.DeriveTaskId(key)), cancellationToken);
            }
            catch (CommandException e) when (e.Code == ErrorCodes.NotFound)
            {
                task = await StartAsync(key, request, cancellationToken);
            }

            if (task is { Status: "completed", Output: { ValueKind: JsonValueKind.Object } output })
            {
                return output.Deserialize<T>()!;
            }
        }
    }

    private async Task<TaskResult> StartAsync<T>(string key, AgentRequest<T> request, CancellationToken cancellationToken)
    {
        lock (_gate)
        {
            if (!HasRunsLeft)
            {
                throw new CommandException($"The limit of {maxRuns} runs was reached. To continue, pass a higher --max-runs.");
            }

            Runs++;
            _saveCount();
        }

        _pending[key] = async stop => JsonSerializer.SerializeToNode(await request.RunAsync(stop));
        var plan = new TaskPlan([new TaskStep("run", _taskType, Tries: 1)]);
        var timeout = (int)(agent.Timeout + CopyTimeout).TotalMilliseconds;
        var run = new RecursiveRun(JsonSerializer.SerializeToElement(key), Plan: plan, Budget: 0m, TimeoutMs: timeout, Share: false, IdempotencyKey: key);
        var task = await api.CallAsync(run with { Audience = Private }, cancellationToken);
        if (task.Status != "completed")
        {
            throw new CommandException($"A run did not finish. To resume, repeat the command. {task.Steps[0].Error ?? task.Error}");
        }

        return task;
    }

    private async Task<(JsonNode? Output, string? Error)> ExecuteAsync(AssignedTask task, CancellationToken cancellationToken)
    {
        try
        {
            if (!_pending.TryRemove(task.Task, out var runAsync))
            {
                return (null, "This worker serves only its own practice session.");
            }

            return (await runAsync(cancellationToken), null);
        }
        catch (Exception e) when (e is CommandException or IOException or UnauthorizedAccessException or Win32Exception)
        {
            return (null, Truncation.ToLength(e.Message, MaxErrorLength));
        }
    }
}
