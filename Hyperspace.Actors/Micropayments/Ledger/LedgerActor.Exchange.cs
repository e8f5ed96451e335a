using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Indexing;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>
/// The part of the actor that exchanges settlements. It sends this peer's settlements to counterparties and ledger peers, and fetches and stores other
/// peers' settlements.
/// </summary>
internal sealed partial class LedgerActor
{
    private readonly SettlementOutbox _outbox = new();
    private readonly AuthorRateLimiter _missingFetches = new(perWindow: 1, TimeSpan.FromMinutes(1), SettlementLimits.MaxFetchedPerMinute);
    private IDisposable? _circleSettlements;
    private IDisposable? _connections;
    private int _runningFetches;

    private void RegisterExchangeHandlers()
    {
        Command<LedgerCommands.GetSettlements>(query => WhenCaughtUp(ledger => FetchSettlements(ledger, query)));
        Command<SettlementsFetched>(OnSettlementsFetched);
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

    private void StartExchange()
    {
        // Acknowledgments are not persisted. A restart repeats recent deliveries, but only to counterparties that connect anyway.
        foreach (var record in ReadOwn(_state.Recent))
        {
            _services.Index.Publish(record.Envelope);
            _outbox.Add(record);
        }

        var self = Self;
        _connections = _services.Network.Observe(new ConnectionObserver(self));
        _circleSettlements = _services.CircleRecords?.Subscribe("ledger", [EnvelopeTypes.Settlement], async (records, cancellationToken) =>
        {
            if (
                await self.AskAsync<object>(new StoreSettlements(records), ChannelLimits.AskTimeout, cancellationToken).ConfigureAwait(false) is Refusal refusal
            )
            {
                throw new IOException(refusal.Message);
            }
        });
    }

    // Skips the rounds that other peers would reject as too old.
    private IEnumerable<ReceivedSettlement> ReadOwn(IEnumerable<byte[]> envelopes) =>
        envelopes.Select(envelope => SettlementRecords.Read(envelope, _services.Time.GetUtcNow(), out _)).OfType<ReceivedSettlement>();

    private void Distribute(IEnumerable<byte[]> envelopes)
    {
        foreach (var record in ReadOwn(envelopes))
        {
            _services.Index.Publish(record.Envelope);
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
                    failure: e => new DeliveryEnded(
                        counterparty,
                        record,
                        ShouldRetry: e is not RpcException { Status: RpcStatus.Unimplemented or RpcStatus.InvalidArgument }
                    )
                );
        }
    }

    /// <summary>
    /// Fetches settlements from the index before a query is answered. If the query names no peer, fetches the settlements that recent counterparties did
    /// not deliver.
    /// </summary>
    private object? FetchSettlements(LedgerStore ledger, LedgerCommands.GetSettlements query)
    {
        var known = LedgerQueryHandlers.Handle(ledger.Settlements, query);
        if (known is Refusal || _runningFetches >= SettlementLimits.MaxConcurrentRequests)
        {
            return known;
        }

        // The settlements of circle members arrive as circle records, and reading their keys would disclose the circle.
        var keys = (query.PeerId is { } peer ? [peer] : GetMissingAuthors(ledger, query.Round))
            .Where(author => author != _services.Identity.PeerId.ToString() && _services.Directory?.GetRelation(author) != PeerRelation.Member)
            .Select(SettlementRecords.GetKey)
            .ToList();
        if (keys.Count == 0)
        {
            return known;
        }

        _runningFetches++;
        ReadAsync(keys)
            .PipeTo(
                Self,
                _replyTo,
                success: result => new SettlementsFetched(query, result.Items, Failure: null),
                failure: e => new SettlementsFetched(query, [], e.Message)
            );
        return null;
    }

    private IEnumerable<string> GetMissingAuthors(LedgerStore ledger, string? round) =>
        ReadOwn(_state.Recent.Reverse())
            .Where(record => round is null || round == RoundState.FormatName((long)record.Content.RoundMs))
            .SelectMany(record =>
                record.Content.Lines.Select(line => line.Counterparty).Where(peer => !ledger.Settlements.Contains(peer, (long)record.Content.RoundMs))
            )
            .Where(author => _missingFetches.TryAcquire(author, _services.Time.GetUtcNow()))
            .Take(SettlementLimits.MaxFetchedPerMinute);

    private async Task<IndexResult<SignedEnvelope>> ReadAsync(List<IndexKey> keys)
    {
        using var deadline = new CancellationTokenSource(SettlementLimits.RequestTimeout, _services.Time);
        return await _services.Index.GetAsync(new IndexQuery(keys, SettlementRecords.MaxBytes), deadline.Token).ConfigureAwait(false);
    }

    private void OnSettlementsFetched(SettlementsFetched fetched)
    {
        _runningFetches--;
        if (fetched.Failure is not null)
        {
            Log.Info("Failed to fetch settlements from ledger peers: {0}", fetched.Failure);
        }

        WhenCaughtUp(ledger =>
        {
            Store(ledger, fetched.Records);
            return LedgerQueryHandlers.Handle(ledger.Settlements, fetched.Query);
        });
    }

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
            Store(ledger, command.Records);

            // Acknowledge only after saving, because the sender treats acknowledged settlements as stored.
            ledger.SaveAsync().PipeTo(_replyTo, success: () => Akka.Done.Instance, failure: ToStorageRefusal);
            return null;
        });
    }

    private void Store(LedgerStore ledger, IEnumerable<SignedEnvelope> records) =>
        ledger.Settlements.Store(
            records
                .Where(record => record.Author != _services.Identity.PeerId)
                .Select(record => SettlementRecords.Read(record, _services.Time.GetUtcNow(), out _))
                .OfType<ReceivedSettlement>(),
            author => _services.Directory?.IsTrusted(author) == true
        );

    /// <summary>Stores settlements whose envelopes have been verified. The reply is <see cref="Akka.Done"/> or a <see cref="Refusal"/>.</summary>
    public sealed record StoreSettlements(IReadOnlyList<SignedEnvelope> Records);

    private sealed record SettlementsFetched(LedgerCommands.GetSettlements Query, IReadOnlyList<SignedEnvelope> Records, string? Failure);

    private sealed record PeerConnected(PeerId Peer);

    private sealed record DeliveryEnded(string Counterparty, ReceivedSettlement Record, bool ShouldRetry);

    private sealed class ConnectionObserver(IActorRef ledger) : ISwitchObserver
    {
        public void PeerIdentified(PeerRecord peer) => ledger.Tell(new PeerConnected(peer.Peer), ActorRefs.NoSender);

        public void LimitedPeerIdentified(PeerRecord peer) => PeerIdentified(peer);

        public void PeerDisconnected(PeerId peer) { }
    }
}
