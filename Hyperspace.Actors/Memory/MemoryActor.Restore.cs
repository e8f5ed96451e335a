using Akka.Actor;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Records;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Memory;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory;

/// <summary>
/// Fetches this peer's own records from its replicas. This happens on request after data loss, and automatically after startup, because a data directory
/// restored from a backup or disk snapshot lacks the later notes and deletions.
/// </summary>
internal sealed partial class MemoryActor
{
    private const int MaxCatchUps = 1024;

    // A slow stranger must not hold up the repair of replicas.
    private static readonly TimeSpan MaxCatchUpWait = TimeSpan.FromSeconds(30);

    private readonly Dictionary<PeerId, Task> _catchUps = [];
    private bool _hadRecordsAtStart;

    private void RegisterRestoreHandlers()
    {
        _hadRecordsAtStart = _notes.HasPlacedRecords;
        Receive<MemoryCommands.Restore>(OnRestore);
        Receive<Fetched>(fetched => StoreFetchedAsync(fetched).PipeTo(Sender, Self, reply => reply.ToMessage(), ToRefusal));
        Receive<PurgeDue>(_ =>
        {
            _repairs.Request(resetBackoff: true);
            _hasUnpublishedChanges = true;
            var count = _notes.Mine.Count();
            PurgeAsync(_services.Time.GetUtcNow()).PipeTo(Sender, Self, _ => count);
        });
        Receive<CompareDigests>(compare =>
        {
            var placed = _notes.GetPlacedRecords(_services.Time.GetUtcNow());
            var differing = compare.Digests.Keys.Where(vnode => Differ(placed.GetValueOrDefault(vnode, []), compare.Digests[vnode]));
            Sender.Tell(differing.Order().ToList());
        });
    }

    private void OnRestore(MemoryCommands.Restore restore)
    {
        var before = _notes.Mine.Count();
        if (restore.Key is { } exported && exported != _services.Encryption.ExportedKey)
        {
            if (NoteEncryption.ParseKey(exported) is not { } key)
            {
                Sender.Tell(new Refusal(ErrorCodes.InvalidParams, "Invalid key: expected 64 hex digits, as returned by memory.export."));
                return;
            }

            if (_notes.Mine.Any(note => note.Route == RecordRoute.Encrypted))
            {
                Sender.Tell(
                    new Refusal(
                        ErrorCodes.Conflict,
                        "This peer has private notes encrypted with a different key. Importing the new key would make those notes unreadable. "
                            + "Export and forget them first."
                    )
                );
                return;
            }

            _services.Encryption.ReplaceKey(key);
            var unreadable = _services.Find(_notes.All.Where(note => !note.IsReadable).Select(note => note.Id));
            _notes.Apply(new RecordChanges([], unreadable.ConvertAll(note => note.Envelope)));
        }

        FetchAuthoredRecordsAsync().PipeTo(_self, Sender, success: records => new Fetched(records, before));
    }

    /// <summary>Retrieves this peer's own records from its neighbors, the peers that are closest to its key, and the ring that it last published.</summary>
    private async Task<IReadOnlyList<MemoryRecord>> FetchAuthoredRecordsAsync()
    {
        var token = _stopping.Token;
        await Task.WhenAll(_services.Ring.LookUpAsync(TimeSpan.Zero, token), _services.Rings.RefreshAsync([RingRecords.GetKey(_services.LocalPeerId)], token))
            .ConfigureAwait(false);
        var peers = GetPossibleReplicas(_services.Ring.Placement)
            .Concat(_services.Ring.Closest)
            .Concat(_services.Rings.Find(_services.LocalPeerId)?.Members ?? []);
        var reads = peers
            .Distinct()
            .Where(_services.Ring.IsUsable)
            .Select(peer => _services.Replicas.GetAuthoredRecordsAsync(peer, _services.LocalPeerId, token));
        return [.. (await Task.WhenAll(reads).ConfigureAwait(false)).SelectMany(records => records).DistinctBy(record => record.Id)];
    }

    /// <summary>Fetches this peer's own records that are missing locally from the given peers. Each peer is queried once after startup.</summary>
    private Task CatchUpAsync(IEnumerable<PeerId> peers)
    {
        lock (_catchUps)
        {
            // An empty store may be a lost one, so members are always asked.
            var due = peers.Distinct().Where(peer => _services.Ring.IsUsable(peer) && (_hadRecordsAtStart || _services.IsTrusted(peer))).ToList();
            foreach (var peer in due.Where(peer => _catchUps.GetValueOrDefault(peer) is null or { IsCompleted: true, IsCompletedSuccessfully: false }))
            {
                // Many strangers come and go over the years. Asking a peer again costs only a request.
                if (_catchUps.Count >= MaxCatchUps)
                {
                    _catchUps.Clear();
                }

                _catchUps[peer] = Task.Run(() => CatchUpAsync(peer));
            }

            // A failed attempt is repeated before the next repair.
            return Task.WhenAll(due.Select(peer => _catchUps.GetValueOrDefault(peer) ?? Task.CompletedTask))
                .WaitAsync(MaxCatchUpWait, _services.Time)
                .ContinueWith(_ => { }, TaskScheduler.Default);
        }
    }

    private async Task CatchUpAsync(PeerId peer)
    {
        var token = _stopping.Token;
        var digests = await _services.Replicas.GetDigestsAsync(peer, _services.LocalPeerId, token).ConfigureAwait(false)
            ?? throw new OperationCanceledException("The peer did not return its digests.");
        var vnodes = await _self.AskAsync<List<int>>(new CompareDigests(digests), MemoryServices.Timeout, token).ConfigureAwait(false);
        if (vnodes.Count > 0)
        {
            var (records, hasFailed) = await _services.Replicas.ReadAuthoredAsync(peer, _services.LocalPeerId, vnodes, token).ConfigureAwait(false);
            if (hasFailed || await _self.AskAsync<object>(new Fetched(records, 0), MemoryServices.Timeout, token).ConfigureAwait(false) is Refusal)
            {
                throw new OperationCanceledException("The peer's records were not fetched or not stored.");
            }
        }
    }

    // A replica without records has nothing to fetch.
    private static bool Differ(IReadOnlyList<RecordInfo> own, VnodeDigest replica) =>
        (replica.Published != 0 && replica.Published != RecordInfo.GetFingerprint(own.Where(record => record.Route == RecordRoute.Ring)))
        || (replica.Unpublished != 0 && replica.Unpublished != RecordInfo.GetFingerprint(own.Where(record => record.Route != RecordRoute.Ring)));

    private async Task<Reply<MemoriesRestored>> StoreFetchedAsync(Fetched fetched)
    {
        var wanted = fetched.Records.Where(record => record is not ItemRecord note || !_notes.IsForgotten(NoteInfo.From(note, null))).ToList();
        var written = await WriteAsync(wanted, []).ConfigureAwait(false);
        if (written.Refusal is { } refusal)
        {
            return refusal;
        }

        var count = await _self.AskAsync<int>(new PurgeDue(), MemoryServices.Timeout).ConfigureAwait(false);
        return new MemoriesRestored(count - fetched.Before);
    }

    private sealed record CompareDigests(IReadOnlyDictionary<int, VnodeDigest> Digests);

    private sealed record Fetched(IReadOnlyList<MemoryRecord> Records, int Before);
}
