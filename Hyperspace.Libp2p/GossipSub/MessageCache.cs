namespace Hyperspace.Libp2p.GossipSub;

/// <summary>The message cache (mcache), which holds the messages of recent heartbeats for IHAVE and IWANT. The total size in bytes is bounded.</summary>
internal sealed class MessageCache(int historyLength, int historyGossip, long maxBytes)
{
    private readonly Dictionary<MessageKey, Entry> _entries = [];
    private readonly LinkedList<List<SignedMessage>> _windows = new([new List<SignedMessage>()]);
    private long _bytes;

    /// <summary>The number of cached messages.</summary>
    public int Count => _entries.Count;

    public void Put(SignedMessage message)
    {
        if (!_entries.TryAdd(message.Key, new Entry(message)))
        {
            return;
        }

        _windows.First!.Value.Add(message);
        _bytes += message.Encoded.Length;
        while (_bytes > maxBytes && _windows.Count > 1)
        {
            DropOldest();
        }

        if (_bytes > maxBytes)
        {
            // The current heartbeat's messages alone exceed the capacity, so clear the cache.
            DropOldest();
            _windows.AddFirst(new List<SignedMessage>());
        }
    }

    /// <summary>
    /// Looks up a message for a peer's IWANT. Returns the number of times that the peer has requested it, including this request, or -1 if it is not cached.
    /// </summary>
    public int GetForPeer(MessageKey key, PeerId peer, out SignedMessage? message)
    {
        if (!_entries.TryGetValue(key, out var entry))
        {
            message = null;
            return -1;
        }

        message = entry.Message;
        entry.Sent ??= [];
        var count = entry.Sent.GetValueOrDefault(peer) + 1;
        entry.Sent[peer] = count;
        return count;
    }

    /// <summary>
    /// Adds the ids of a topic's recent messages to the list. The <paramref name="heartbeats"/> argument specifies how many heartbeats to look back. By
    /// default, only messages that are still being announced with IHAVE are included.
    /// </summary>
    public void CollectIds(string topic, List<ReadOnlyMemory<byte>> ids, int? heartbeats = null)
    {
        var remaining = heartbeats ?? historyGossip;
        for (var window = _windows.First; window is not null && remaining > 0; window = window.Next, remaining--)
        {
            foreach (var message in window.Value)
            {
                if (message.Topic == topic)
                {
                    ids.Add(message.Id);
                }
            }
        }
    }

    /// <summary>Advances the cache by one heartbeat and evicts expired messages.</summary>
    public void Shift()
    {
        while (_windows.Count >= historyLength)
        {
            DropOldest();
        }

        _windows.AddFirst(new List<SignedMessage>());
    }

    private void DropOldest()
    {
        foreach (var message in _windows.Last!.Value)
        {
            _entries.Remove(message.Key);
            _bytes -= message.Encoded.Length;
        }

        _windows.RemoveLast();
    }

    private sealed class Entry(SignedMessage message)
    {
        public SignedMessage Message { get; } = message;

        public Dictionary<PeerId, int>? Sent { get; set; }
    }
}
