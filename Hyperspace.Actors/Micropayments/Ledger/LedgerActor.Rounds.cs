using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Transport;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>
/// The part of the actor that closes, persists and publishes settlement rounds. A settlement round totals the channel payments with each counterparty over one
/// period. This part also stores the rounds that other peers publish.
/// </summary>
internal sealed partial class LedgerActor
{
    /// <summary>
    /// Closes the oldest settlement round whose period has ended. A caller can also request that the current round be closed early. Rounds are closed one at a
    /// time: each must be written to the ledger file before the next is closed.
    /// </summary>
    private object? CloseNextRound(LedgerStore ledger, LedgerCommands.CloseRound? request)
    {
        if (_closing)
        {
            // Requeue the request until the round that is closing has been persisted.
            Self.Tell(request is null ? Tick.Instance : request, _replyTo);
            return null;
        }

        var (period, now) = (_services.Options.SettlementPeriod, _services.Time.GetUtcNow());
        var start = ledger.Queries.GetFirstPaymentTimeAfter(_state.Through) is { } first ? _state.GetRoundStart(first, period) : long.MaxValue;
        var isOver = start != long.MaxValue && RoundState.IsDue(start, now, period, early: false);
        if (!isOver && (request is null || start == long.MaxValue || !RoundState.IsDue(start, now, period, early: true)))
        {
            Publish();
            return request is null
                ? null
                : new Refusal(
                    ErrorCodes.Conflict,
                    start == long.MaxValue
                        ? "There is no settlement round to close: no channel payments have been made since the last round."
                        : $"The current settlement round is already closed. Payments made since then belong to round "
                            + $"{RoundState.FormatName(start)}, which has not started yet and therefore cannot be closed."
                );
        }

        var through = isOver ? ledger.Queries.GetLastOrderingBefore(_state.Through, start + (long)period.TotalMilliseconds) : ledger.Position.Ordering;
        var closed = new LedgerEvents.RoundClosed(start, through, ledger.Queries.ComputeRound(_state.Through, through, ledger.Queries.GetNetPosition));
        var (replyTo, self) = (_replyTo, Self);
        _closing = true;
        PersistEvent(closed, replyTo, () =>
        {
            _closing = false;
            FaultPoints.Hit("ledger.round-closed");
            if (isOver)
            {
                self.Tell(request is null ? Tick.Instance : request, replyTo);
            }
            else
            {
                replyTo.Tell(SettlementTable.ToView(_services.Identity.PeerId.ToString(), closed, published: false));
            }

            Publish();
        });
        return null;
    }

    private void Publish()
    {
        if (_publishing || _state.Unpublished is not [var round, ..])
        {
            return;
        }

        _publishing = true;
        var parts = SettlementRecords.Seal(_services.Identity, round, _services.Clock, _services.Directory);
        foreach (var part in parts.Where(part => !part.Audience.IsPublic))
        {
            _ = _services.CircleRecords?.PublishAsync(part);
        }

        var messages = parts
            .Where(part => part.Audience.IsPublic)
            .SelectMany(part =>
                new[] { Topics.SettlementsFor(RoundState.FormatName(round.StartMs)), Topics.Settlements }.Select(topic => new GossipCommands.Publish(
                    topic,
                    part.Bytes.ToArray()
                ))
            );
        PublishAsync(messages)
            .PipeTo(Self, success: failure => new PublishEnded(round.StartMs, failure), failure: e => new PublishEnded(round.StartMs, e.Message));
    }

    /// <summary>Publishes the messages to the mesh. Returns null on success, or the error message of the first failure.</summary>
    private async Task<string?> PublishAsync(IEnumerable<GossipCommands.Publish> messages)
    {
        foreach (var message in messages)
        {
            if (await _registry.Get<ActorKeys.Gossip>().Ask<object>(message, ChannelLimits.AskTimeout, _stopping.Token) is Refusal refusal)
            {
                return refusal.Message;
            }
        }

        return null;
    }

    private void OnPublishEnded(PublishEnded ended)
    {
        if (ended.Failure is not null)
        {
            // The next tick retries.
            _publishing = false;
            Log.Warning("Failed to publish the settlements of round {0}; will retry: {1}", RoundState.FormatName(ended.StartMs), ended.Failure);
            return;
        }

        FaultPoints.Hit("ledger.round-published");
        PersistEvent(new LedgerEvents.RoundPublished(ended.StartMs), ActorRefs.Nobody, () =>
        {
            _publishing = false;
            Publish();
        });
    }

    private void SubscribeToCircles()
    {
        var self = Self;
        _circleSettlements = _services.CircleRecords?.Subscribe("ledger", [EnvelopeTypes.Settlement], async (records, cancellationToken) =>
        {
            var batch = new CircleSettlements([.. records.Select(r => (r.Id, r.Bytes.ToArray()))]);
            if (await self.Ask<object>(batch, ChannelLimits.AskTimeout, cancellationToken).ConfigureAwait(false) is Refusal refusal)
            {
                throw new IOException(refusal.Message);
            }
        });
    }

    private void OnCircleSettlements(CircleSettlements batch) =>
        OnSettlements(
            batch.Records.Select(r =>
                SignedEnvelope.OpenStored(r.Bytes, r.Id) is { } record ? SettlementRecords.Read(record, _services.Time.GetUtcNow(), out _) : null
            )
        );

    private void OnSettlements(IEnumerable<ReceivedSettlement?> settlements)
    {
        // Gossip can fill only half of the queue, so that it cannot crowd out local queries.
        if (_waiting.Count >= MaxQueuedQueries / 2)
        {
            Sender.Tell(new Refusal(ErrorCodes.RateLimited, $"The ledger is busy: {_waiting.Count} queries are already queued."));
            return;
        }

        var received = settlements.OfType<ReceivedSettlement>().Where(h => h.Author != _services.Identity.PeerId.ToString()).ToList();
        WhenCaughtUp(
            ledger =>
            {
                ledger.Settlements.Store(received, author => _services.Directory?.IsTrusted(author) == true);

                // Acknowledge only after saving, because the sender treats acknowledged settlements as stored.
                ledger.SaveAsync().PipeTo(_replyTo, success: () => Akka.Done.Instance, failure: ToStorageRefusal);
                return null;
            },
            Sender
        );
    }

    private sealed record CircleSettlements(IReadOnlyList<(string Id, byte[] Bytes)> Records);

    private sealed record PublishEnded(long StartMs, string? Failure);
}
