using System.Collections.Concurrent;
using Google.Protobuf;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Network.Circles.Sync;

/// <summary>Fetches the records that a member has and this peer lacks, by <see cref="SetReconciliation"/>. This type is thread-safe.</summary>
internal sealed class CirclePuller
{
    private const int MinIdsPerRequest = 64;

    private readonly ConcurrentDictionary<string, PullState> _states = new();
    private readonly CircleRecords _records;
    private readonly CircleRpc _rpc;
    private readonly SyncTimes _syncs;
    private readonly TimeProvider _time;

    public CirclePuller(CircleRecords records, CircleRpc rpc, SyncTimes syncs, TimeProvider time)
    {
        _records = records;
        _rpc = rpc;
        _syncs = syncs;
        _time = time;
        records.Committed += OnCommitted;
    }

    /// <summary>Raised when a connected member may hold records that this peer needs now, with the circle's ID and the member.</summary>
    public event Action<string, PeerId>? SyncNeeded;

    /// <summary>Fetches a member's records. Returns null on success, or the reason why the caller must try again later.</summary>
    /// <param name="circleId">The circle's ID.</param>
    /// <param name="member">The member.</param>
    /// <param name="mayPostpone">Whether to fetch only deletions and decisions from a member that is still catching up.</param>
    /// <param name="cancellationToken">A token that cancels the sync.</param>
    public async Task<string?> PullAsync(string circleId, PeerId member, bool mayPostpone, CancellationToken cancellationToken)
    {
        var state = GetState(circleId);
        using var timeout = new TimedCancellation(SyncLimits.MaxSyncDuration, _time, cancellationToken);
        using var turn = new SyncTurn(state.Turns, _time);
        try
        {
            await turn.TakeAsync(timeout.Token).ConfigureAwait(false);
            Pull pull;
            bool isComplete;

            // A former author's records are accepted only once their list has arrived, which empties the skipped IDs.
            do
            {
                pull = new Pull(circleId, member, state.GetSkipped(_time.GetUtcNow()), turn, timeout.Token);
                isComplete = await ReconcileAsync(pull, mayPostpone).ConfigureAwait(false);
            } while (pull.Skipped != state.Skipped);

            if (!isComplete)
            {
                return "The member is still catching up.";
            }

            _syncs.Mark(circleId, member.ToString());
            return null;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return $"The sync timed out after {SyncLimits.MaxSyncDuration.TotalMinutes:0} minutes.";
        }
        catch (RpcException e)
        {
            return e.Message;
        }
    }

    private static bool HasLostRecords(RecordCommit commit)
    {
        var stillServed = commit.Added.Where(row => row.IsServed).Select(row => row.Id).ToHashSet();
        return commit.Deleted.Exists(row => !row.IsServed || !stillServed.Contains(row.Id));
    }

    private static RpcException Malformed() => new(RpcStatus.InvalidArgument, "The member's response does not match the request.");

    /// <summary>Returns false if only the deletions and decisions were compared.</summary>
    private async Task<bool> ReconcileAsync(Pull pull, bool mayPostpone)
    {
        var response = await CompareAsync(pull, SetReconciliation.Initiate(GetItems(pull))).ConfigureAwait(false);

        // A member that was away still holds what the others have replaced or evicted, and all of them would download that.
        var lead = SetReconciliation.GetLead(GetItems(pull), response);
        var isPostponed = mayPostpone && GetState(pull.CircleId).IsCatchingUp(pull.Member, lead, _time.GetUtcNow());
        if (isPostponed)
        {
            response = await CompareAsync(pull, SetReconciliation.Initiate(GetItems(pull), SetItem.UrgentBound)).ConfigureAwait(false);
        }

        while (true)
        {
            await FetchAsync(pull, response).ConfigureAwait(false);
            var request = SetReconciliation.Continue(GetItems(pull), response, SyncLimits.MaxRangesBytes);
            if (request.Ranges.Count == 0)
            {
                return !isPostponed;
            }

            await pull.Turn.YieldIfDueAsync(pull.Cancellation).ConfigureAwait(false);
            response = await CompareAsync(pull, request).ConfigureAwait(false);
        }
    }

    private async Task<SetRanges> CompareAsync(Pull pull, SetRanges request)
    {
        var response = await CallAsync(pull, RpcMethods.CircleReconcile, request, SetRanges.Parser).ConfigureAwait(false);
        return SetReconciliation.IsValid(response) ? response : throw Malformed();
    }

