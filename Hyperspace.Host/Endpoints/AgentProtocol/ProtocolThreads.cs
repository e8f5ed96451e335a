using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.A2a;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>
/// Implements the Agent Protocol's thread operations. A thread consists of the state that clients wrote to it and the runs that were started on it. Each run is
/// a task of this peer.
/// </summary>
/// <param name="store">The thread store.</param>
/// <param name="tasks">The peer's tasks.</param>
internal sealed class ProtocolThreads(ThreadStore store, A2aTaskService tasks)
{
    private const int DefaultPageSize = 10;

    /// <summary>Creates a thread. Returns the existing thread instead if the id is in use and <c>if_exists</c> is <c>do_nothing</c>.</summary>
    public async Task<JsonNode?> CreateAsync(JsonElement body, CancellationToken cancellationToken)
    {
        var id = body.FindString("thread_id");
        var thread = id is not null && body.FindString("if_exists") == "do_nothing" ? store.Find(id) : null;
        return await ToJsonAsync(thread ?? store.Create(id, ReadMetadata(body), ThreadState.Empty), cancellationToken);
    }

    /// <summary>Returns the thread with the given id as JSON.</summary>
    public Task<JsonNode?> GetAsync(string id, CancellationToken cancellationToken) => ToJsonAsync(GetRequired(id), cancellationToken);

    /// <summary>Merges metadata, messages and values into a thread.</summary>
    public async Task<JsonNode?> PatchAsync(string id, JsonElement body, CancellationToken cancellationToken)
    {
        var messages = ChatMessage.ParseList(body.FindMember("messages") ?? body.FindMember("values")?.FindMember("messages"));
        var values = AsObject(body.FindMember("values"));
        ThreadState? state = null;
        if (messages is not null || values is not null)
        {
            var current = await GetStateAsync(GetRequired(id), cancellationToken);
            state = current.Merge(messages ?? [], values);
        }

        var changed = store.Update(id, (thread, now) =>
        {
            var metadata = (JsonObject)thread.Metadata.DeepClone();
            foreach (var (name, value) in ReadMetadata(body))
            {
                metadata[name] = value?.DeepClone();
            }

            thread = thread with { Metadata = metadata };
            return state is null ? thread : thread with { WrittenAt = now, Messages = state.Messages, Values = state.Values };
        });
        return await ToJsonAsync(changed, cancellationToken);
    }

    /// <summary>Deletes a thread and cancels its active runs.</summary>
    public async Task<JsonNode?> DeleteAsync(string id, CancellationToken cancellationToken)
    {
        foreach (var run in (await ListEntriesAsync(GetRequired(id), cancellationToken)).Where(run => run.EndedAt is null))
        {
            await tasks.CancelIfRunningAsync(run.Id, cancellationToken);
        }

        store.Remove(id);
        return null;
    }

    /// <summary>Creates a copy of a thread.</summary>
    public async Task<JsonNode?> CopyAsync(string id, CancellationToken cancellationToken)
    {
        var thread = GetRequired(id);
        var state = await GetStateAsync(thread, cancellationToken);
        return await ToJsonAsync(store.Create(null, (JsonObject)thread.Metadata.DeepClone(), state), cancellationToken);
    }

    /// <summary>Returns the threads that match a search request, most recently updated first.</summary>
    public async Task<JsonNode?> SearchAsync(JsonElement body, CancellationToken cancellationToken)
    {
        var (offset, limit) = ReadPage(body);
        var status = body.FindString("status");
        var values = AsObject(body.FindMember("values"));
        var ids = body.FindMember("ids") is { ValueKind: JsonValueKind.Array } filter ? filter.EnumerateArray().Select(i => i.ToString()).ToHashSet() : null;
        var metadata = ReadMetadata(body);
        var candidates = store.Search(thread => (ids is null || ids.Contains(thread.Id)) && JsonFilter.Matches(thread.Metadata, metadata));
        if (status is null && values is null)
        {
            // Without these filters, the skipped threads need not be read.
            candidates = candidates.Skip(offset);
            offset = 0;
        }

        var found = new JsonArray();
        foreach (var thread in candidates)
        {
            if (found.Count == limit)
            {
                break;
            }

            var json = (await ToJsonAsync(thread, cancellationToken))!;
            var hasStatus = status is null || json["status"]!.ToString() == status;
            if (!hasStatus || !JsonFilter.Matches(json["values"], values))
            {
                continue;
            }

            if (offset > 0)
            {
                offset--;
            }
            else
            {
                found.Add(json);
            }
        }

        return found;
    }

