using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Switch;

/// <summary>
/// Tracks the dial backoff for each peer and address. The delay doubles with each failure, up to a maximum. Jitter scales each delay to between 50% and 100% so
/// that many peers do not retry simultaneously. At capacity, the oldest failure is evicted.
/// </summary>
internal sealed class DialBackoff(TimeSpan first, TimeSpan cap, int maxEntries, TimeProvider time, Func<double> random)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<(PeerId Peer, Multiaddr Address), LinkedListNode<Entry>> _index = [];
    private readonly LinkedList<Entry> _byAge = new();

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

    /// <summary>Returns the time until the address may be dialed again, or zero if it may be dialed now.</summary>
    public TimeSpan WaitFor(PeerId peer, Multiaddr address)
    {
        lock (_gate)
        {
            if (!_index.TryGetValue((peer, address), out var node))
            {
                return TimeSpan.Zero;
            }

            var left = node.Value.Wait - time.GetElapsedTime(node.Value.At);
            return left > TimeSpan.Zero ? left : TimeSpan.Zero;
        }
    }

    /// <summary>Records a failed dial.</summary>
    public void Failed(PeerId peer, Multiaddr address)
    {
        lock (_gate)
        {
            var failures = 1;
            if (_index.Remove((peer, address), out var node))
            {
                failures = node.Value.Failures + 1;
                _byAge.Remove(node);
            }
            else if (_index.Count >= maxEntries)
            {
                var oldest = _byAge.First!;
                _byAge.RemoveFirst();
                _index.Remove((oldest.Value.Peer, oldest.Value.Address));
            }

            _index.Add((peer, address), _byAge.AddLast(new Entry(peer, address, failures, time.GetTimestamp(), WaitAfter(failures, random()))));
        }
    }

    /// <summary>Clears the backoff for all of a peer's addresses after a successful connection.</summary>
    public void Succeeded(PeerId peer)
    {
        lock (_gate)
        {
            for (var node = _byAge.First; node is not null; )
            {
                var next = node.Next;
                if (node.Value.Peer == peer)
                {
                    _byAge.Remove(node);
                    _index.Remove((peer, node.Value.Address));
                }

                node = next;
            }
        }
    }

    /// <summary>Clears all backoffs. Used after a network change, which makes earlier failures irrelevant.</summary>
    public void Clear()
    {
        lock (_gate)
        {
            _index.Clear();
            _byAge.Clear();
        }
    }

    /// <summary>Returns the delay after a number of failures. <paramref name="draw"/> is a random value in [0, 1).</summary>
    internal TimeSpan WaitAfter(int failures, double draw)
    {
        var whole = Math.Min(cap.TotalSeconds, first.TotalSeconds * Math.Pow(2, Math.Min(failures - 1, 40)));
        return TimeSpan.FromSeconds(whole * (0.5 + draw / 2));
    }

    private sealed record Entry(PeerId Peer, Multiaddr Address, int Failures, long At, TimeSpan Wait);
}
