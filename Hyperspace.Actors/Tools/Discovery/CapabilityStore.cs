using System.Collections.Immutable;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Tools.Common;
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
    private readonly Lock _gate = new();
    private CapabilityCache _cache = new(DiscoveryLimits.MaxCachedRecords, peer => directory.IsTrusted(peer.ToString()));
    private volatile ImmutableDictionary<PeerId, ImmutableList<CircleEntry>> _circles = ImmutableDictionary<PeerId, ImmutableList<CircleEntry>>.Empty;
    private TaskCompletionSource _nextChange = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Raised when <see cref="Remove"/> has removed a peer's record.</summary>
    public event Action<PeerId>? Removed;

    /// <summary>Raised under the store's lock when a peer's visible capabilities have changed.</summary>
    public event Action? Changed;

    /// <summary>A snapshot of the public records. Records of offline peers are included, because a digest can renew them.</summary>
    public CapabilityCache Current
    {
        get
        {
            lock (_gate)
            {
                _cache = _cache.Expire(time.GetUtcNow() - DiscoveryLimits.RecordLifetime);
                return _cache;
            }
        }
    }

    /// <summary>The public records of the peers that are online.</summary>
    public IEnumerable<PeerCapabilities> LiveRecords => Current.All.Select(known => known.Record).Where(IsListed);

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
            if (known is not null)
            {
                record = record with { Peer = known.Peer };
            }

            _cache = _cache.AddOrUpdate(record, time.GetUtcNow());
            if (known is null || IsNewer(record, known))
            {
                ReportChange(record);
            }
        }
    }

    /// <summary>Stores the verified list of tools that a peer offers to a circle, replacing the previous list.</summary>
    public void AddCircleRecord(PeerCapabilities record, Audience circle) => UpdateCircle(record.Peer, circle, entry => record.Page switch
            {
                0 => entry with { Record = record },
                <= ToolLimits.MaxTools => entry with { Pages = entry.Pages.SetItem(record.Page, record) },
                _ => entry,
            });

    /// <summary>Stores a verified digest of a circle record. The digest may arrive before its record.</summary>
    public void AddCircleDigest(ProviderDigest digest, Audience circle) => UpdateCircle(digest.Peer, circle, entry => entry with { Digest = digest });

    /// <summary>Removes the circle records that have some IDs, with their digests.</summary>
    public void RemoveCircleRecords(IReadOnlySet<string> ids)
    {
        lock (_gate)
        {
            foreach (var entry in _circles.Values.SelectMany(entries => entries))
            {
                var removed = entry.Pages.Values.Prepend(entry.Record).OfType<PeerCapabilities>().Where(page => ids.Contains(page.Id)).ToList();
                if (removed is not [var record, ..])
                {
                    continue;
                }

                var kept = entry with { Pages = entry.Pages.RemoveRange(removed.Select(page => page.Page)) };
                kept = record.Page == 0 ? kept with { Record = null, Digest = null } : kept;
                var remaining = kept is { Record: null, Pages.IsEmpty: true }
                    ? _circles[record.Peer].Remove(entry)
                    : _circles[record.Peer].Replace(entry, kept);
                _circles = remaining.IsEmpty ? _circles.Remove(record.Peer) : _circles.SetItem(record.Peer, remaining);
                ReportChange(record);
            }
        }
    }

    /// <summary>Reports the circle capabilities that are visible after a membership change.</summary>
    public void OnDirectoryChanged()
    {
        lock (_gate)
        {
            var onePerMember = _circles.Values.SelectMany(entries => entries.Select(entry => entry.Record).OfType<PeerCapabilities>().Take(1)).ToList();
            foreach (var record in onePerMember)
            {
                ReportChange(record);
            }

            var trusted = _cache.All.Select(known => known.Record).Where(record => directory.IsTrusted(record.Peer.ToString())).ToList();
            foreach (var record in trusted)
            {
                ReportChange(record);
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

        Removed?.Invoke(peer);
    }

    /// <summary>Removes a peer's public record if its sequence number is lower than the given one.</summary>
    public void RemoveOlder(PeerId peer, ulong sequence)
    {
        lock (_gate)
        {
            if (_cache.Find(peer)?.Record.Sequence < sequence)
            {
                _cache = _cache.Remove(peer);
            }
        }
    }

    /// <summary>Returns a peer's public record, or null if it is not cached.</summary>
    public CachedCapabilities? Find(PeerId peer)
    {
        lock (_gate)
        {
            return _cache.Find(peer);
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

    private static bool IsNewer(PeerCapabilities record, PeerCapabilities known) =>
        record.Sequence == known.Sequence ? record.LiveUntil > known.LiveUntil : record.Sequence > known.Sequence;

    // A member's tools are shown as trusted, so publishing them must not be a way around review.
    private bool IsListed(PeerCapabilities record) => record.LiveUntil > time.GetUtcNow() && !directory.NeedsReview(record.Peer.ToString());

    private IEnumerable<PeerCapabilities> GetCircleRecords(PeerId peer) =>
        _circles
            .GetValueOrDefault(peer, [])
            .Where(entry => entry.Record?.LiveUntil > time.GetUtcNow() && directory.IsInAudience(entry.Record.Peer.ToString(), entry.Circle))
            .SelectMany(entry => entry.GetPages());

    private void UpdateCircle(PeerId peer, Audience circle, Func<CircleEntry, CircleEntry> change)
    {
        lock (_gate)
        {
            var entries = _circles.GetValueOrDefault(peer, []);
            var entry = change(entries.Find(old => old.Circle == circle) ?? new CircleEntry(circle, null, null));
            if (entry is { Record: { } record, Digest: { } digest })
            {
                entry = entry with { Record = digest.Renew(record) };
            }

            _circles = _circles.SetItem(peer, entries.RemoveAll(old => old.Circle == circle).Add(entry));
            if (entry.Record is not null)
            {
                ReportChange(entry.Record);
            }
        }
    }

    // Runs under the lock, so that the reports for one peer arrive in order.
    private void ReportChange(PeerCapabilities changed)
    {
        var live = _cache.Find(changed.Peer)?.Record is { } cached && IsListed(cached) ? cached : null;
        var records = GetCircleRecords(changed.Peer).Append(live).OfType<PeerCapabilities>().ToList();
        onChanged?.Invoke(
            changed with
            {
                Tools = [.. records.SelectMany(record => record.Tools).DistinctBy(tool => tool.Name)],
                Described = [.. records.SelectMany(record => record.Described).DistinctBy(described => described.Path)],
                LiveUntil = records.Append(changed).Max(record => record.LiveUntil),
            }
        );
        Changed?.Invoke();
        _nextChange.SetResult();
        _nextChange = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    private sealed record CircleEntry(Audience Circle, PeerCapabilities? Record, ProviderDigest? Digest)
    {
        public ImmutableSortedDictionary<uint, PeerCapabilities> Pages { get; init; } = ImmutableSortedDictionary<uint, PeerCapabilities>.Empty;

        // A further page has only tools. Its terms and lifetime are the record's, which also ends the pages that a shorter list left behind.
        public IEnumerable<PeerCapabilities> GetPages()
        {
            var record = Record!;
            yield return record;
            var count = record.Tools.Count;
            foreach (var page in Pages.Values.TakeWhile(page => page.Page <= record.FurtherPages && count < ToolLimits.MaxTools))
            {
                count += page.Tools.Count;
                yield return record with
                {
                    Id = page.Id,
                    Tools = page.Tools,
                    Described = [],
                    Models = [],
                };
            }
        }
    }
}
