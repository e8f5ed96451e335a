using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Memory;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.A2a;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>
/// Implements the Agent Protocol's store (long-term memory). Each item is saved as a private note in the network's distributed memory. The item's identifier is
/// stored in the note's session id field. The note's tags identify the namespaces that contain the item.
/// </summary>
/// <param name="actors">The peer's actors.</param>
/// <param name="time">The clock.</param>
internal sealed class ProtocolItemStore(PeerActors actors, TimeProvider time)
{
    // A note can have 16 tags, and one tag marks the root namespace of all items.
    private const int MaxDepth = 15;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    /// <summary>Creates an item or replaces its value.</summary>
    public async Task<JsonNode?> PutAsync(JsonElement body, CancellationToken cancellationToken)
    {
        var (space, key) = (ParseNamespace(body.FindMember("namespace")), RequireKey(body.FindString("key")));
        if (body.FindMember("value") is not { ValueKind: JsonValueKind.Object } value || space.Count > MaxDepth)
        {
            throw AgentProtocolException.Invalid($"Invalid item: 'value' must be an object, and 'namespace' can have at most {MaxDepth} segments.");
        }

        var (session, now) = (GetSessionId(space, key), time.GetUtcNow().UtcDateTime);
        var old = (await ListAsync(session, 100, cancellationToken)).ToList();
        var item = new JsonObject
        {
            ["namespace"] = ToJson(space),
            ["key"] = key,
            ["value"] = JsonObject.Create(value),
            ["created_at"] = old.Count > 0 ? old[0].Item["created_at"]!.DeepClone() : now,
            ["updated_at"] = now,
        };
        string[] tags = [.. Enumerable.Range(0, space.Count + 1).Select(depth => GetTag(space.Take(depth)))];
        await AskAsync<MemoryStored>(new MemoryCommands.Store(session, item.ToJsonString(JsonText.Plain), Tags: tags), cancellationToken);
        foreach (var (note, _) in old)
        {
            await AskAsync<MemoriesForgotten>(new MemoryCommands.Forget(note.Id), cancellationToken);
        }

        return null;
    }

    /// <summary>Returns an item, or null if it does not exist.</summary>
    public async Task<JsonNode?> GetAsync(IReadOnlyList<string> space, string? key, CancellationToken cancellationToken) =>
        (await ListAsync(GetSessionId(space, RequireKey(key)), 1, cancellationToken)).Select(found => found.Item).FirstOrDefault();

    /// <summary>Deletes an item. Succeeds even if the item does not exist.</summary>
    public async Task<JsonNode?> DeleteAsync(JsonElement body, CancellationToken cancellationToken)
    {
        var session = GetSessionId(ParseNamespace(body.FindMember("namespace")), RequireKey(body.FindString("key")));
        await AskAsync<MemoriesForgotten>(new MemoryCommands.Forget(SessionId: session), cancellationToken);
        return null;
    }

    /// <summary>Returns the items under a namespace prefix, ordered by relevance if the request has a query, otherwise newest first.</summary>
    public async Task<JsonNode?> SearchAsync(JsonElement body, CancellationToken cancellationToken)
    {
        var (tag, (offset, limit)) = (GetTag(ParseNamespace(body.FindMember("namespace_prefix"))), ProtocolThreads.ReadPage(body));
        var filter = body.FindMember("filter") is { ValueKind: JsonValueKind.Object } wanted ? JsonObject.Create(wanted) : null;
        var found = body.FindString("query") is { Length: > 0 } query
            ? ParseItems((await AskAsync<MemoriesFound>(new MemoryCommands.Recall(query, Tags: [tag], Limit: 100), cancellationToken)).Notes)
                .Select(found =>
                {
                    found.Item["score"] = found.Note.Score;
                    return found;
                })
            : (await ListAsync(null, ThreadLimits.MaxScannedNotes, cancellationToken)).Where(found => found.Note.Tags.Contains(tag));
        var items = found.Select(f => f.Item).Where(item => ProtocolThreads.MatchesFilter((JsonObject)item["value"]!, filter));
        return new JsonObject { ["items"] = new JsonArray([.. items.Skip(offset).Take(limit)]) };
    }

    /// <summary>Lists the namespaces that contain items.</summary>
    public async Task<JsonArray> ListNamespacesAsync(JsonElement body, CancellationToken cancellationToken)
    {
        var (prefix, suffix) = (ParseNamespace(body.FindMember("prefix")), ParseNamespace(body.FindMember("suffix")));
        var depth = A2aTaskService.ReadInteger(body, "max_depth") ?? MaxDepth;
        var (offset, limit) = (A2aTaskService.ReadInteger(body, "offset") ?? 0, A2aTaskService.ReadInteger(body, "limit") ?? 100);
        var all = (await ListAsync(null, ThreadLimits.MaxScannedNotes, cancellationToken))
            .Select(found => found.Item["namespace"]!.AsArray().Select(name => name!.ToString()).ToList())
            .Where(space => space.Take(prefix.Count).SequenceEqual(prefix) && space.TakeLast(suffix.Count).SequenceEqual(suffix))
            .Select(space => ToJson([.. space.Take(depth)]))
            .DistinctBy(space => space.ToJsonString())
            .OrderBy(space => space.ToJsonString(), StringComparer.Ordinal);
        return [.. all.Skip(offset).Take(limit)];
    }

    /// <summary>Parses a namespace into its segments.</summary>
    /// <exception cref="AgentProtocolException">The namespace is not an array of strings.</exception>
    private static IReadOnlyList<string> ParseNamespace(JsonElement? given) =>
        given switch
        {
            null or { ValueKind: JsonValueKind.Null } => [],
            { ValueKind: JsonValueKind.Array } names when names.EnumerateArray().All(n => n.ValueKind == JsonValueKind.String) =>
            [
                .. names.EnumerateArray().Select(n => n.GetString()!),
            ],
            _ => throw AgentProtocolException.Invalid("A namespace must be an array of strings, for example [\"users\",\"ada\"]."),
        };

    private static string RequireKey(string? key) => key is { Length: > 0 } ? key : throw AgentProtocolException.Invalid("The item's 'key' is required.");

    private static JsonArray ToJson(IReadOnlyList<string> names) => [.. names.Select(n => JsonValue.Create(n))];

    private static string GetSessionId(IReadOnlyList<string> space, string key) => "item-" + ComputeHash([.. space, key]);

    private static string GetTag(IEnumerable<string> space) => "items-" + ComputeHash([.. space]);

    private static string ComputeHash(string[] names) => Convert.ToHexStringLower(SHA256.HashData(JsonSerializer.SerializeToUtf8Bytes(names)).AsSpan(0, 16));

    private static IEnumerable<(MemoryNote Note, JsonObject Item)> ParseItems(IEnumerable<MemoryNote> notes) =>
        notes
            .Where(note => note.SessionId.Value.StartsWith("item-", StringComparison.Ordinal) && note.Content.StartsWith('{'))
            .Select(note => (note, (JsonObject)StrictJson.ParseNode(note.Content)!));

    private async Task<IEnumerable<(MemoryNote Note, JsonObject Item)>> ListAsync(string? session, int limit, CancellationToken cancellationToken) =>
        ParseItems((await AskAsync<MemoriesFound>(new MemoryCommands.List(session, Limit: limit), cancellationToken)).Notes);

    private Task<TReply> AskAsync<TReply>(object command, CancellationToken cancellationToken) =>
        actors.AskAsync<ActorKeys.Memory, TReply>(command, Timeout, cancellationToken);
}
