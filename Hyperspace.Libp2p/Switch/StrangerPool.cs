namespace Hyperspace.Libp2p.Switch;

/// <summary>
/// The connections, inbound streams and buffered bytes that all strangers share. When the pool is full, a request closes the connection that uses the most, or
/// fails if that is its own connection. A flood therefore cannot lock out a newcomer with a small request. This type is thread-safe.
/// </summary>
internal sealed class StrangerPool(Func<PeerId, bool> isTrusted, PeerTags tags)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<PeerConnection, Share> _shares = [];
    private long _streams;
    private long _bytes;

    /// <summary>The factor that is applied to each limit.</summary>
    public int Scale { get; set; } = 1;

    /// <summary>Whether more than half of the bytes are in use.</summary>
    public bool IsHalfFull => Volatile.Read(ref _bytes) > Scale * SwitchLimits.MaxStrangerBytes / 2;

    /// <summary>The resources in use.</summary>
    public (int Connections, long Streams, long Bytes) Usage
    {
        get
        {
            lock (_gate)
            {
                return (_shares.Count, _streams, _bytes);
            }
        }
    }

    /// <summary>Returns an empty lease, or null if the remote peer is trusted. A connection's first lease adds the connection to the pool.</summary>
    public Lease? CreateLease(PeerConnection connection)
    {
        if (isTrusted(connection.RemotePeer))
        {
            return null;
        }

        lock (_gate)
        {
            if (!_shares.TryGetValue(connection, out var share))
            {
                share = new Share(connection) { IsRemoved = connection.IsEvicted };
                if (!share.IsRemoved)
                {
                    _shares.Add(connection, share);
                    TrimConnections(share);
                }
            }

            return new Lease(this, share);
        }
    }

    /// <summary>Releases everything that a connection uses.</summary>
    public void Remove(PeerConnection connection)
    {
        lock (_gate)
        {
            if (_shares.Remove(connection, out var share))
            {
                _streams -= share.Streams;
                _bytes -= share.Bytes;
                share.IsRemoved = true;
            }
        }
    }

    private void TrimConnections(Share newest)
    {
        var max = SwitchLimits.MaxStrangerConnections * Scale;
        while (_shares.Count > max && !newest.IsRemoved)
        {
            // The newest connections are spared, so that each has time for a request.
            var victim = _shares
                .Keys.OrderByDescending(c => c.StartedAt)
                .Skip(max / 4)
                .Where(c => !IsNeeded(c))
                .MinBy(c => (c.Traffic.IsInCall || c.Traffic.IsProviderInUse || tags.Get(c.RemotePeer).Value > 0, c.LastUsedAt));
            Evict(victim ?? newest.Connection);
        }
    }

    private bool TryTake(Share share, int streams, long bytes, bool isAllocated)
    {
        var limit = Scale * (streams > 0 ? SwitchLimits.MaxStrangerStreams : SwitchLimits.MaxStrangerBytes);
        while (!share.IsRemoved && (streams > 0 ? _streams + streams > limit : bytes > 0 && _bytes + bytes > limit))
        {
            // A relay must be able to announce a member's circuit, however full the pool is.
            var wanted = streams > 0 ? share.Streams + streams : share.Bytes + bytes;
            var hasPriority = isAllocated || (wanted <= limit / 32 && IsNeeded(share.Connection));

            // A connection that holds most of the pool never displaces a smaller one, even for memory that it already uses.
            var above = hasPriority && wanted <= limit / 2 ? 0 : wanted;
            if ((isTrusted(share.Connection.RemotePeer) ? share : FindLargest(share, streams > 0, above)) is { } victim)
            {
                Evict(victim.Connection);
            }
            else if (hasPriority)
            {
                break;
            }
            else
            {
                return false;
            }
        }

        if (!share.IsRemoved)
        {
            share.Streams += streams;
            share.Bytes += bytes;
            _streams += streams;
            _bytes += bytes;
        }

        return !share.Connection.IsEvicted;
    }

    private Share? FindLargest(Share except, bool byStreams, long above)
    {
        Share? largest = null;
        foreach (var share in _shares.Values)
        {
            var used = byStreams ? share.Streams : share.Bytes;
            if (used > above && share != except && !IsNeeded(share.Connection))
            {
                largest = share;
                above = used;
            }
        }

        return largest;
    }

    // A peer that became trusted after it connected is not counted as needed, so that its share is reclaimed.
    private bool IsNeeded(PeerConnection connection) =>
        (connection.HasExemptStreams || tags.Get(connection.RemotePeer).Protected) && !isTrusted(connection.RemotePeer);

    private void Evict(PeerConnection connection)
    {
        Remove(connection);
        if (!isTrusted(connection.RemotePeer))
        {
            connection.Evict();
        }
    }

    /// <summary>The resources of one stream, or of a connection's own buffers.</summary>
    internal sealed class Lease(StrangerPool pool, Share share)
    {
        private int _streams;
        private long _bytes;
        private long _held;
        private bool _isEnded;

        /// <summary>Takes resources, or returns them if the amount is negative. Returns false if the pool is full.</summary>
        /// <param name="streams">The number of inbound streams.</param>
        /// <param name="bytes">The number of bytes.</param>
        /// <param name="isAllocated">Whether the memory is already in use, so that other connections must make room for it.</param>
        public bool TryAdd(int streams, long bytes, bool isAllocated = false)
        {
            lock (pool._gate)
            {
                if (_isEnded || !pool.TryTake(share, streams, bytes, isAllocated))
                {
                    return _isEnded;
                }

                _streams += streams;
                _bytes += bytes;
                return true;
            }
        }

        /// <summary>Replaces the number of bytes that the previous call reserved. Calls must not overlap.</summary>
        public bool TryHold(long bytes, bool isAllocated = false)
        {
            if (bytes == _held || TryAdd(0, bytes - _held, isAllocated))
            {
                _held = bytes;
            }

            return _held == bytes;
        }

        /// <summary>Returns the bytes, and optionally the stream slot. Later requests are not counted.</summary>
        public void End(bool keepsSlot = false)
        {
            lock (pool._gate)
            {
                var streams = keepsSlot ? 0 : _streams;
                pool.TryTake(share, -streams, -_bytes, isAllocated: false);
                _streams -= streams;
                _bytes = 0;
                _isEnded = true;
            }
        }
    }

    /// <summary>The total of a connection's leases.</summary>
    internal sealed class Share(PeerConnection connection)
    {
        public PeerConnection Connection => connection;

        public long Streams { get; set; }

        public long Bytes { get; set; }

        public bool IsRemoved { get; set; }
    }
}
