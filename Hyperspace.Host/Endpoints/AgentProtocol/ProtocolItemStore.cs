using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Memory;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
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
    private const int MaxQueryResults = 100;
    private const int DefaultNamespaceLimit = 100;
    private const int HashBytes = 16;
    private const string SessionPrefix = "item-";
    private const string Wildcard = "*";
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);
    private readonly StripedLock _itemLocks = new();

    /// <summary>Creates an item or replaces its value and its time to live.</summary>
    public async Task<JsonNode?> PutAsync(JsonElement body, CancellationToken cancellationToken)
    {
        var space = ParseNamespace(body.FindMember("namespace"));
        var key = RequireKey(body.FindString("key"));
        if (body.FindMember("value") is not { ValueKind: JsonValueKind.Object } value || space.Count > MaxDepth)
        {
            throw AgentProtocolException.Invalid($"Invalid item: 'value' must be an object, and 'namespace' can have at most {MaxDepth} segments.");
        }

        if (space is [var only] && (only.Length == 0 || only.Contains('.', StringComparison.Ordinal)))
        {
            // A GET request could not name this namespace.
            throw AgentProtocolException.Invalid($"Invalid namespace '{only}': a single segment cannot be empty or contain a period.");
        }

        var ttl = body.FindMember("ttl") is { ValueKind: JsonValueKind.Number } minutes ? TimeSpan.FromMinutes(minutes.GetDouble()) : (TimeSpan?)null;
        return await _itemLocks.RunAsync(GetSessionId(space, key), () => ReplaceAsync(space, key, value, ttl), cancellationToken);
    }

    /// <summary>Returns an item, or null if it does not exist.</summary>
    public async Task<JsonNode?> GetAsync(IReadOnlyList<string> space, string? key, CancellationToken cancellationToken)
    {
        var newest = new MemoryCommands.List(GetSessionId(space, RequireKey(key)), Limit: 1);
        return ParseItems(await ListAsync(newest, cancellationToken)).FirstOrDefault();
    }

    /// <summary>Deletes an item. Succeeds even if the item does not exist.</summary>
    public async Task<JsonNode?> DeleteAsync(JsonElement body, CancellationToken cancellationToken)
    {
        var session = GetSessionId(ParseNamespace(body.FindMember("namespace")), RequireKey(body.FindString("key")));
        var forget = new MemoryCommands.Forget(SessionId: session);
        await _itemLocks.RunAsync(session, () => AskAsync<MemoriesForgotten>(forget, CancellationToken.None), cancellationToken);
        return null;
    }

    /// <summary>Returns the items under a namespace prefix, ordered by relevance if the request has a query, otherwise newest first.</summary>
    public async Task<JsonNode?> SearchAsync(JsonElement body, CancellationToken cancellationToken)
    {
        var tag = GetTag(ParseNamespace(body.FindMember("namespace_prefix")));
        var (offset, limit) = ProtocolThreads.ReadPage(body);
        var filter = body.FindMember("filter") is { ValueKind: JsonValueKind.Object } wanted ? JsonObject.Create(wanted) : null;
        var query = body.FindString("query") ?? "";
        var isScored = query.Length > 0;
        var notes = isScored ? await RecallAsync(query, tag, cancellationToken) : await ScanAsync(tag, cancellationToken);
        var matching = ParseItems(notes, isScored).Where(item => JsonFilter.Matches(item["value"], filter));
        var page = matching.Skip(offset).Take(limit).ToList();
        var maxNotes = isScored ? MaxQueryResults : ThreadLimits.MaxScannedNotes;
        if (page.Count < limit && notes.Count >= maxNotes)
        {
            throw CreateScanError(maxNotes);
        }

        return new JsonObject { ["items"] = new JsonArray([.. page]) };
    }

    /// <summary>Lists the namespaces that contain items. In a prefix or suffix, "*" matches any segment.</summary>
    public async Task<JsonArray> ListNamespacesAsync(JsonElement body, CancellationToken cancellationToken)
    {
        var prefix = ParseNamespace(body.FindMember("prefix"));
        var suffix = ParseNamespace(body.FindMember("suffix"));
        var depth = A2aTaskService.ReadInteger(body, "max_depth") ?? MaxDepth;
        var offset = A2aTaskService.ReadInteger(body, "offset") ?? 0;
        var limit = A2aTaskService.ReadInteger(body, "limit") ?? DefaultNamespaceLimit;
        var notes = await ScanAsync(GetTag(prefix.TakeWhile(name => name != Wildcard)), cancellationToken);
        if (notes.Count >= ThreadLimits.MaxScannedNotes)
        {
            throw CreateScanError(notes.Count);
        }

        var all = ParseItems(notes)
            .Select(item => item["namespace"]!.AsArray().Select(name => name!.ToString()).ToList())
            .Where(space => Matches(space.Take(prefix.Count), prefix) && Matches(space.TakeLast(suffix.Count), suffix))
            .Select(space => ToJson([.. space.Take(depth)]))
            .DistinctBy(space => space.ToJsonString())
            .OrderBy(space => space.ToJsonString(), StringComparer.Ordinal);
        return [.. all.Skip(offset).Take(limit)];

        static bool Matches(IEnumerable<string> names, IReadOnlyList<string> pattern) =>
            names.Select((name, i) => pattern[i] == Wildcard ? Wildcard : name).SequenceEqual(pattern);
    }

    private static IReadOnlyList<string> ParseNamespace(JsonElement? given) => [.. given.EnumerateItems().Select(name => name.GetString()!)];

    private static string RequireKey(string? key)
    {
        if (key is not { Length: > 0 })
        {
            throw AgentProtocolException.Invalid("The item's 'key' is required.");
        }

        return key;
    }

    private static JsonArray ToJson(IReadOnlyList<string> names) => [.. names.Select(n => JsonValue.Create(n))];

    private string GetSessionId(IReadOnlyList<string> space, string key) => SessionPrefix + ComputeHash([.. space, key]);

    private string GetTag(IEnumerable<string> space) => "items-" + ComputeHash([.. space]);

    // The owner reads every tenant's notes, so a tenant's item must not take the name of the owner's.
    private string ComputeHash(string[] names) =>
        actors.Scope.TenantKey + Convert.ToHexStringLower(SHA256.HashData(JsonSerializer.SerializeToUtf8Bytes(names)).AsSpan(0, HashBytes));

    private static AgentProtocolException CreateScanError(int maxNotes) =>
        AgentProtocolException.Invalid($"The result would be incomplete: a search reads at most {maxNotes} items. Use a longer prefix or a narrower query.");

    // An item has two notes while it is being replaced, or if a crash interrupted the replacement. The newest note is the item.
    private static IEnumerable<JsonObject> ParseItems(IEnumerable<MemoryNote> notes, bool isScored = false) =>
        notes
            .Where(note => note.SessionId.Value.StartsWith(SessionPrefix, StringComparison.Ordinal) && note.Content.StartsWith('{'))
            .GroupBy(note => note.SessionId)
            .Select(versions => isScored ? versions.MaxBy(note => note.At)! : versions.First())
            .Select(note => ParseItem(note, isScored));

    private static JsonObject ParseItem(MemoryNote note, bool isScored)
    {
        var item = (JsonObject)StrictJson.ParseNode(note.Content)!;
        if (isScored)
        {
            item["score"] = note.Score;
        }

        return item;
    }

    // Continues if the client disconnects, because the old note must not outlive the new one.
    private async Task<JsonNode?> ReplaceAsync(IReadOnlyList<string> space, string key, JsonElement value, TimeSpan? ttl)
    {
        var session = GetSessionId(space, key);
        var now = time.GetUtcNow();
        var old = await ListAsync(new(session), CancellationToken.None);
        var item = new JsonObject
        {
            ["namespace"] = ToJson(space),
            ["key"] = key,
            ["value"] = JsonObject.Create(value),
            ["created_at"] = ParseItems(old).FirstOrDefault()?["created_at"]!.DeepClone() ?? now.UtcDateTime,
            ["updated_at"] = now.UtcDateTime,
        };
        string[] tags = [.. Enumerable.Range(0, space.Count + 1).Select(depth => GetTag(space.Take(depth)))];
        var note = new MemoryCommands.Store(session, item.ToJsonString(JsonText.Plain), Tags: tags, ExpiresAt: time.GetUtcNow() + ttl);
        MemoryStored? stored = null;
        try
        {
            stored = await AskAsync<MemoryStored>(note, CancellationToken.None);
        }
        catch (JsonRpcException e) when (e.StableCode == ErrorCodes.InvalidParams && note.ExpiresAt <= time.GetUtcNow())
        {
            // The item expired before it was written. It still replaces the old value.
        }

        foreach (var replaced in old.Where(earlier => earlier.Id != stored?.Id))
        {
            try
            {
                await AskAsync<MemoriesForgotten>(new MemoryCommands.Forget(replaced.Id), CancellationToken.None);
            }
            catch (JsonRpcException e) when (e.StableCode == ErrorCodes.NotFound)
            {
                // The old note has just expired.
            }
        }

        return null;
    }

    private async Task<IReadOnlyList<MemoryNote>> RecallAsync(string query, string tag, CancellationToken cancellationToken)
    {
        var found = await AskAsync<MemoriesFound>(new MemoryCommands.Recall(query, Tags: [tag], Limit: MaxQueryResults), cancellationToken);
        return found.Notes;
    }

    private Task<IReadOnlyList<MemoryNote>> ScanAsync(string tag, CancellationToken cancellationToken) =>
        ListAsync(new(Limit: ThreadLimits.MaxScannedNotes, Tags: [tag]), cancellationToken);

    private async Task<IReadOnlyList<MemoryNote>> ListAsync(MemoryCommands.List list, CancellationToken cancellationToken) =>
        (await AskAsync<MemoriesFound>(list, cancellationToken)).Notes;

    private Task<TReply> AskAsync<TReply>(object command, CancellationToken cancellationToken) =>
        actors.AskAsync<ActorKeys.Memory, TReply>(command, Timeout, cancellationToken);
}