    /// <summary>Returns the thread's state after each completed or interrupted run, newest first.</summary>
    public async Task<JsonNode?> GetHistoryAsync(string id, JsonElement body, CancellationToken cancellationToken)
    {
        var before = body.FindString("before")
            ?? body.FindMember("before")?.FindMember("configurable")?.FindString("checkpoint_id")
            ?? body.FindMember("before")?.FindString("checkpoint_id");
        var checkpoints = await GetCheckpointsAsync(id, before, cancellationToken);
        return new JsonArray([.. checkpoints.Skip(before is null ? 0 : 1).Take(ReadPage(body).Limit)]);
    }

    /// <summary>Returns a checkpoint in a thread's history, or the newest checkpoint if the checkpoint id is null.</summary>
    public async Task<JsonNode?> GetCheckpointAsync(string id, string? checkpointId, CancellationToken cancellationToken) =>
        (await GetCheckpointsAsync(id, checkpointId, cancellationToken)).First();

    /// <summary>Returns a thread's current state.</summary>
    public async Task<ThreadState> GetStateAsync(StoredThread thread, CancellationToken cancellationToken)
    {
        var runs = await GetRunsAsync(thread, cancellationToken);
        return runs.Aggregate(await GetEarlierStateAsync(thread, cancellationToken), (state, run) => state.After(run));
    }

    /// <summary>Returns a thread's state before its recent runs. Read those runs first, because a new run moves the oldest of them into this state.</summary>
    public async Task<ThreadState> GetEarlierStateAsync(StoredThread thread, CancellationToken cancellationToken)
    {
        var state = thread.State;
        foreach (var run in (await ListUnwrittenAsync(thread, cancellationToken)).Skip(ThreadLimits.MaxRuns).Reverse())
        {
            state = state.After(await tasks.GetAsync(run.Id.Value, cancellationToken));
        }

        return state;
    }

    /// <summary>Returns a thread's recent runs, oldest first. A run is excluded if a client overwrote the thread's state after the run ended.</summary>
    public async Task<IReadOnlyList<TaskView>> GetRunsAsync(StoredThread thread, CancellationToken cancellationToken) =>
        await Task.WhenAll(
            (await ListUnwrittenAsync(thread, cancellationToken))
                .Take(ThreadLimits.MaxRuns)
                .Reverse()
                .Select(run => tasks.GetAsync(run.Id.Value, cancellationToken))
        );

    /// <summary>Returns a thread's latest run. Returns null if there has been no run since a client last wrote the thread's state.</summary>
    public async Task<TaskView?> GetLastRunAsync(string id, CancellationToken cancellationToken)
    {
        var thread = GetRequired(id);
        var runs = await GetRunsAsync(thread, cancellationToken);
        return runs.LastOrDefault();
    }

    /// <summary>Returns the stored thread with the given id.</summary>
    /// <exception cref="AgentProtocolException">No thread has that id.</exception>
    public StoredThread GetRequired(string id) => store.Find(id) ?? throw ThreadStore.CreateNotFoundError(id);

    /// <summary>Returns a request's metadata, or an empty object if it has none.</summary>
    public static JsonObject ReadMetadata(JsonElement body) => AsObject(body.FindMember("metadata")) ?? [];

    /// <summary>Returns a request's pagination offset and limit.</summary>
    public static (int Offset, int Limit) ReadPage(JsonElement body) =>
        (A2aTaskService.ReadInteger(body, "offset") ?? 0, A2aTaskService.ReadInteger(body, "limit") ?? DefaultPageSize);

    private static JsonObject? AsObject(JsonElement? given) => given is { ValueKind: JsonValueKind.Object } json ? JsonObject.Create(json) : null;

    // If a deleted thread's id is reused, its old tasks have the same prefix. Exclude them by start time.
    private async Task<IEnumerable<TaskEntry>> ListEntriesAsync(StoredThread thread, CancellationToken cancellationToken) =>
        (await tasks.ListEntriesAsync(A2aTaskSubmission.GetTaskIdPrefix(thread.Id), cancellationToken)).Where(task => task.StartedAt >= thread.CreatedAt);

    private async Task<IEnumerable<TaskEntry>> ListUnwrittenAsync(StoredThread thread, CancellationToken cancellationToken) =>
        (await ListEntriesAsync(thread, cancellationToken)).Where(run => run.EndedAt is null || run.EndedAt > thread.WrittenAt);

