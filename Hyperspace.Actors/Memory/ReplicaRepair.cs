using System.Collections.Concurrent;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory;

/// <summary>The remote peers that are eligible to store a group of records in one vnode.</summary>
/// <param name="PreferenceList">The regular replicas, followed by the fallback peers.</param>
/// <param name="Wanted">The number of those peers that must have a copy.</param>
internal sealed record ReplicaTargets(IReadOnlyList<PeerId> PreferenceList, int Wanted);

/// <summary>
/// Sends an author's records to the peers that should store them but lack them. An author repairs all of its own records. A replica repairs the public
/// records of an absent author. If nothing differs, each peer receives only one request. This type is thread-safe.
/// </summary>
/// <param name="services">The shared memory services.</param>
internal sealed class ReplicaRepair(MemoryServices services)
{
    private const int MaxConcurrentVnodes = 8;
    private const int MaxVerified = 16_384;

    // Fingerprints also differ if the other peer has more records. Remembering such pairs avoids listing the same IDs in every check.
    private readonly ConcurrentDictionary<(PeerId Peer, ulong Theirs, ulong Offered), bool> _verified = new();

    // A stranger chooses its ring, and the members can report the notes as missing in every check.
    private readonly ExchangeBudget _strangerBytes = new(
        ReplicationLimits.ReplicationFactor * (services.Options.MaxStrangerBytes ?? StrangerLimits.MaxNoteBytes)
    );
    private readonly Lock _gate = new();

    /// <summary>Repairs an author's records. Returns whether each of them now has the wanted number of copies.</summary>
    /// <param name="author">The author.</param>
    /// <param name="records">The records that this peer has, by vnode.</param>
    /// <param name="peers">The peers to check. A peer that is not a target, but still has records of a vnode, receives only deletions and replacements.</param>
    /// <param name="getTargets">Returns the targets of a vnode and a route.</param>
    /// <param name="cancellationToken">A token that cancels the repair.</param>
    public async Task<bool> RunAsync(
        PeerId author,
        IReadOnlyDictionary<int, IReadOnlyList<RecordInfo>> records,
        IEnumerable<PeerId> peers,
        Func<int, RecordRoute, ReplicaTargets> getTargets,
        CancellationToken cancellationToken
    )
    {
        var requests = peers
            .Distinct()
            .Where(services.Ring.IsUsable)
            .Select(async peer => (Peer: peer, Digests: await services.Replicas.GetDigestsAsync(peer, author, cancellationToken).ConfigureAwait(false)));
        var replies = await Task.WhenAll(requests).ConfigureAwait(false);
        var digests = replies.Where(reply => reply.Digests is not null).ToDictionary(reply => reply.Peer, reply => reply.Digests!);
        var failed = new ConcurrentDictionary<PeerId, bool>();
        var isComplete = true;
        var options = new ParallelOptions { MaxDegreeOfParallelism = MaxConcurrentVnodes, CancellationToken = cancellationToken };
        await Parallel.ForEachAsync(records, options, (vnode, _) => RepairVnodeAsync(vnode.Key, vnode.Value)).ConfigureAwait(false);
        return isComplete;

        async ValueTask RepairVnodeAsync(int vnode, IReadOnlyList<RecordInfo> all)
        {
            foreach (var route in all.GroupBy(record => record.Route))
            {
                var isPublished = route.Key == RecordRoute.Ring;
                var expected = RecordInfo.GetFingerprint(all.Where(record => (record.Route == RecordRoute.Ring) == isPublished));
                var targets = getTargets(vnode, route.Key);
                var copies = 0;
                foreach (var peer in targets.PreferenceList.Where(digests.ContainsKey).Union(digests.Keys))
                {
                    var theirs = GetFingerprint(digests[peer].GetValueOrDefault(vnode), isPublished);
                    var isTarget = copies < targets.Wanted && targets.PreferenceList.Contains(peer);
                    if (theirs == expected)
                    {
                        copies += isTarget ? 1 : 0;
                    }
                    else if (isTarget && !failed.ContainsKey(peer))
                    {
                        if (await SendAsync(author, peer, vnode, [.. route], theirs, cancellationToken).ConfigureAwait(false))
                        {
                            copies++;
                        }
                        else
                        {
                            // The peer is probably full, so it receives no further notes in this check.
                            failed[peer] = true;
                        }
                    }
                    else if (theirs != 0)
                    {
                        await SendAsync(author, peer, vnode, [.. route.Where(record => !record.IsNote)], theirs, cancellationToken).ConfigureAwait(false);
                    }
                }

                if (copies < targets.Wanted)
                {
                    isComplete = false;
                }
            }
        }
    }

