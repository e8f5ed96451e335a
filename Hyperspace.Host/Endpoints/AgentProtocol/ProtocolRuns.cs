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
    /// <summary>Returns the task behind a run.</summary>
    /// <param name="threadId">The thread that the run must belong to, or null for any thread.</param>
    /// <param name="runId">The run id.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="AgentProtocolException">No run has that id.</exception>
    public async Task<TaskView> GetAsync(string? threadId, string runId, CancellationToken cancellationToken)
    {
        if (!store.IsHidden(runId) && ProtocolRunMapper.ToTaskId(runId) is { } id)
        {
            var task = await tasks.GetAsync(id.Value, cancellationToken);
            if (threadId is null || A2aTaskMapper.GetContextId(task) == threadId)
            {
                return task;
            }
        }

        var place = threadId is null ? "" : $" in thread '{threadId}'";
        throw AgentProtocolException.NotFound($"Run '{runId}' not found{place}.");
    }

    /// <summary>Waits until a run ends or is interrupted by a question.</summary>
    public Task<TaskView> WaitAsync(TaskView task, CancellationToken cancellationToken) => tasks.WaitAsync(task.Id, cancellationToken);

    /// <summary>
    /// Returns the thread's state after a run has ended or was interrupted. If the run failed or was canceled, returns the run's error instead, in a format
    /// that makes LangGraph clients raise an exception.
    /// </summary>
    public async Task<JsonObject> GetValuesAsync(TaskView task, CancellationToken cancellationToken)
    {
        if (task.Status is not (WorkStatus.Completed or WorkStatus.InputRequired))
        {
            return new JsonObject { ["__error__"] = ProtocolRunMapper.ToErrorJson(task) };
        }

        var before = await GetStateBeforeAsync(task, cancellationToken);
        return before.GetValuesAfter(task);
    }

    /// <summary>Returns a run together with the thread's values and messages after that run.</summary>
    public async Task<JsonObject> GetResultAsync(TaskView task, CancellationToken cancellationToken)
    {
        var before = await GetStateBeforeAsync(task, cancellationToken);
        return new JsonObject
        {
            ["run"] = ProtocolRunMapper.ToJson(task),
            ["values"] = before.GetValuesAfter(task),
            ["messages"] = ChatMessage.ToJson(before.After(task).Messages),
        };
    }

    /// <summary>Returns the runs that match a search request, newest first.</summary>
    public async Task<JsonNode?> SearchAsync(string? threadId, JsonElement body, CancellationToken cancellationToken)
    {
        threadId ??= body.FindString("thread_id");
        var (offset, limit) = ProtocolThreads.ReadPage(body);
        var status = body.FindString("status");
        var agent = body.FindString("agent_id");
        var metadata = ProtocolThreads.ReadMetadata(body);
        if (status == "running")
        {
            status = "pending";
        }

        var prefix = threadId is null ? "" : A2aTaskSubmission.GetTaskIdPrefix(threadId);
        var found = new JsonArray();
        foreach (var entry in await tasks.ListEntriesAsync(prefix, cancellationToken))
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
            var hasStatus = status is null || run["status"]!.ToString() == status;
            if (!hasStatus || !HasAgent(run) || !JsonFilter.Matches(run["metadata"], metadata))
            {
                continue;
            }

            if (offset > 0)
            {
                offset--;
            }
            else
            {
                found.Add(run);
            }
        }

        return found;

        bool HasAgent(JsonNode run) => agent is null || run["agent_id"]!.ToString() == agent;
    }

    /// <summary>Cancels an active or interrupted run. A rollback also deletes the run. Throws if the run has already ended.</summary>
    public async Task CancelAsync(TaskView task, bool isRollback, CancellationToken cancellationToken)
    {
        var canceled = await tasks.CancelAsync(task.Id.Value, cancellationToken);
        if (isRollback)
        {
            Delete(canceled);
        }
    }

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
    /// <param name="run">The run.</param>
    /// <param name="modes">The stream modes.</param>
    /// <param name="endsAtInterrupt">Whether the stream also ends when the run is interrupted.</param>
    /// <param name="cancellationToken">Ends the stream.</param>
    public async IAsyncEnumerable<(string Event, JsonNode Data)> StreamAsync(
        TaskView run,
        IReadOnlyList<string> modes,
        bool endsAtInterrupt,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        yield return ("metadata", new JsonObject { ["run_id"] = ProtocolRunMapper.ToRunId(run.Id), ["thread_id"] = A2aTaskMapper.GetContextId(run) });
        var before = await GetStateBeforeAsync(run, cancellationToken);
        var input = before.WithInput(run).ToJson();
        if (!ProtocolRunMapper.HasStopped(run) && modes.Contains("values"))
        {
            yield return ("values", input);
        }

        foreach (var evt in CreateTraceEvents(run, input, isEnd: false).Where(e => modes.Contains(e.Event)))
        {
            yield return evt;
        }

        await foreach (var (change, now, detail) in WatchAsync(run.Id, cancellationToken))
        {
            if (change == RunChange.Progressed && modes.Contains("custom"))
            {
                yield return ("custom", new JsonObject { ["progress"] = detail });
            }
            else if (change == RunChange.Stopped)
            {
                foreach (var evt in CreateFinalEvents(now, await GetStateBeforeAsync(now, cancellationToken), modes))
                {
                    yield return evt;
                }

                if (endsAtInterrupt)
                {
                    yield break;
                }
            }
        }
    }

    /// <summary>Yields a run's client-visible changes until the run ends. <c>Detail</c> is a progress message or an interrupt id.</summary>
    public async IAsyncEnumerable<(RunChange Change, TaskView Run, string Detail)> WatchAsync(
        TaskId id,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        string? lastProgress = null;
        string? lastInterrupt = null;
        await foreach (var now in watch.WatchAsync(id, cancellationToken))
        {
            var interrupt = now.Status == WorkStatus.InputRequired ? string.Join('-', RunInterrupt.GetAll(now).Select(i => i.Id)) : null;
            if (lastInterrupt is not null && interrupt != lastInterrupt)
            {
                yield return (RunChange.Resumed, now, lastInterrupt);
            }

            if (now.EndedAt is not null || (interrupt is not null && interrupt != lastInterrupt))
            {
                yield return (RunChange.Stopped, now, interrupt ?? "");
            }
            else if (interrupt is null && FindProgress(now) is { } progress && progress != lastProgress)
            {
                lastProgress = progress;
                yield return (RunChange.Progressed, now, progress);
            }

            lastInterrupt = interrupt;
        }
    }

    /// <summary>Returns the thread's state before a run, or the empty state if the run has no thread.</summary>
    public async Task<ThreadState> GetStateBeforeAsync(TaskView run, CancellationToken cancellationToken)
    {
        if (store.Find(A2aTaskMapper.GetContextId(run)!) is not { } thread)
        {
            return ThreadState.Empty;
        }

        var runs = await threads.GetRunsAsync(thread, cancellationToken);
        return runs.TakeWhile(r => r.Id != run.Id).Aggregate(await threads.GetEarlierStateAsync(thread, cancellationToken), (state, r) => state.After(r));
    }

    private static string? FindProgress(TaskView run) => run.Steps.Select(step => step.Progress).LastOrDefault(progress => progress is not null);

    // The tracing modes show a run as a graph with one node.
    private static IEnumerable<(string Event, JsonNode Data)> CreateTraceEvents(TaskView run, JsonObject values, bool isEnd)
    {
        var id = ProtocolRunMapper.ToRunId(run.Id);
        var name = ProtocolRunMapper.GetAgentId(run);
        var none = Array.Empty<string>();
        var metadata = new
        {
            run_id = id,
            thread_id = A2aTaskMapper.GetContextId(run),
            langgraph_node = name,
        };
        var interrupts = RunInterrupt.ToJson(run);
        object task = isEnd
            ? new
            {
                id,
                name,
                interrupts,
                result = RunReply.CreateUpdate(run),
            }
            : new
            {
                id,
                name,
                interrupts,
                input = values,
            };
        yield return Create("tasks", task);
        yield return Create(
            "debug",
            new
            {
                type = isEnd ? "task_result" : "task",
                step = 1,
                timestamp = ProtocolRunMapper.GetUpdatedAt(run),
                payload = task,
            }
        );
        if (!isEnd)
        {
            yield return CreateCallback("on_chain_start", new { input = values });
            yield break;
        }

        var config = new { configurable = new { metadata.thread_id, checkpoint_id = id } };
        yield return Create(
            "checkpoints",
            new
            {
                config,
                values,
                metadata,
                next = interrupts.Count > 0 ? [name] : none,
                tasks = none,
            }
        );
        yield return CreateCallback("on_chain_stream", new { chunk = new JsonObject { [name] = RunReply.CreateUpdate(run) } });
        yield return CreateCallback("on_chain_end", new { output = values });

        static (string, JsonNode) Create(string mode, object data) => (mode, JsonSerializer.SerializeToNode(data)!);
        (string, JsonNode) CreateCallback(string @event, object data) =>
            Create(
                "events",
                new
                {
                    @event,
                    name,
                    run_id = id,
                    tags = none,
                    parent_ids = none,
                    metadata,
                    data,
                }
            );
    }

    private static IEnumerable<(string Event, JsonNode Data)> CreateFinalEvents(TaskView run, ThreadState before, IReadOnlyList<string> modes)
    {
        if (run.Status is not (WorkStatus.Completed or WorkStatus.InputRequired))
        {
            yield return ("error", ProtocolRunMapper.ToErrorJson(run));
            yield break;
        }

        var replies = RunEvents.GetReplies(run);
        if (modes.Contains("messages"))
        {
            yield return ("messages/complete", ChatMessage.ToJson(replies));
        }

        if (modes.Contains("messages-tuple"))
        {
            foreach (var reply in replies)
            {
                yield return ("messages", new JsonArray(reply.ToJson(), new JsonObject { ["run_id"] = ProtocolRunMapper.ToRunId(run.Id) }));
            }
        }

        foreach (var evt in CreateTraceEvents(run, before.GetValuesAfter(run), isEnd: true).Where(e => modes.Contains(e.Event)))
        {
            yield return evt;
        }

        var isInterrupted = run.Status == WorkStatus.InputRequired;
        if (modes.Contains("updates") && !isInterrupted)
        {
            yield return ("updates", new JsonObject { [ProtocolRunMapper.GetAgentId(run)] = RunReply.CreateUpdate(run) });
        }

        if (modes.Contains("values"))
        {
            yield return ("values", before.GetValuesAfter(run));
        }

        // RemoteGraph stops reading at this update, so it is the last event.
        if (modes.Contains("updates") && isInterrupted)
        {
            yield return ("updates", new JsonObject { [RunInterrupt.Key] = RunInterrupt.ToJson(run) });
        }
    }
}

/// <summary>A change of a run that clients can observe.</summary>
internal enum RunChange
{
    /// <summary>The worker sent a progress message.</summary>
    Progressed,

    /// <summary>The run ended or was interrupted by a question.</summary>
    Stopped,

    /// <summary>The run is no longer waiting for the questions that interrupted it.</summary>
    Resumed,
}
