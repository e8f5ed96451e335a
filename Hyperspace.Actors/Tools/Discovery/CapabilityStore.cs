using System.Collections.Immutable;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Identity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>
/// The thread-safe store of other peers' public and circle capability records, shared by all components of this peer. A circle record is visible only while
/// both its author and this peer are members of the circle.
/// </summary>
/// <param name="time">The time provider.</param>
/// <param name="directory">The user's trust decisions.</param>
/// <param name="onChanged">Receives all visible capabilities of a peer, merged into one record, whenever they change.</param>
internal sealed class CapabilityStore(TimeProvider time, IPeerDirectory directory, Action<PeerCapabilities>? onChanged = null)
{
    private const int Capacity = 4096;
    private readonly Lock _gate = new();
    private CapabilityCache _cache = new(Capacity, peer => directory.IsTrusted(peer.ToString()));
    private volatile ImmutableDictionary<PeerId, ImmutableList<CircleEntry>> _circles = ImmutableDictionary<PeerId, ImmutableList<CircleEntry>>.Empty;
    private TaskCompletionSource _nextChange = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>A snapshot of the public records that have not expired.</summary>
    public CapabilityCache Current
    {
        get
        {
            lock (_gate)
            {
                return _cache = _cache.Expire(time.GetUtcNow() - CapabilityRecords.Lifetime);
            }
        }
    }

    /// <summary>The visible circle records of all peers.</summary>
    public IEnumerable<PeerCapabilities> CircleRecords => _circles.Keys.SelectMany(GetCircleRecords);

    /// <summary>A task that completes when the next record arrives.</summary>
    public Task NextChange
    {
        get
        {
            lock (_gate)
            {
                return _nextChange.Task;
            }
        }
    }

    /// <summary>Stores a verified public record.</summary>
    public void AddOrUpdate(PeerCapabilities record)
    {
        lock (_gate)
        {
            var known = _cache.Find(record.Peer)?.Record;

            // Reuse the cached peer id, which has already computed its base58 string.
            record = known is null ? record : record with { Peer = known.Peer };
            _cache = _cache.AddOrUpdate(record, time.GetUtcNow());
            if (!(known?.Sequence >= record.Sequence))
            {
                ReportChange(record);
            }

            SignalChange();
        }
    }

    /// <summary>Stores a verified circle record in place of its author's earlier record in that circle.</summary>
    public void AddCircleRecord(PeerCapabilities record, Audience circle, HybridTime signedAt)
    {
        lock (_gate)
        {
            var entry = new CircleEntry(record, circle, DateTimeOffset.FromUnixTimeMilliseconds((long)signedAt.WallMs) + CapabilityRecords.Lifetime);
            _circles = _circles.SetItem(record.Peer, _circles.GetValueOrDefault(record.Peer, []).RemoveAll(old => old.Circle == circle).Add(entry));
            ReportChange(record);
            SignalChange();
        }
    }

    /// <summary>Reports which circle capabilities are visible after a change of membership, and drops the expired circle records.</summary>
    public void OnDirectoryChanged()
    {
        lock (_gate)
        {
            foreach (var (peer, entries) in _circles)
            {
                ReportChange(entries[0].Record);
                var remaining = entries.RemoveAll(entry => entry.Expires <= time.GetUtcNow());
                _circles = remaining.IsEmpty ? _circles.Remove(peer) : _circles.SetItem(peer, remaining);
            }
        }
    }

    /// <summary>Returns the visible circle record that lists a peer's tool, or null if there is none.</summary>
    public PeerCapabilities? FindInCircles(PeerId peer, string tool) =>
        _circles.ContainsKey(peer) ? GetCircleRecords(peer).FirstOrDefault(record => record.Find(tool) is not null) : null;

    /// <summary>Removes a peer's public record that proved wrong, so that the next lookup fetches a new one.</summary>
    public void Remove(PeerId peer)
    {
        lock (_gate)
        {
            _cache = _cache.Remove(peer);
        }
    }

    /// <summary>Returns a peer's public record and marks it as recently used, or returns null if it is not cached.</summary>
    public CachedCapabilities? GetAndTouch(PeerId peer)
    {
        lock (_gate)
        {
            _cache = _cache.Touch(peer);
            return _cache.Find(peer);
        }
    }

    private IEnumerable<PeerCapabilities> GetCircleRecords(PeerId peer) =>
        _circles
            .GetValueOrDefault(peer, [])
            .Where(entry => entry.Expires > time.GetUtcNow() && directory.IsInAudience(entry.Record.Peer.ToString(), entry.Circle))
            .Select(entry => entry.Record);

    // Runs under the lock, so that the reports for one peer arrive in order.
    private void ReportChange(PeerCapabilities changed)
    {
        var records = GetCircleRecords(changed.Peer).Append(_cache.Find(changed.Peer)?.Record).OfType<PeerCapabilities>().ToList();
        onChanged?.Invoke(
            changed with
            {
                Tools = [.. records.SelectMany(record => record.Tools).DistinctBy(tool => tool.Name)],
                Described = [.. records.SelectMany(record => record.Described).DistinctBy(described => described.Path)],
            }
        );
    }

    private void SignalChange()
    {
        _nextChange.SetResult();
        _nextChange = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    private sealed record CircleEntry(PeerCapabilities Record, Audience Circle, DateTimeOffset Expires);
}
