using System.Runtime.InteropServices;
using System.Text.Json;

namespace Hyperspace.Host.Endpoints.Inference;

/// <summary>
/// Holds recent items of the Responses API in memory, for <c>previous_response_id</c> and <c>item_reference</c>. Each scoped token sees only its own entries.
/// The least recently used entries are evicted first. This type is thread-safe.
/// </summary>
/// <param name="maxEntries">The maximum number of entries.</param>
/// <param name="maxBytes">The maximum size of all entries' JSON.</param>
internal sealed class ResponseStore(int maxEntries = ModelApiLimits.MaxStoredEntries, long maxBytes = ModelApiLimits.MaxStoredBytes)
{
    private readonly Dictionary<(string? Owner, string Id), LinkedListNode<Entry>> _entries = [];
    private readonly LinkedList<Entry> _byLastUse = [];
    private readonly Lock _gate = new();
    private long _bytes;

    /// <summary>Stores a response's conversation, or a single output item.</summary>
    /// <param name="owner">The scoped token's ID, or null for the API token.</param>
    /// <param name="id">The new, unique ID of the response or item.</param>
    /// <param name="items">The items. They must not belong to a document that will be disposed.</param>
    public void Add(string? owner, string id, IReadOnlyList<JsonElement> items)
    {
        var entry = new Entry((owner, id), items, items.Sum(item => (long)JsonMarshal.GetRawUtf8Value(item).Length));
        lock (_gate)
        {
            _entries.Add(entry.Key, _byLastUse.AddLast(entry));
            _bytes += entry.Bytes;
            while (_entries.Count > maxEntries || _bytes > maxBytes)
            {
                var oldest = _byLastUse.First!.Value;
                _byLastUse.RemoveFirst();
                _entries.Remove(oldest.Key);
                _bytes -= oldest.Bytes;
            }
        }
    }

    /// <summary>Returns the items that are stored under an ID, or null if there are none.</summary>
    public IReadOnlyList<JsonElement>? Find(string? owner, string id)
    {
        lock (_gate)
        {
            if (!_entries.TryGetValue((owner, id), out var node))
            {
                return null;
            }

            _byLastUse.Remove(node);
            _byLastUse.AddLast(node);
            return node.Value.Items;
        }
    }

    private sealed record Entry((string? Owner, string Id) Key, IReadOnlyList<JsonElement> Items, long Bytes);
}
