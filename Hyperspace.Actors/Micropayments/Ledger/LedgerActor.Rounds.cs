using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>
/// The part of the actor that closes, persists and publishes settlement rounds. A settlement round totals the channel payments with each counterparty over one
/// period.
/// </summary>
internal sealed partial class LedgerActor
{
    /// <summary>
    /// Closes the oldest settlement round whose period has ended. A caller can also request that the current round be closed early. Rounds are closed one at a
    /// time: each must be written to the ledger file before the next is closed.
    /// </summary>
    private object? CloseNextRound(LedgerStore ledger, LedgerCommands.CloseRound? request)
    {
        object retry = request is null ? Tick.Instance : request;
        if (_closing)
        {
            // Requeue the request until the round that is closing has been persisted.
            Self.Tell(retry, _replyTo);
            return null;
        }

        var period = _services.Options.SettlementPeriod;
        var now = _services.Time.GetUtcNow();
        var start = ledger.Queries.GetFirstPaymentTimeAfter(_state.Through) is { } first ? _state.GetRoundStart(first, period) : long.MaxValue;
        var hasPayments = start != long.MaxValue;
        var isOver = hasPayments && RoundState.IsDue(start, now, period, early: false);
        if (hasPayments && !isOver)
        {
            Timers.StartSingleTimer(nameof(RoundState), Tick.Instance, DateTimeOffset.FromUnixTimeMilliseconds(start) + period - now);
        }

        var canClose = isOver || (request is not null && hasPayments && RoundState.IsDue(start, now, period, early: true));
        if (!canClose)
        {
            Publish();
            if (request is null)
            {
                return null;
            }

            if (!hasPayments)
            {
                return new Refusal(ErrorCodes.Conflict, "There is no settlement round to close: no channel payments have been made since the last round.");
            }

            return new Refusal(
                ErrorCodes.Conflict,
                "The current settlement round is already closed. Payments made since then belong to round "
                    + $"{RoundState.FormatName(start)}, which has not started yet and therefore cannot be closed."
            );
        }

        var through = isOver ? ledger.Queries.GetLastOrderingBefore(_state.Through, start + (long)period.TotalMilliseconds) : ledger.Position.Ordering;
        var closed = new LedgerEvents.RoundClosed(start, through, ledger.Queries.ComputeRound(_state.Through, through, ledger.Queries.GetNetPosition));
        var replyTo = _replyTo;
        var self = Self;
        _closing = true;
        PersistEvent(closed, replyTo, () =>
        {
            _closing = false;
            FaultPoints.Hit("ledger.round-closed");
            if (isOver)
            {
                self.Tell(retry, replyTo);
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
        var publicParts = parts.Where(part => part.Audience.IsPublic).Select(part => part.Bytes.ToArray());
        var forPublic = ReadOwn(publicParts).Select(record => record.Envelope).ToList();
        var published = new LedgerEvents.RoundPublished(round.StartMs) { Records = [.. forPublic.Select(record => record.Bytes.ToArray())] };
        PublishAsync([.. forPublic, .. parts.Where(part => !part.Audience.IsPublic)])
            .PipeTo(Self, success: failure => new PublishEnded(published, failure), failure: e => new PublishEnded(published, e.Message));
    }

    /// <summary>Returns null on success, or the message of a failure that a retry can fix. A part that its circle does not accept goes nowhere.</summary>
    private async Task<string?> PublishAsync(List<SignedEnvelope> parts)
    {
        foreach (var audience in parts.GroupBy(part => part.Audience))
        {
            var published = await _services.Exchange.Records.PublishAsync([.. audience]).ConfigureAwait(false);
            if (published.Refusal is { Code: ErrorCodes.JournalFailed } refusal)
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
            ScheduleTick();
            _publishing = false;
            Log.Warning("Failed to publish the settlements of round {0}; will retry: {1}", RoundState.FormatName(ended.Event.StartMs), ended.Failure);
            return;
        }

        FaultPoints.Hit("ledger.round-published");
        PersistEvent(ended.Event, ActorRefs.Nobody, () =>
        {
            _publishing = false;
            Distribute(ended.Event.Records);
            Publish();
        });
    }

    private sealed record PublishEnded(LedgerEvents.RoundPublished Event, string? Failure);
}