    // Returns the checkpoints from the given one back to the oldest.
    private async Task<IEnumerable<JsonObject>> GetCheckpointsAsync(string id, string? newestId, CancellationToken cancellationToken)
    {
        var thread = GetRequired(id);
        var runs = await GetRunsAsync(thread, cancellationToken);
        List<Checkpoint> all = [new(thread.Id, Run: null, await GetEarlierStateAsync(thread, cancellationToken))];
        foreach (var run in runs)
        {
            if (run.Status is WorkStatus.Completed or WorkStatus.InputRequired)
            {
                all.Add(new Checkpoint(ProtocolRunMapper.ToRunId(run.Id), run, all[^1].State.After(run)));
            }
        }

        var newest = newestId is null ? all.Count - 1 : all.FindIndex(c => c.Id == newestId);
        if (newest < 0)
        {
            throw AgentProtocolException.NotFound($"Checkpoint '{newestId}' not found in thread '{id}'. Read the thread's history to list its checkpoints.");
        }

        return Enumerable.Range(0, newest + 1).Reverse().Select(step => CreateCheckpoint(thread, all[step], step, step > 0 ? all[step - 1].Id : null));
    }

    private async Task<JsonNode?> ToJsonAsync(StoredThread thread, CancellationToken cancellationToken)
    {
        var runs = await GetRunsAsync(thread, cancellationToken);
        var state = runs.Aggregate(await GetEarlierStateAsync(thread, cancellationToken), (state, run) => state.After(run));
        var last = runs.LastOrDefault();
        var updated = last?.EndedAt > thread.UpdatedAt ? last.EndedAt.Value : thread.UpdatedAt;
        return new JsonObject
        {
            ["thread_id"] = thread.Id,
            ["created_at"] = thread.CreatedAt.UtcDateTime,
            ["updated_at"] = updated.UtcDateTime,
            ["state_updated_at"] = updated.UtcDateTime,
            ["metadata"] = thread.Metadata.DeepClone(),
            ["config"] = new JsonObject(),
            ["status"] = GetStatus(runs),
            ["values"] = state.ToJson(),
            ["messages"] = ChatMessage.ToJson(state.Messages),
            ["interrupts"] = new JsonObject(
                runs.Where(run => run.Questions.Count > 0)
                    .Select(run => KeyValuePair.Create(ProtocolRunMapper.ToRunId(run.Id), (JsonNode?)RunInterrupt.ToJson(run)))
            ),
        };
    }

    private static string GetStatus(IReadOnlyList<TaskView> runs)
    {
        if (runs.Any(run => !ProtocolRunMapper.HasStopped(run)))
        {
            return "busy";
        }

        if (runs.Any(run => run.Status == WorkStatus.InputRequired))
        {
            return "interrupted";
        }

        return runs is [.., { Status: WorkStatus.Failed }] ? "error" : "idle";
    }

    private static JsonObject CreateCheckpoint(StoredThread thread, Checkpoint checkpoint, int step, string? parent)
    {
        TaskView[] waiting = checkpoint.Run is { Status: WorkStatus.InputRequired } run ? [run] : [];
        return new()
        {
            ["checkpoint"] = CreateCheckpointReference(thread, checkpoint.Id),
            ["parent_checkpoint"] = parent is null ? null : CreateCheckpointReference(thread, parent),
            ["created_at"] = (checkpoint.Run is null ? thread.WrittenAt : ProtocolRunMapper.GetUpdatedAt(checkpoint.Run)).UtcDateTime,
            ["metadata"] = new JsonObject { ["step"] = step },
            ["values"] = checkpoint.State.ToJson(),
            ["messages"] = ChatMessage.ToJson(checkpoint.State.Messages),
            ["next"] = new JsonArray([.. waiting.Select(r => JsonValue.Create(ProtocolRunMapper.GetAgentId(r)))]),
            ["tasks"] = new JsonArray([.. waiting.Select(CreatePendingTask)]),
            ["interrupts"] = waiting is [var interrupted] ? RunInterrupt.ToJson(interrupted) : new JsonArray(),
        };
    }

    // The Python client requires the null fields.
    private static JsonObject CreatePendingTask(TaskView run) =>
        new()
        {
            ["id"] = ProtocolRunMapper.ToRunId(run.Id),
            ["name"] = ProtocolRunMapper.GetAgentId(run),
            ["interrupts"] = RunInterrupt.ToJson(run),
            ["error"] = null,
            ["checkpoint"] = null,
            ["state"] = null,
        };

    private static JsonObject CreateCheckpointReference(StoredThread thread, string id) =>
        new()
        {
            ["thread_id"] = thread.Id,
            ["checkpoint_ns"] = "",
            ["checkpoint_id"] = id,
        };

    private sealed record Checkpoint(string Id, TaskView? Run, ThreadState State);
}