    private async Task FetchAsync(Pull pull, SetRanges response)
    {
        // Skipped IDs are left out of the requests only. In a fingerprint, they would make equal sets look different.
        IEnumerable<ByteString> FindMissing() => SetReconciliation.FindMissing(GetItems(pull), response).Where(id => !pull.Skipped.Contains(id.Span));

        var ids = FindMissing().ToList();
        var count = MinIdsPerRequest;
        while (ids.Count > 0)
        {
            var request = new RecordIds { Ids = { ids.Take(count) } };
            var batch = await CallAsync(pull, RpcMethods.CircleGet, request, RecordBatch.Parser).ConfigureAwait(false);
            if (batch.Processed == 0 || batch.Processed > request.Ids.Count || batch.Envelopes.Count > batch.Processed)
            {
                throw Malformed();
            }

            _records.Ingest(pull.CircleId, batch.Envelopes);
            ids.RemoveRange(0, (int)batch.Processed);

            // The IDs whose records do not fit into a response must be sent again, so a request is about as long as the last response.
            var growth = batch.Processed == request.Ids.Count ? 4 : 1;
            count = Math.Clamp(growth * (int)batch.Processed, MinIdsPerRequest, SyncLimits.MaxIdsPerRequest);

            var hasYielded = await pull.Turn.YieldIfDueAsync(pull.Cancellation).ConfigureAwait(false);
            if (hasYielded)
            {
                ids = [.. ids.Intersect(FindMissing())];
            }
        }
    }

    private Task<TReply> CallAsync<TReply>(Pull pull, string method, IMessage request, MessageParser<TReply> parser)
        where TReply : IMessage<TReply> => _rpc.CallAsync(pull.CircleId, pull.Member, method, request, parser, pull.Cancellation);

    private ItemSet GetItems(Pull pull) => _records.GetItems(pull.CircleId);

    private PullState GetState(string circleId) => _states.GetOrAdd(circleId, _ => new PullState());

    private void OnCommitted(RecordCommit commit)
    {
        foreach (var row in commit.Deleted.Concat(commit.Rejected).Concat(commit.Outdated).Where(row => row.CircleId.Length > 0))
        {
            GetState(row.CircleId).Skipped.Add(Convert.FromHexString(row.Id), _time.GetUtcNow());
        }

        foreach (var row in commit.Rejected.Where(row => row.CircleId.Length > 0))
        {
            GetState(row.CircleId).HasRejected = true;
        }

        foreach (var circleId in commit.Revised.Where(id => id.Length > 0))
        {
            // A new policy can accept what was rejected, and can exclude a version that had replaced an accepted one.
            var state = GetState(circleId);
            if (state.HasRejected || HasLostRecords(commit))
            {
                state.Skipped = new SkippedIds();
                state.HasRejected = false;
                _rpc.GetConnectedMembers(circleId).ForEach(member => SyncNeeded?.Invoke(circleId, member));
            }
        }
    }

    private sealed record Pull(string CircleId, PeerId Member, SkippedIds Skipped, SyncTurn Turn, CancellationToken Cancellation);

    private sealed class PullState
    {
        // Only the sync whose turn it is uses this table.
        private readonly Dictionary<PeerId, (int Lead, DateTimeOffset ShrankAt)> _trailing = [];

        public SemaphoreSlim Turns { get; } = new(1);

        public SkippedIds Skipped { get; set; } = new();

        public bool HasRejected { get; set; }

        // If the clock was set back, a record that seemed to have expired must be able to return.
        public SkippedIds GetSkipped(DateTimeOffset now)
        {
            if (now < Skipped.LatestAddition)
            {
                Skipped = new SkippedIds();
            }

            return Skipped;
        }

        public bool IsCatchingUp(PeerId member, int lead, DateTimeOffset now)
        {
            if (!_trailing.TryGetValue(member, out var known) || lead < known.Lead)
            {
                known = (lead, now);
                _trailing[member] = known;
            }

            var isCatchingUp = lead > SyncLimits.MaxLead && (now - known.ShrankAt).Duration() < SyncLimits.CatchUpTimeout;
            if (!isCatchingUp)
            {
                _trailing.Remove(member);
            }

            return isCatchingUp;
        }
    }
}
