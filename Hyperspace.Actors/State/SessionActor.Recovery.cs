using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.State;

/// <content>
/// Recovers abandoned reservations and pending refunds. In a cluster, a session can move while its calls still run at the leader, so the leader reports
/// which calls are in flight.
/// </content>
internal sealed partial class SessionActor
{
    // Reservations that were open at recovery and whose calls may still be running.
    private readonly HashSet<(SessionId Session, string Id)> _recoveredReservations = [];

    // A payment's status names only its reservation.
    private readonly Dictionary<string, SessionId> _polledSessions = new(StringComparer.Ordinal);

    private void ResolveOpenReservations()
    {
        if (_state is null || IsAdopted)
            return;
        foreach (var state in _state.WithAccounts())
            ResolveOpenReservations(state);
        PollRecoveredCalls();
    }

    private void ResolveOpenReservations(SessionState state)
    {
        var id = state.Begun.Id;
        if (PeerCluster.For(Context.System) is null)
            state.Open.Values.ToList().ForEach(reservation => Resolve(id, reservation));
        else
            _recoveredReservations.UnionWith(state.Open.Keys.Select(reservation => (id, reservation)));

        // A second crash can end the wait for a retry before the refund is claimed.
        foreach (var lost in state.GetLostOperations())
            AbandonIfOrphaned(id, lost);

        foreach (var paid in state.Refundable.Keys)
            Poll(id, paid);
    }

    private void Resolve(SessionId session, SessionEvents.AmountReserved reservation)
    {
        if (SharedBudgets.IsShare(reservation.ChannelKey))
        {
            Append(Decide(SharedBudgets.CreateForfeit(session, reservation)).Events);
            return;
        }

        AbandonIfOrphaned(session, reservation);
        if (reservation.ChannelKey is null)
            ReleaseRecovered(session, reservation);
        else
            Poll(session, reservation.ReservationId);
    }

    private void Poll(SessionId session, string reservationId) => Self.Tell(new PollPayment(session, reservationId, _options.InitialResolveDelay));

    /// <summary>
    /// Claims the refund of a call that ended with an earlier process, unless its caller can fetch the result. A call of this process may still deliver its
    /// result, because a session also recovers after a failed write. Payees ignore such a claim for a stream.
    /// </summary>
    private void AbandonIfOrphaned(SessionId session, SessionEvents.AmountReserved call)
    {
        if (
            call.ChannelKey is not { } channel
            || call.At > _options.ProcessStartedAt
            || ToolCommands.IsCallersKey(call.IdempotencyKey)
            || InterruptedOperations.IsDirectPayment(call)
            || channel.StartsWith(FetchCommands.ChannelPrefix, StringComparison.Ordinal)
            || channel.StartsWith(TaskCommands.ChannelPrefix, StringComparison.Ordinal)
        )
            return;
        if (call.IdempotencyKey is not { } key)
        {
            if (_registry.TryGet<ActorKeys.PayerChannels>(out var channels))
                channels.Tell(new PayerChannelCommands.Abandon(ChannelKey.Parse(channel), call.ReservationId, session), ActorRefs.Nobody);
        }
        else if (!_pendingRecalls.Exists(waiting => waiting.Recall.SessionId == session && waiting.Recall.IdempotencyKey == key))
        {
            Timers.StartSingleTimer(new RetryMissed(session, key), new RetryMissed(session, key), ToolCommands.RetryWindow);
        }
    }

    /// <summary>
    /// Starts a timeout for a direct payment, which is a payment that is not tied to a call. The timeout is needed only in a cluster. There, another process
    /// may handle the payment, and that process can fail while this session keeps running.
    /// </summary>
    private void WatchPayment(SessionId session, SessionEvents.AmountReserved reservation)
    {
        if (Context.System.Settings.HasCluster && InterruptedOperations.IsDirectPayment(reservation) && !SharedBudgets.IsShare(reservation.ChannelKey))
            Timers.StartSingleTimer(
                (session, reservation.ReservationId),
                new PollPayment(session, reservation.ReservationId, _options.InitialResolveDelay),
                _options.PaymentTimeout
            );
    }

    /// <summary>
    /// Asks the cluster's leader process whether the calls that were in progress at recovery have ended. This polling is needed because a call's outcome
    /// may have been sent to a process that no longer exists.
    /// </summary>
    private void PollRecoveredCalls()
    {
        _recoveredReservations.RemoveWhere(call => Find(call.Session)?.Open.ContainsKey(call.Id) != true);
        if (_recoveredReservations.Count == 0)
            return;
        PeerCluster.For(Context.System)!.Leader.Tell(new LeaderCommands.FindEndedCalls([.. _recoveredReservations.Select(call => call.Id)]));
        Timers.StartSingleTimer(typeof(PollLeader), new PollLeader(), _options.InitialResolveDelay);
    }

