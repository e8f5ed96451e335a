using Google.Protobuf;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Network.Circles.Sync;

/// <summary>
/// Sends this peer's new records to the connected members. Each member has one <see cref="PushQueue"/> and one pending <c>circle.put</c>, which carries the
/// records that have collected. Records do not use GossipSub, because a subscription would reveal which peers share a circle. This type is thread-safe.
/// </summary>
internal sealed partial class CirclePusher
{
    private readonly Lock _gate = new();

    // A member has an entry only while its records are being sent.
    private readonly Dictionary<(string CircleId, PeerId Member), Sender> _senders = [];
    private readonly RecordStore _store;
    private readonly CircleRpc _rpc;
    private readonly SyncTimes _syncs;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;

    public CirclePusher(RecordStore store, CircleRpc rpc, IPeerDirectory directory, SyncTimes syncs, TimeProvider time, ILogger<CirclePusher> logger)
    {
        _store = store;
        _rpc = rpc;
        _syncs = syncs;
        _time = time;
        _logger = logger;

        // A call can wait for its connection, and must not deliver what was erased, or reach who was removed, in the meantime.
        store.Committed += AbortCallsWithDeletedRecords;
        directory.Changed += () => AbortCalls(sender => !rpc.IsMember(sender.CircleId, sender.Member));
    }

    /// <summary>Raised when a member has missed records and must fetch them, with the circle's ID and the member.</summary>
    public event Action<string, PeerId>? SyncNeeded;

    /// <summary>Queues stored records for the connected members. Returns each member's confirmation, as <see cref="PushQueue.Add"/> defines it.</summary>
    public IReadOnlyList<Task<bool>> Send(string circleId, IReadOnlyList<SignedEnvelope> records)
    {
        var members = _rpc.GetConnectedMembers(circleId);
        lock (_gate)
        {
            return members.ConvertAll(member => GetOrStartSender(circleId, member).Queue.Add(records));
        }
    }

    private Sender GetOrStartSender(string circleId, PeerId member)
    {
        if (_senders.TryGetValue((circleId, member), out var running))
        {
            return running;
        }

        var sender = new Sender(circleId, member);
        _senders.Add((circleId, member), sender);
        using (ExecutionContext.SuppressFlow())
        {
            Task.Run(() => DrainAsync(sender)).LogFailure(_logger, "send records to a member");
        }

        return sender;
    }

    private async Task DrainAsync(Sender sender)
    {
        try
        {
            while (TakeBatchOrStop(sender))
            {
                await SendBatchAsync(sender).ConfigureAwait(false);
                RequestSyncAfterMiss(sender);
            }
        }
        catch (Exception e)
        {
            lock (_gate)
            {
                sender.Queue.Fail();
                _senders.Remove((sender.CircleId, sender.Member));
            }

            var isExpected = e is RpcException || RecordStore.IsFailure(e);
            LogPushFailed(_logger, isExpected ? LogLevel.Debug : LogLevel.Error, sender.Member, e.Message);
        }

        RequestSyncAfterMiss(sender);
    }

    private void RequestSyncAfterMiss(Sender sender)
    {
        bool hasMissed;
        lock (_gate)
        {
            hasMissed = sender.Queue.TakeMiss();
        }

        if (hasMissed)
        {
            SyncNeeded?.Invoke(sender.CircleId, sender.Member);
        }
    }

    private bool TakeBatchOrStop(Sender sender)
    {
        var maxBytes = _rpc.GetMaxBytes(sender.Member);
        lock (_gate)
        {
            var hasBatch = sender.Queue.TakeBatch(maxBytes);

            // The source exists before the records are read, so that no deletion passes unnoticed. Without a timer, it needs no disposal.
            sender.Abort = new CancellationTokenSource();
            if (!hasBatch)
            {
                _senders.Remove((sender.CircleId, sender.Member));
            }

            return hasBatch;
        }
    }

    private async Task SendBatchAsync(Sender sender)
    {
        var putting = PutAsync(sender);
        await ((Task)putting).WaitAsync(SyncLimits.ConfirmationTimeout, _time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!putting.IsCompleted)
        {
            lock (_gate)
            {
                sender.Queue.MarkLate();
            }
        }

        var (stored, hasMissed) = await putting.ConfigureAwait(false);
        lock (_gate)
        {
            sender.Queue.Complete(stored, hasMissed);
        }

        if (stored.Count > 0 && !hasMissed)
        {
            _syncs.Mark(sender.CircleId, sender.Member.ToString());
        }
    }

    private async Task<(HashSet<string> Stored, bool HasMissed)> PutAsync(Sender sender)
    {
        var abort = sender.Abort!.Token;
        var records = sender
            .Queue.InFlight.Select(queued => _store.FindServed(sender.CircleId, Convert.FromHexString(queued.Id)))
            .OfType<SignedEnvelope>()
            .ToList();
        if (records.Count == 0)
        {
            return ([], HasMissed: false);
        }

        var batch = new RecordBatch { Envelopes = { records.Select(record => UnsafeByteOperations.UnsafeWrap(record.Bytes)) } };
        try
        {
            var result = await _rpc.CallAsync(sender.CircleId, sender.Member, RpcMethods.CirclePut, batch, RecordBatchResult.Parser, abort)
                .ConfigureAwait(false);
            var rejected = result.Rejected.ToHashSet();
            return ([.. records.Where((_, index) => !rejected.Contains((uint)index)).Select(record => record.Id)], HasMissed: rejected.Count > 0);
        }
        catch (Exception e) when (abort.IsCancellationRequested && e is OperationCanceledException or RpcException)
        {
            // A sync delivers the rest of the batch. Sending it again would cost a whole batch for each deletion.
            return ([], HasMissed: true);
        }
    }

    private void AbortCallsWithDeletedRecords(RecordCommit commit)
    {
        // Counts hold no text, and a busy peer replaces them faster than a call completes.
        var deleted = commit.Deleted.Where(row => row.IsServed && row.Type != EnvelopeTypes.Outcomes).Select(row => row.Id).ToHashSet();
        if (deleted.Count > 0)
        {
            AbortCalls(sender => sender.Queue.InFlight.Any(record => deleted.Contains(record.Id)));
        }
    }

    private void AbortCalls(Func<Sender, bool> isOutdated)
    {
        lock (_gate)
        {
            foreach (var sender in _senders.Values.Where(isOutdated))
            {
                sender.Abort?.CancelAsync().LogFailure(_logger, "cancel a call to a member");
            }
        }
    }

    [LoggerMessage(EventId = 3102, Message = "Failed to send circle records to {Member}: {Error}")]
    private static partial void LogPushFailed(ILogger logger, LogLevel level, PeerId member, string error);

    private sealed class Sender(string circleId, PeerId member)
    {
        public string CircleId => circleId;

        public PeerId Member => member;

        public PushQueue Queue { get; } = new();

        public CancellationTokenSource? Abort { get; set; }
    }
}
