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
    private const int MaxCopiedCharacters = 128 * 1024;

    /// <summary>Creates a thread. Returns the existing thread instead if the id is in use and <c>if_exists</c> is <c>do_nothing</c>.</summary>
    public async Task<JsonNode?> CreateAsync(JsonElement body, CancellationToken cancellationToken)
    {
        if (body.FindMember("supersteps") is { ValueKind: not JsonValueKind.Null })
        {
            throw AgentProtocolException.Invalid("'supersteps' is not supported. Create the thread, then PATCH it with its initial 'messages'.");
        }

        var id = body.FindString("thread_id");
        var thread = id is not null && body.FindString("if_exists") == "do_nothing" ? store.Find(id) : null;
        return await ToJsonAsync(thread ?? store.Create(id, ReadMetadata(body), ThreadState.Empty), cancellationToken);
    }

    /// <summary>Returns the thread with the given id as JSON.</summary>
    public Task<JsonNode?> GetAsync(string id, CancellationToken cancellationToken) => ToJsonAsync(GetRequired(id), cancellationToken);

    /// <summary>Merges metadata, messages and values into a thread.</summary>
    public async Task<JsonNode?> PatchAsync(string id, JsonElement body, CancellationToken cancellationToken)
    {
        var (messages, values) = (
            ChatMessage.ParseList(body.FindMember("messages") ?? body.FindMember("values")?.FindMember("messages")),
            AsObject(body.FindMember("values"))
        );
        if (body.FindMember("checkpoint") is { ValueKind: not JsonValueKind.Null })
        {
            throw AgentProtocolException.Invalid(
                "'checkpoint' is not supported: a thread always continues from its latest state. Copy the thread to branch it."
            );
        }

        var state = messages is null && values is null ? null : (await GetStateAsync(GetRequired(id), cancellationToken)).Merge(messages ?? [], values);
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
        foreach (var run in FilterByThread(GetRequired(id), await tasks.ListEntriesAsync(cancellationToken)).Where(run => run.EndedAt is null))
        {
            await tasks.CancelIfRunningAsync(run.Id, cancellationToken);
        }

        store.Remove(id);
        return null;
    }

    /// <summary>Creates a copy of a thread. If the messages exceed the size limit, only the newest are copied.</summary>
    public async Task<JsonNode?> CopyAsync(string id, CancellationToken cancellationToken)
    {
        var thread = GetRequired(id);
        var (state, remaining) = (await GetStateAsync(thread, cancellationToken), MaxCopiedCharacters);
        var newest = state.Messages.Reverse().TakeWhile(m => (remaining -= m.Text.Length) >= 0).Reverse();
        return await ToJsonAsync(store.Create(null, (JsonObject)thread.Metadata.DeepClone(), state with { Messages = [.. newest] }), cancellationToken);
    }

    /// <summary>Returns the threads that match a search request, most recently updated first.</summary>
    public async Task<JsonNode?> SearchAsync(JsonElement body, CancellationToken cancellationToken)
    {
        var (offset, limit) = ReadPage(body);
        var (status, values) = (body.FindString("status"), AsObject(body.FindMember("values")));
        var ids = body.FindMember("ids") is { ValueKind: JsonValueKind.Array } filter ? filter.EnumerateArray().Select(i => i.ToString()).ToHashSet() : null;
        var entries = await tasks.ListEntriesAsync(cancellationToken);
        var found = new JsonArray();
        foreach (var thread in store.All.Where(t => ids?.Contains(t.Id) != false && MatchesFilter(t.Metadata, ReadMetadata(body))))
        {
            if (found.Count == limit)
            {
                break;
            }

            var json = status is null && values is null && offset > 0 ? null : await ToJsonAsync(thread, entries, cancellationToken);
            if (json is null || ((status is null || json["status"]!.ToString() == status) && MatchesFilter((JsonObject)json["values"]!, values)))
            {
                if (offset-- <= 0)
                {
                    found.Add(json);
                }
            }
        }

        return found;
    }

    /// <summary>Returns the thread's state after each completed run, newest first.</summary>
    public async Task<JsonNode?> GetHistoryAsync(string id, JsonElement body, CancellationToken cancellationToken)
    {
        var thread = GetRequired(id);
        var before = body.FindString("before")
            ?? body.FindMember("before")?.FindMember("configurable")?.FindString("checkpoint_id")
            ?? body.FindMember("before")?.FindString("checkpoint_id");
        var state = thread.State;
        List<(string Id, DateTimeOffset At, ThreadState State)> all = [(thread.Id, thread.WrittenAt, state)];
        foreach (var run in await GetRunsAsync(thread, await tasks.ListEntriesAsync(cancellationToken), cancellationToken))
        {
            if (run.Status == WorkStatus.Completed)
            {
                state = state.After(run);
                all.Add((ProtocolRunMapper.ToRunId(run.Id), run.EndedAt!.Value, state));
            }
        }

        all.Reverse();
        var start = before is null ? 0 : all.FindIndex(s => s.Id == before) + 1;
        return new JsonArray([
            .. all.Skip(start)
                .Take(ReadPage(body).Limit)
                .Select((s, i) => CreateCheckpoint(thread, s, all.Count - start - i - 1, start + i + 1 < all.Count ? all[start + i + 1].Id : null)),
        ]);
    }

    /// <summary>Returns the newest checkpoint in a thread's history.</summary>
    public async Task<JsonNode?> GetStateAsync(string id, CancellationToken cancellationToken) =>
        ((JsonArray)(await GetHistoryAsync(id, default, cancellationToken))!)[0]!.DeepClone();

    /// <summary>Returns a thread's current state.</summary>
    public async Task<ThreadState> GetStateAsync(StoredThread thread, CancellationToken cancellationToken) =>
        (await GetRunsAsync(thread, await tasks.ListEntriesAsync(cancellationToken), cancellationToken)).Aggregate(thread.State, (state, run) =>
            state.After(run)
        );

    /// <summary>Returns a thread's recent runs, oldest first. A run is excluded if a client overwrote the thread's state after the run ended.</summary>
    public async Task<IReadOnlyList<TaskView>> GetRunsAsync(StoredThread thread, IReadOnlyList<TaskEntry> entries, CancellationToken cancellationToken) =>
        await Task.WhenAll(
            FilterByThread(thread, entries)
                .Where(run => run.EndedAt is null || run.EndedAt > thread.WrittenAt)
                .Take(ThreadLimits.MaxRuns)
                .Reverse()
                .Select(run => tasks.GetAsync(run.Id.Value, cancellationToken))
        );

    /// <summary>Returns a thread's latest run. Returns null if there has been no run since a client last wrote the thread's state.</summary>
    public async Task<TaskView?> GetLastRunAsync(string id, CancellationToken cancellationToken) =>
        (await GetRunsAsync(GetRequired(id), await tasks.ListEntriesAsync(cancellationToken), cancellationToken)).LastOrDefault();

    /// <summary>Returns the stored thread with the given id.</summary>
    /// <exception cref="AgentProtocolException">No thread has that id.</exception>
    public StoredThread GetRequired(string id) => store.Find(id) ?? throw ThreadStore.CreateNotFoundError(id);

    /// <summary>Returns whether a JSON object contains every property of the filter with an equal value.</summary>
    public static bool MatchesFilter(JsonObject json, JsonObject? filter) => filter?.All(w => JsonNode.DeepEquals(json[w.Key], w.Value)) != false;

    /// <summary>Returns a request's metadata, or an empty object if it has none.</summary>
    public static JsonObject ReadMetadata(JsonElement body) => AsObject(body.FindMember("metadata")) ?? [];

    /// <summary>Returns a request's pagination offset and limit.</summary>
    public static (int Offset, int Limit) ReadPage(JsonElement body) =>
        (Math.Max(0, A2aTaskService.ReadInteger(body, "offset") ?? 0), Math.Clamp(A2aTaskService.ReadInteger(body, "limit") ?? 10, 1, 1000));

    private static JsonObject? AsObject(JsonElement? given) => given is { ValueKind: JsonValueKind.Object } json ? JsonObject.Create(json) : null;

    // If a deleted thread's id is reused, its old tasks have the same prefix. Exclude them by start time.
    private static IEnumerable<TaskEntry> FilterByThread(StoredThread thread, IReadOnlyList<TaskEntry> entries)
    {
        var prefix = A2aTaskSubmission.GetTaskIdPrefix(thread.Id);
        return entries.Where(t => t.Id.Value.StartsWith(prefix, StringComparison.Ordinal) && t.StartedAt >= thread.CreatedAt);
    }

    private async Task<JsonNode?> ToJsonAsync(StoredThread thread, CancellationToken cancellationToken) =>
        await ToJsonAsync(thread, await tasks.ListEntriesAsync(cancellationToken), cancellationToken);

    private async Task<JsonObject> ToJsonAsync(StoredThread thread, IReadOnlyList<TaskEntry> entries, CancellationToken cancellationToken)
    {
        var runs = await GetRunsAsync(thread, entries, cancellationToken);
        var state = runs.Aggregate(thread.State, (state, run) => state.After(run));
        var last = runs.LastOrDefault();
        var updated = last?.EndedAt > thread.UpdatedAt ? last.EndedAt.Value : thread.UpdatedAt;
        return new JsonObject
        {
            ["thread_id"] = thread.Id,
            ["created_at"] = thread.CreatedAt.UtcDateTime,
            ["updated_at"] = updated.UtcDateTime,
            ["state_updated_at"] = updated.UtcDateTime,
            ["metadata"] = thread.Metadata.DeepClone(),
            ["status"] =
                runs.Any(run => run.EndedAt is null) ? "busy"
                : last is null ? "idle"
                : ProtocolRunMapper.GetStatus(last) switch
                {
                    "success" => "idle",
                    "timeout" => "error",
                    var status => status,
                },
            ["values"] = state.ToJson(),
            ["messages"] = ChatMessage.ToJson(state.Messages),
            ["interrupts"] = new JsonObject(),
        };
    }

    private static JsonObject CreateCheckpoint(StoredThread thread, (string Id, DateTimeOffset At, ThreadState State) state, int step, string? parent) =>
        new()
        {
            ["checkpoint"] = CreateCheckpointReference(thread, state.Id),
            ["parent_checkpoint"] = parent is null ? null : CreateCheckpointReference(thread, parent),
            ["created_at"] = state.At.UtcDateTime,
            ["metadata"] = new JsonObject { ["step"] = step },
            ["values"] = state.State.ToJson(),
            ["messages"] = ChatMessage.ToJson(state.State.Messages),
            ["next"] = new JsonArray(),
            ["tasks"] = new JsonArray(),
        };

    private static JsonObject CreateCheckpointReference(StoredThread thread, string id) =>
        new()
        {
            ["thread_id"] = thread.Id,
            ["checkpoint_ns"] = "",
            ["checkpoint_id"] = id,
        };
}
