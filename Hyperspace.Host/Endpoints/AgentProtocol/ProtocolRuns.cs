using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.A2a;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>
/// Implements the Agent Protocol's run operations. Each run is a task of this peer, and is also visible through A2A and the <c>recursive.*</c> API methods.
/// </summary>
/// <param name="store">The thread store.</param>
/// <param name="threads">The thread operations, which provide a thread's runs.</param>
/// <param name="tasks">The peer's tasks.</param>
/// <param name="watch">The watcher that reports task changes.</param>
internal sealed class ProtocolRuns(ThreadStore store, ProtocolThreads threads, A2aTaskService tasks, TaskStateWatcher watch)
{
    private const int LockStripeCount = 64;
    private readonly SemaphoreSlim[] _gates = [.. Enumerable.Range(0, LockStripeCount).Select(_ => new SemaphoreSlim(1))];

    /// <summary>Starts a run. A thread can have only one active run at a time.</summary>
    /// <param name="threadId">The thread id, or null to use the id in the request body. If neither is set, the run has no thread.</param>
    /// <param name="body">The request body.</param>
    /// <param name="cancellationToken">
    /// Cancels the steps before the run starts. The start itself is always awaited, because the run may have to be canceled if the client has disconnected.
    /// </param>
    public async Task<TaskView> StartAsync(string? threadId, JsonElement body, CancellationToken cancellationToken)
    {
        var run = RunRequest.Parse(body);
        threadId ??= body.FindString("thread_id");
        if (body.FindString("on_completion") == "delete" && threadId is not null)
        {
            throw AgentProtocolException.Invalid(
                "\"on_completion\":\"delete\" is not supported for a run in a thread. "
                    + "Delete the thread yourself after you read the result, or create the run without a thread."
            );
        }

        var thread =
            threadId is not null
                ? store.Find(threadId)
                    ?? (
                        body.FindString("if_not_exists") == "create"
                            ? store.Create(threadId, [], ThreadState.Empty)
                            : throw ThreadStore.CreateNotFoundError(threadId)
                    )
            : body.FindString("on_completion") == "keep" ? store.Create(null, [], ThreadState.Empty)
            : null;
        if (thread is null)
        {
            return await tasks.RunAsync(run.ToTask(Guid.NewGuid().ToString(), [], null), CancellationToken.None);
        }

        // Serialize starts per thread, so that two concurrent requests cannot both find the thread idle.
        var gate = _gates[(uint)thread.Id.GetHashCode(StringComparison.Ordinal) % LockStripeCount];
        await gate.WaitAsync(cancellationToken);
        try
        {
            var earlier = await threads.GetRunsAsync(thread, await tasks.ListEntriesAsync(cancellationToken), cancellationToken);
            foreach (var busy in earlier.Where(r => r.EndedAt is null))
            {
                if (body.FindString("multitask_strategy") is not ("interrupt" or "rollback"))
                {
                    throw AgentProtocolException.Conflict(
                        $"Thread '{thread.Id}' is busy with run {ProtocolRunMapper.ToRunId(busy.Id)}. "
                            + $"Wait for that run to end, or cancel it by passing \"multitask_strategy\":\"interrupt\"."
                    );
                }

                await tasks.CancelIfRunningAsync(busy.Id, cancellationToken);
            }

            var state = earlier.Aggregate(thread.State, (state, r) => state.After(r));
            var awaitingInput = earlier.LastOrDefault() is { } last && A2aTaskMapper.GetInputRequest(last) is not null ? last : null;
            var started = await tasks.RunAsync(run.ToTask(thread.Id, state.Messages, awaitingInput), CancellationToken.None);
            store.Update(thread.Id, (changed, _) => changed);
            return started;
        }
        finally
        {
            gate.Release();
        }
    }

    /// <summary>Returns the task behind a run.</summary>
    /// <param name="threadId">The thread that the run must belong to, or null for any thread.</param>
    /// <param name="runId">The run id.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="AgentProtocolException">No run has that id.</exception>
    public async Task<TaskView> GetAsync(string? threadId, string runId, CancellationToken cancellationToken) =>
        !store.IsHidden(runId)
        && ProtocolRunMapper.ToTaskId(runId) is { } id
        && await tasks.GetAsync(id.Value, cancellationToken) is var task
        && (threadId is null || A2aTaskMapper.GetContextId(task) == threadId)
            ? task
            : throw AgentProtocolException.NotFound($"Run '{runId}' not found{(threadId is null ? "" : $" in thread '{threadId}'")}.");

    /// <summary>Waits for a run to end and returns its final state.</summary>
    public Task<TaskView> WaitAsync(TaskView task, CancellationToken cancellationToken) => tasks.WaitAsync(task.Id, cancellationToken);

    /// <summary>
    /// Returns the thread's state after a run has ended. If the run failed or was canceled, returns the run's error instead, in a format that makes LangGraph
    /// clients raise an exception.
    /// </summary>
    public async Task<JsonObject> GetValuesAsync(TaskView task, CancellationToken cancellationToken) =>
        task.Status == WorkStatus.Completed
            ? (await GetStateBeforeAsync(task, cancellationToken)).After(task).ToJson()
            : new JsonObject { ["__error__"] = ProtocolRunMapper.ToErrorJson(task) };