    /// <summary>
    /// Sends this peer's new tombstones to the peers that still store its records in the affected vnodes, such as fallback peers and former replicas.
    /// </summary>
    public Task DeleteLeftoversAsync(IReadOnlyList<MemoryRecord> tombstones, IEnumerable<PeerId> peers, CancellationToken cancellationToken) =>
        Task.WhenAll(peers.Distinct().Where(services.Ring.IsUsable).Select(peer => SendTombstonesAsync(peer, tombstones, cancellationToken)));

    private async Task SendTombstonesAsync(PeerId peer, IReadOnlyList<MemoryRecord> tombstones, CancellationToken cancellationToken)
    {
        var digests = await services.Replicas.GetDigestsAsync(peer, services.LocalPeerId, cancellationToken).ConfigureAwait(false);
        var relevant = tombstones.Where(record => GetFingerprint(digests?.GetValueOrDefault(record.Scope.Vnode), record.Route == RecordRoute.Ring) != 0);
        foreach (var vnode in relevant.GroupBy(record => record.Scope.Vnode, record => record.Envelope))
        {
            await services.Replicas.PutAsync(peer, [.. vnode], cancellationToken).ConfigureAwait(false);
        }
    }

    private static ulong GetFingerprint(VnodeDigest? digest, bool isPublished) => (isPublished ? digest?.Published : digest?.Unpublished) ?? 0;

    private async Task<bool> SendAsync(PeerId author, PeerId peer, int vnode, IReadOnlyList<RecordInfo> records, ulong theirs, CancellationToken token)
    {
        var key = (peer, theirs, RecordInfo.GetFingerprint(records));
        if (records.Count == 0 || _verified.ContainsKey(key))
        {
            return true;
        }

        // Tombstones go first, because a full replica still accepts them.
        List<string> ids = [.. records.OrderBy(record => record.IsNote).Select(record => record.Id)];
        if (theirs != 0)
        {
            if (await services.Replicas.FindMissingAsync(peer, vnode, ids, token).ConfigureAwait(false) is not { } missing)
            {
                return false;
            }

            ids.RemoveAll(id => !missing.Contains(id));
        }

        if (ids.Count == 0)
        {
            if (_verified.Count >= MaxVerified)
            {
                _verified.Clear();
            }

            _verified[key] = true;
            return true;
        }

        var envelopes = author == services.LocalPeerId ? services.Find(ids).ConvertAll(record => record.Envelope) : services.Store.Find(vnode, ids);
        var bytes = envelopes.Sum(envelope => (long)envelope.Bytes.Length);
        if (!TryCharge(author, bytes))
        {
            return false;
        }

        var refusal = await services.Replicas.PutAsync(peer, envelopes, token).ConfigureAwait(false);
        return refusal is null;
    }

    private bool TryCharge(PeerId author, long bytes)
    {
        if (author == services.LocalPeerId || services.IsTrusted(author))
        {
            return true;
        }

        lock (_gate)
        {
            var now = services.Time.GetUtcNow();
            var isAllowed = _strangerBytes.Allows(isRepeat: false, now);
            _strangerBytes.Spend(isAllowed ? bytes : 0, now);
            return isAllowed;
        }
    }
}
