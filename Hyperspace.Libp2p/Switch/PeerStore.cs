using Hyperspace.Libp2p.Identify;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Switch;

/// <summary>How a peer's address was learned. The values are ordered from least to most trusted.</summary>
internal enum AddressSource
{
    /// <summary>A third party reported the address.</summary>
    ThirdParty,

    /// <summary>The peer reported the address over a secured connection, without a signed peer record.</summary>
    Unsigned,

    /// <summary>The address is in the peer's latest signed peer record.</summary>
    Certified,

    /// <summary>A dial to the peer at this address succeeded.</summary>
    Confirmed,
}

/// <summary>
/// A bounded store of peers' addresses and protocols. When the store is full, the least recently used disconnected peer is evicted. When a peer has too many
/// addresses, those from the least trusted source are evicted first. Among equally trusted addresses, the least recently seen is evicted first. The addresses
/// of disconnected peers expire. A signed peer record replaces the addresses that the peer reported earlier. After that, unsigned addresses from the peer are
/// ignored. A signed record that is older than the stored one does not change the addresses.
/// </summary>
internal sealed class PeerStore(int maxPeers, int maxAddresses, TimeSpan addressTtl, TimeProvider time, Func<PeerId, bool> isConnected)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<PeerId, LinkedListNode<Entry>> _index = [];
    private readonly LinkedList<Entry> _byUse = new();

    public int Count
    {
        get
        {
            lock (_gate)
            {
                return _index.Count;
            }
        }
    }

    public PeerRecord? Find(PeerId peer)
    {
        lock (_gate)
        {
            return _index.TryGetValue(peer, out var node) ? ToRecord(node.Value) : null;
        }
    }

    /// <summary>
    /// Returns up to the given number of peers, most recently used first. Pass them to <see cref="AddAddresses"/> after a restart to restore the store.
    /// </summary>
    public IReadOnlyList<PeerRecord> Snapshot(int max)
    {
        lock (_gate)
        {
            return [.. _byUse.Select(ToRecord).Where(r => r.Addresses.Count > 0).Take(max)];
        }
    }

    /// <summary>Adds addresses that a third party reported for a peer. They are placed at the front of that peer's address list.</summary>
    public void AddAddresses(PeerId peer, IEnumerable<Multiaddr> addresses)
    {
        lock (_gate)
        {
            var entry = Touch(peer);
            MergeAddresses(entry, addresses, AddressSource.ThirdParty);
        }
    }

    /// <summary>Records that a dial to the peer at an address succeeded.</summary>
    public void Confirm(PeerId peer, Multiaddr address)
    {
        lock (_gate)
        {
            MergeAddresses(Touch(peer), [address], AddressSource.Confirmed);
        }
    }

    /// <summary>Updates a peer's entry from its Identify message.</summary>
    public (PeerRecord Record, bool Changed) ApplyIdentify(PeerId peer, IdentifyMessage message)
    {
        lock (_gate)
        {
            var entry = Touch(peer);
            var before = ToRecord(entry);
            entry.Protocols = message.Protocols;
            entry.AgentVersion = message.AgentVersion ?? entry.AgentVersion;
            if (message.RecordSequence is { } sequence ? sequence >= entry.Sequence : entry.Sequence == 0)
            {
                entry.Sequence = message.RecordSequence ?? 0;
                entry.SignedRecord = message.SealedRecord;
                entry.Addresses.RemoveAll(a => a.Source is AddressSource.Unsigned or AddressSource.Certified);
                MergeAddresses(entry, message.ListenAddresses, message.RecordSequence is null ? AddressSource.Unsigned : AddressSource.Certified);
            }

            var after = ToRecord(entry);
            return (after, !before.Protocols.SequenceEqual(after.Protocols) || !before.Addresses.ToHashSet().SetEquals(after.Addresses));
        }
    }

    /// <summary>Returns a peer's entry, adding it if necessary.</summary>
    public PeerRecord GetOrAdd(PeerId peer)
    {
        lock (_gate)
        {
            return ToRecord(Touch(peer));
        }
    }

    private Entry Touch(PeerId peer)
    {
        if (_index.TryGetValue(peer, out var node))
        {
            _byUse.Remove(node);
        }
        else
        {
            node = new LinkedListNode<Entry>(new Entry(peer));
            _index.Add(peer, node);
            EvictExcessPeers();
        }

        _byUse.AddFirst(node);
        Expire(node.Value);
        return node.Value;
    }

    private void MergeAddresses(Entry entry, IEnumerable<Multiaddr> addresses, AddressSource source)
    {
        var known = entry.Addresses.ToDictionary(a => a.Address);
        var expires = time.GetUtcNow() + addressTtl;
        var seen = addresses
            .Select(a => a.WithoutPeer())
            .Distinct()
            .Take(maxAddresses)
            .Select(a => new KnownAddress(a, known.Remove(a, out var old) && old.Source > source ? old.Source : source, expires));
        List<KnownAddress> next = [.. seen];
        next.AddRange(entry.Addresses.Where(a => known.ContainsKey(a.Address)));
        while (next.Count > maxAddresses)
        {
            var least = next.Min(a => a.Source);
            next.RemoveAt(next.FindLastIndex(a => a.Source == least));
        }

        entry.Addresses = next;
    }

    private PeerRecord ToRecord(Entry entry)
    {
        Expire(entry);
        return new PeerRecord(entry.Peer, [.. entry.Addresses.Select(a => a.Address)], entry.Protocols, entry.AgentVersion)
        {
            SignedRecord = entry.SignedRecord,
        };
    }

    private void Expire(Entry entry)
    {
        var now = time.GetUtcNow();
        if (entry.Addresses.Exists(a => a.ExpiresAt <= now) && !isConnected(entry.Peer))
        {
            entry.Addresses.RemoveAll(a => a.ExpiresAt <= now);
            if (!entry.Addresses.Exists(a => a.Source == AddressSource.Certified))
            {
                entry.Sequence = 0;
                entry.SignedRecord = null;
            }
        }
    }

    private void EvictExcessPeers()
    {
        for (var node = _byUse.Last; node is not null && _index.Count > maxPeers; )
        {
            var previous = node.Previous;
            if (!isConnected(node.Value.Peer))
            {
                _index.Remove(node.Value.Peer);
                _byUse.Remove(node);
            }

            node = previous;
        }
    }

    private sealed record KnownAddress(Multiaddr Address, AddressSource Source, DateTimeOffset ExpiresAt);

    private sealed class Entry(PeerId peer)
    {
        public PeerId Peer { get; } = peer;

        /// <summary>The peer's addresses, most recently seen first.</summary>
        public List<KnownAddress> Addresses { get; set; } = [];

        public IReadOnlyList<string> Protocols { get; set; } = [];

        public string? AgentVersion { get; set; }

        /// <summary>The sequence number of the latest signed peer record, or 0 if none was received.</summary>
        public ulong Sequence { get; set; }

        /// <summary>The envelope of the latest signed peer record, or null if there is none or it is too large to forward.</summary>
        public byte[]? SignedRecord { get; set; }
    }
}
