using System.Runtime.InteropServices;
using System.Text.Json;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Host.Endpoints.Inference.Common;

namespace Hyperspace.Host.Endpoints.Inference.Translation;

/// <summary>
/// Holds recent items of the Responses API in memory, for <c>previous_response_id</c> and <c>item_reference</c>. Each scoped token sees only its own entries.
/// A full store evicts the least recently used entry of the token that holds the most. This type is thread-safe.
/// </summary>
/// <param name="maxEntries">The maximum number of entries.</param>
/// <param name="maxBytes">The maximum size of all entries.</param>
internal sealed class ResponseStore(int maxEntries = ModelApiLimits.MaxStoredEntries, long maxBytes = ModelApiLimits.MaxStoredBytes)
{
    private readonly Dictionary<(string Owner, string Id), LinkedListNode<Entry>> _entries = [];
    private readonly Dictionary<string, Share> _shares = [];
    private readonly Lock _gate = new();
    private long _bytes;

    /// <summary>Stores a response's conversation, or a single output item.</summary>
    /// <param name="owner">The scoped token's ID, or null for the API token.</param>
    /// <param name="id">The ID of the response or item. An earlier entry with that ID is replaced.</param>
    /// <param name="items">The items. They must not belong to a document that will be disposed.</param>
    /// <param name="origin">The sources of the items' text.</param>
    public void Add(string? owner, string id, IReadOnlyList<JsonElement> items, RequestOrigin? origin = null)
    {
        var entry = new Entry(owner ?? "", id, items, items.Sum(item => (long)JsonMarshal.GetRawUtf8Value(item).Length) + (origin?.Bytes ?? 0), origin);
        lock (_gate)
        {
            if (origin is { IsErased: true })
            {
                return;
            }

            if (_entries.TryGetValue((entry.Owner, id), out var earlier))
            {
                Remove(earlier);
            }

            var share = _shares.GetValueOrDefault(entry.Owner) ?? new();
            _shares[entry.Owner] = share;
            _entries.Add((entry.Owner, id), share.ByLastUse.AddLast(entry));
            share.Bytes += entry.Bytes;
            _bytes += entry.Bytes;
            while (_entries.Count > maxEntries || _bytes > maxBytes)
            {
                Remove(_shares.Values.MaxBy(other => _bytes > maxBytes ? other.Bytes : other.ByLastUse.Count)!.ByLastUse.First!);
            }
        }
    }

    /// <summary>Returns the items that are stored under an ID, or null if there are none. Their sources are added to the reader's.</summary>
    public IReadOnlyList<JsonElement>? Find(string? owner, string id, RequestOrigin? reader = null)
    {
        lock (_gate)
        {
            if (!_entries.TryGetValue((owner ?? "", id), out var node))
            {
                return null;
            }

            var byLastUse = node.List!;
            byLastUse.Remove(node);
            byLastUse.AddLast(node);
            if (node.Value.Origin is { } origin)
            {
                reader?.Include(origin);
            }

            return node.Value.Items;
        }
    }

    /// <summary>Deletes the entries that hold a user's or a run's text, and keeps the requests in flight from storing it again.</summary>
    public void Erase(ErasureTarget target, IEnumerable<RequestOrigin> inFlight)
    {
        lock (_gate)
        {
            foreach (var origin in _entries.Values.Select(node => node.Value.Origin).Union(inFlight))
            {
                origin?.Apply(target);
            }

            _entries.Values.Where(node => node.Value.Origin is { IsErased: true }).ToList().ForEach(Remove);
        }
    }

    private void Remove(LinkedListNode<Entry> node)
    {
        var entry = node.Value;
        var share = _shares[entry.Owner];
        share.ByLastUse.Remove(node);
        share.Bytes -= entry.Bytes;
        _entries.Remove((entry.Owner, entry.Id));
        _bytes -= entry.Bytes;
        if (share.ByLastUse.Count == 0)
        {
            _shares.Remove(entry.Owner);
        }
    }

    private sealed record Entry(string Owner, string Id, IReadOnlyList<JsonElement> Items, long Bytes, RequestOrigin? Origin);

    private sealed class Share
    {
        public LinkedList<Entry> ByLastUse { get; } = [];

        public long Bytes { get; set; }
    }
}