    /// <summary>Returns a run together with the thread's values and messages after that run.</summary>
    public async Task<JsonObject> GetResultAsync(TaskView task, CancellationToken cancellationToken)
    {
        var state = (await GetStateBeforeAsync(task, cancellationToken)).After(task);
        return new JsonObject
        {
            ["run"] = ProtocolRunMapper.ToJson(task),
            ["values"] = state.ToJson(),
            ["messages"] = ChatMessage.ToJson(state.Messages),
        };
    }

    /// <summary>Returns the runs that match a search request, newest first.</summary>
    public async Task<JsonNode?> SearchAsync(string? threadId, JsonElement body, CancellationToken cancellationToken)
    {
        threadId ??= body.FindString("thread_id");
        var (offset, limit) = ProtocolThreads.ReadPage(body);
        var (status, agent, metadata) = (body.FindString("status"), body.FindString("agent_id"), ProtocolThreads.ReadMetadata(body));
        var prefix = threadId is null ? "" : A2aTaskSubmission.GetTaskIdPrefix(threadId);
        var found = new JsonArray();
        foreach (var entry in (await tasks.ListEntriesAsync(cancellationToken)).Where(t => t.Id.Value.StartsWith(prefix, StringComparison.Ordinal)))
        {
            if (found.Count == limit)
            {
                break;
            }

            if (store.IsHidden(ProtocolRunMapper.ToRunId(entry.Id)))
            {
                continue;
            }

            var run = ProtocolRunMapper.ToJson(await tasks.GetAsync(entry.Id.Value, cancellationToken));
            if (
                (status is null || run["status"]!.ToString() == status)
                && (agent is null || run["agent_id"]!.ToString() == agent)
                && ProtocolThreads.MatchesFilter((JsonObject)run["metadata"]!, metadata)
                && offset-- <= 0
            )
            {
                found.Add(run);
            }
        }

        return found;
    }

    /// <summary>Cancels an active run. Throws if the run has already ended.</summary>
    public Task CancelAsync(TaskView task, CancellationToken cancellationToken) => tasks.CancelAsync(task.Id.Value, cancellationToken);

    /// <summary>Cancels a run whose client has disconnected.</summary>
    public Task AbandonAsync(TaskView task) => tasks.CancelIfRunningAsync(task.Id, CancellationToken.None);

    /// <summary>Hides a finished run from clients. The run's messages remain in its thread.</summary>
    public void Delete(TaskView task)
    {
        if (task.EndedAt is null)
        {
            throw AgentProtocolException.Conflict("The run is still active. Cancel it before deleting it.");
        }

        store.HideRun(ProtocolRunMapper.ToRunId(task.Id));
    }

    /// <summary>Yields a run's stream events, each with its event name, until the run ends.</summary>
    public async IAsyncEnumerable<(string Event, JsonNode Data)> StreamAsync(
        TaskView run,
        IReadOnlyList<string> modes,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var (state, lastProgress) = (await GetStateBeforeAsync(run, cancellationToken), (string?)null);
        yield return ("metadata", new JsonObject { ["run_id"] = ProtocolRunMapper.ToRunId(run.Id), ["thread_id"] = A2aTaskMapper.GetContextId(run) });
        if (run.EndedAt is null && modes.Contains("values"))
        {
            yield return ("values", state.WithInput(run).ToJson());
        }

        await foreach (var now in watch.WatchAsync(run.Id, cancellationToken))
        {
            if (now.EndedAt is not null)
            {
                foreach (var evt in CreateFinalEvents(now, state, modes))
                {
                    yield return evt;
                }
            }
            else if (now.Steps.Select(s => s.Progress).LastOrDefault(p => p is not null) is { } progress && progress != lastProgress)
            {
                lastProgress = progress;
                if (modes.Contains("custom"))
                {
                    yield return ("custom", new JsonObject { ["progress"] = progress });
                }
            }
        }
    }

    /// <summary>Returns the thread's state before a run, or the empty state if the run has no thread.</summary>
    public async Task<ThreadState> GetStateBeforeAsync(TaskView run, CancellationToken cancellationToken) =>
        store.Find(A2aTaskMapper.GetContextId(run)!) is { } thread
            ? (await threads.GetRunsAsync(thread, await tasks.ListEntriesAsync(cancellationToken), cancellationToken))
                .TakeWhile(r => r.Id != run.Id)
                .Aggregate(thread.State, (state, r) => state.After(r))
            : ThreadState.Empty;

    private static IEnumerable<(string Event, JsonNode Data)> CreateFinalEvents(TaskView run, ThreadState before, IReadOnlyList<string> modes)
    {
        if (run.Status != WorkStatus.Completed)
        {
            yield return ("error", ProtocolRunMapper.ToErrorJson(run));
            yield break;
        }

        var replies = ThreadState.GetReply(run) is { } message ? new[] { message } : [];
        foreach (var mode in modes)
        {
            switch (mode)
            {
                case "updates":
                    var update = ThreadState.GetData(run) ?? [];
                    update["messages"] = ChatMessage.ToJson(replies);
                    yield return (mode, new JsonObject { [ProtocolRunMapper.ToJson(run)["agent_id"]!.ToString()] = update });
                    break;
                case "messages":
                    yield return ("messages/complete", ChatMessage.ToJson(replies));
                    break;
                case "messages-tuple" when replies.Length > 0:
                    yield return ("messages", new JsonArray(replies[0].ToJson(), new JsonObject { ["run_id"] = ProtocolRunMapper.ToRunId(run.Id) }));
                    break;
                case "values":
                    yield return (mode, before.After(run).ToJson());
                    break;
            }
        }
    }
}