    private void OnCallsEnded(CallsEnded ended)
    {
        var ids = ended.ReservationIds.ToHashSet(StringComparer.Ordinal);
        foreach (var call in _recoveredReservations.Where(call => ids.Contains(call.Id)).ToList())
        {
            _recoveredReservations.Remove(call);
            if (Find(call.Session)?.Open.GetValueOrDefault(call.Id) is { } reservation)
                Resolve(call.Session, reservation);
        }
    }

    /// <summary>
    /// Stops this actor. Some callers may still be waiting for the result of an idempotent operation. Their requests are first resent to the shard region, so
    /// that the session's next actor instance answers them.
    /// </summary>
    private void HandOffWaitersAndStop()
    {
        if (_pendingRecalls.Count > 0 && _registry.TryGet<ActorKeys.Sessions>(out var sessions))
            _pendingRecalls.ForEach(waiting => sessions.Tell(waiting.Recall, waiting.ReplyTo));
        Context.Stop(Self);
    }

    private void OnPollPayment(PollPayment poll)
    {
        var state = Find(poll.Session);
        var channelKey = state?.Open.GetValueOrDefault(poll.ReservationId)?.ChannelKey ?? state?.Refundable.GetValueOrDefault(poll.ReservationId).ChannelKey;
        if (channelKey is null)
        {
            _polledSessions.Remove(poll.ReservationId);
            return;
        }

        _polledSessions[poll.ReservationId] = poll.Session;
        if (channelKey.StartsWith(FetchCommands.ChannelPrefix, StringComparison.Ordinal))
        {
            if (_registry.TryGet<ActorKeys.Fetches>(out var fetches))
                fetches.Tell(new FetchCommands.Resolve(channelKey, poll.ReservationId));
        }
        else if (channelKey.StartsWith(TaskCommands.ChannelPrefix, StringComparison.Ordinal))
        {
            if (_registry.TryGet<ActorKeys.Tasks>(out var tasks))
                tasks.Tell(new TaskCommands.Resolve(new TaskId(channelKey[TaskCommands.ChannelPrefix.Length..]), poll.ReservationId));
        }
        else if (_registry.TryGet<ActorKeys.PayerChannels>(out var channels))
        {
            channels.Tell(new PayerChannelCommands.Resolve(ChannelKey.Parse(channelKey), poll.ReservationId) { SessionId = poll.Session });
        }

        var next = ExponentialBackoff.GetNext(poll.NextDelay, _options.MaxResolveDelay);
        Timers.StartSingleTimer((poll.Session, poll.ReservationId), poll with { NextDelay = next }, poll.NextDelay);
    }

    private void StopPolling(SessionId session, string reservationId)
    {
        Timers.Cancel((session, reservationId));
        _polledSessions.Remove(reservationId);
    }

    private void OnPolled(PaymentStatus payment)
    {
        if (_polledSessions.TryGetValue(payment.RequestId, out var session))
            OnPaymentStatus(session, payment);
    }

    private void OnPaymentStatus(SessionId session, PaymentStatus payment)
    {
        _lastUsedAt = Uptime;
        if (Find(session)?.DecideRefund(payment) is { } refunded)
        {
            StopPolling(session, payment.RequestId);
            Append(TaskAccounts.Address(_state, session, refunded));
            _commits.Defer(() => NotifyTask(Find(session)));
            return;
        }

        if (Find(session)?.Open.GetValueOrDefault(payment.RequestId) is not { } reservation || payment.Outcome == PaymentOutcome.Unknown)
            return;
        if (payment.Outcome == PaymentOutcome.Refused)
        {
            StopPolling(session, payment.RequestId);
            ReleaseRecovered(session, reservation);
            return;
        }

        var decision = Decide(InterruptedOperations.CreateCommit(session, reservation, payment, _time.GetUtcNow()));
        if (!payment.MayBeRefunded)
            StopPolling(session, payment.RequestId);
        Append(decision.Events);
        if (decision.Refusal is not null)
            Log.Error(
                "A payment exceeds the budget that was reserved for it. "
                    + "The payment channel reports that request {0} cost {1}, but only {2} was reserved: {3}",
                reservation.ReservationId,
                payment.Cost,
                reservation.Amount,
                decision.Refusal.Message
            );
        if (Find(session)?.DecideRefund(payment) is { } recovered)
            Append(TaskAccounts.Address(_state, session, recovered));
    }

    /// <summary>Tells the task that owns this session to update its cost. Does nothing unless the session has ended.</summary>
    private void NotifyTask(SessionState? state)
    {
        if (state?.Ended is not null && TaskCommands.FindOwner(state.Begun.Id) is { } task && _registry.TryGet<ActorKeys.Tasks>(out var tasks))
            tasks.Tell(new TaskCommands.UpdateCost(task), ActorRefs.NoSender);
    }

    private void ReleaseRecovered(SessionId session, SessionEvents.AmountReserved reservation) =>
        Append(Decide(InterruptedOperations.CreateRelease(session, reservation, _time.GetUtcNow())).Events);

    private sealed record RetryMissed(SessionId Session, string Key);

    private sealed record PollLeader;

    private sealed record PollPayment(SessionId Session, string ReservationId, TimeSpan NextDelay);
}
