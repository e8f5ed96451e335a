using Akka.Actor;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>
/// The part of the actor that exchanges settlements. It sends this peer's settlements to their counterparties, and fetches and stores other
/// peers' settlements.
/// </summary>
internal sealed partial class LedgerActor
{
    private readonly SettlementOutbox _outbox = new();
    private readonly KeyedRateLimiter<string> _missingFetches = new(1, SettlementLimits.MaxFetchedPerMinute);
    private readonly Dictionary<string, ReceivedSettlement> _fromCircles = [];
    private RecordFeed? _circleSettlements;
    private IDisposable? _publicSettlements;
    private IDisposable? _connections;

    private void RegisterExchangeHandlers()
    {
        Command<LedgerCommands.GetSettlements>(query => WhenCaughtUp(ledger => FetchSettlements(ledger, query)));
        Command<SettlementsFetched>(fetched => WhenCaughtUp(ledger => LedgerQueryHandlers.Handle(ledger.Settlements, fetched.Query, _fromCircles.Values)));
        Command<RecordChanges>(OnCircleSettlementsChanged);
        Command<StoreSettlements>(OnStoreSettlements);
        Command<PeerConnected>(connected =>
        {
            _outbox.Schedule(connected.Peer.ToString());
            Deliver();
        });
        Command<DeliveryEnded>(ended =>
        {
            _outbox.End(ended.Counterparty, ended.Record, ended.ShouldRetry);
            Deliver();
        });
    }

    private void OnCircleSettlementsChanged(RecordChanges changes)
    {
        foreach (var id in changes.Removed)
        {
            _fromCircles.Remove(id);
        }

        foreach (var settlement in ReadOthers(changes.Added))
        {
            _fromCircles[settlement.Envelope.Id] = settlement;
        }

        Sender.Tell(Akka.Done.Instance);
    }

    private void StartExchange()
    {
        // Acknowledgments are not persisted. A restart repeats recent deliveries, but only to counterparties that connect anyway.
        foreach (var record in ReadOwn(_state.Recent))
        {
            _outbox.Add(record);
        }

        var self = Self;
        _connections = _services.Network.Observe(new ConnectionObserver(self));
        _circleSettlements = _services.Exchange.Records.Subscribe([EnvelopeTypes.Settlement], self.DeliverAsync);
        _publicSettlements = _services.Exchange.Subscribe([EnvelopeTypes.Settlement], (records, token) =>
            self.DeliverAsync(new StoreSettlements(records), token)
        );
    }

    // Skips the rounds that other peers would reject as too old.
    private IEnumerable<ReceivedSettlement> ReadOwn(IEnumerable<byte[]> envelopes) =>
        envelopes.Select(envelope => SettlementRecords.Read(envelope, _services.Time.GetUtcNow(), out _)).OfType<ReceivedSettlement>();

    private void Distribute(IEnumerable<byte[]> envelopes)
    {
        foreach (var record in ReadOwn(envelopes))
        {
            foreach (var counterparty in _outbox.Add(record))
            {
                _outbox.Schedule(counterparty);
            }
        }

        Deliver();
    }

    private void Deliver()
    {
        while (_outbox.Begin() is var (counterparty, record))
        {
            var excerpt = SettlementRecords.SealExcerpt(_services.Identity, record, counterparty);
            _services
                .Rpc.CallUnaryAsync(PeerId.Parse(counterparty), RpcMethods.SettlementPut, excerpt.Bytes, SettlementLimits.RequestTimeout, _stopping.Token)
                .PipeTo(
                    Self,
                    success: _ => new DeliveryEnded(counterparty, record, ShouldRetry: false),
                    failure: e => new DeliveryEnded(counterparty, record, ShouldRetry: IsRetryable(e))
                );
        }
    }

    private static bool IsRetryable(Exception e) => e is not RpcException { Status: RpcStatus.Unimplemented or RpcStatus.InvalidArgument };

    /// <summary>
    /// Fetches settlements from the index before a query is answered. If the query names no peer, fetches the settlements that recent counterparties did
    /// not deliver.
    /// </summary>
    private object? FetchSettlements(LedgerStore ledger, LedgerCommands.GetSettlements query)
    {
        List<string> authors = query.PeerId is { } peer ? [peer] : [.. GetMissingAuthors(ledger, query.Round)];
        var read = _services.Exchange.FetchAsync(SettlementRecords.Kind, authors, TimeSpan.Zero, SettlementLimits.RequestTimeout);
        Task.WhenAll(read, _circleSettlements!.WaitAsync()).PipeTo(Self, _replyTo, () => new SettlementsFetched(query));
        return null;
    }

    private IEnumerable<string> GetMissingAuthors(LedgerStore ledger, string? round) =>
        ReadOwn(_state.Recent.Reverse())
            .Where(record => round is null || round == RoundState.FormatName((long)record.Content.RoundMs))
            .SelectMany(record =>
                record.Content.Lines.Select(line => line.Counterparty).Where(peer => !ledger.Settlements.Contains(peer, (long)record.Content.RoundMs))
            )
            .Where(author => _missingFetches.TryTake(author, _services.Time.GetUtcNow()))
            .Take(SettlementLimits.MaxFetchedPerMinute);

    private void OnStoreSettlements(StoreSettlements command)
    {
        // Other peers can fill only half of the queue, so that they cannot crowd out local queries.
        if (_waiting.Count >= MaxQueuedQueries / 2)
        {
            Sender.Tell(new Refusal(ErrorCodes.RateLimited, $"The ledger is busy: {_waiting.Count} queries are already queued."));
            return;
        }

        WhenCaughtUp(ledger =>
        {
            ledger.Settlements.Store(ReadOthers(command.Records), author => _services.Directory is { } directory && directory.IsTrusted(author));

            // Acknowledge only after saving, because the sender treats acknowledged settlements as stored.
            ledger.SaveAsync().PipeTo(_replyTo, success: () => Akka.Done.Instance, failure: ToStorageRefusal);
            return null;
        });
    }

    private List<ReceivedSettlement> ReadOthers(IEnumerable<SignedEnvelope> records) =>
        [
            .. records
                .Where(record => record.Author != _services.Identity.PeerId)
                .Select(record => SettlementRecords.Read(record, _services.Time.GetUtcNow(), out _))
                .OfType<ReceivedSettlement>(),
        ];

    /// <summary>Stores settlements whose envelopes have been verified. The reply is <see cref="Akka.Done"/> or a <see cref="Refusal"/>.</summary>
    public sealed record StoreSettlements(IReadOnlyList<SignedEnvelope> Records);

    private sealed record SettlementsFetched(LedgerCommands.GetSettlements Query);

    private sealed record PeerConnected(PeerId Peer);

    private sealed record DeliveryEnded(string Counterparty, ReceivedSettlement Record, bool ShouldRetry);

    private sealed class ConnectionObserver(IActorRef ledger) : ISwitchObserver
    {
        public void PeerIdentified(PeerRecord peer) => ledger.Tell(new PeerConnected(peer.Peer), ActorRefs.NoSender);

        public void LimitedPeerIdentified(PeerRecord peer) => PeerIdentified(peer);

        public void PeerDisconnected(PeerId peer) { }
    }
}
