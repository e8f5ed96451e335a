using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.State;

/// <content>
/// Recovers abandoned reservations and pending refunds. In a cluster, a session can move while its calls still run at the gateway, so the gateway reports
/// which calls are in flight.
/// </content>
internal sealed partial class SessionActor
{
    // Reservations that were open at recovery and whose calls may still be running.
    private readonly HashSet<string> _moved = new(StringComparer.Ordinal);

    private void ResolveOpenReservations()
    {
        if (_state is null)
            return;
        SetReceiveTimeout(_options.IdleAfter);
        if (PeerCluster.For(Context.System) is null)
        {
            _state.Open.Values.ToList().ForEach(Resolve);
        }
        else
        {
            _moved.UnionWith(_state.Open.Keys);
            AskAfterMovedCalls();
        }

        foreach (var paid in _state.Refundable.Keys)
            Self.Tell(new AskChannel(paid, _options.FirstResolveDelay));
    }

    private void Resolve(SessionEvents.AmountReserved reservation)
    {
        if (reservation.ChannelKey is null)
            ReleaseRecovered(reservation);
        else
            Self.Tell(new AskChannel(reservation.ReservationId, _options.FirstResolveDelay));
    }

    /// <summary>
    /// Starts a timeout for a manual payment in a cluster. The payment runs in the process that hosts its channel, which can fail independently of this
    /// process.
    /// </summary>
    private void WatchPayment(SessionEvents.AmountReserved reservation)
    {
        if (Context.System.Settings.HasCluster && IsPayment(reservation))
            Timers.StartSingleTimer(reservation.ReservationId, new AskChannel(reservation.ReservationId, _options.FirstResolveDelay), _options.PaymentTimeout);
    }

    private static bool IsPayment(SessionEvents.AmountReserved reservation) =>
        reservation.Operation.StartsWith(StepKinds.Payment + ":", StringComparison.Ordinal);

    /// <summary>
    /// Polls the gateway for recovered calls that have ended. Polling is needed because a call's outcome may have been sent to a process that no longer exists.
    /// </summary>
    private void AskAfterMovedCalls()
    {
        _moved.IntersectWith(_state!.Open.Keys);
        if (_moved.Count == 0)
            return;
        PeerCluster.For(Context.System)!.Gateway.Tell(new GatewayCommands.FindEndedCalls([.. _moved]));
        Timers.StartSingleTimer(typeof(AskGateway), new AskGateway(), _options.FirstResolveDelay);
    }

    private void OnCallsEnded(CallsEnded ended)
    {
        foreach (var id in ended.ReservationIds.Where(_moved.Remove))
        {
            if (_state!.Open.TryGetValue(id, out var reservation))
                Resolve(reservation);
        }
    }

    /// <summary>Resends pending recalls to the session region so that the session's next instance handles them, then stops this actor.</summary>
    private void HandOver()
    {
        if (_waiting.Count > 0 && _registry.TryGet<ActorKeys.Sessions>(out var sessions))
            _waiting.ForEach(waiting => sessions.Tell(waiting.Recall, waiting.ReplyTo));
        Context.Stop(Self);
    }

    private void OnAskChannel(AskChannel ask)
    {
        if (
            (_state?.Open.GetValueOrDefault(ask.ReservationId)?.ChannelKey ?? _state?.Refundable.GetValueOrDefault(ask.ReservationId).ChannelKey)
            is not { } channelKey
        )
            return;
        if (channelKey.StartsWith(FetchCommands.ChannelPrefix, StringComparison.Ordinal))
        {
            if (_registry.TryGet<ActorKeys.Fetches>(out var fetches))
                fetches.Tell(new FetchCommands.Resolve(channelKey, ask.ReservationId));
        }
        else if (channelKey.StartsWith(TaskCommands.ChannelPrefix, StringComparison.Ordinal))
        {
            if (_registry.TryGet<ActorKeys.Tasks>(out var tasks))
                tasks.Tell(new TaskCommands.Resolve(new TaskId(channelKey[TaskCommands.ChannelPrefix.Length..]), ask.ReservationId));
        }
        else if (_registry.TryGet<ActorKeys.PayerChannels>(out var channels))
        {
            channels.Tell(new PayerChannelCommands.Resolve(ChannelKey.Parse(channelKey), ask.ReservationId) { SessionId = _state!.Begun.Id });
        }

        var next = ask.NextDelay * 2 < _options.LastResolveDelay ? ask.NextDelay * 2 : _options.LastResolveDelay;
        Timers.StartSingleTimer(ask.ReservationId, new AskChannel(ask.ReservationId, next), ask.NextDelay);
    }

    private void OnPaymentStatus(PaymentStatus payment)
    {
        if (_state?.DecideRefund(payment) is { } refunded)
        {
            Timers.Cancel(payment.RequestId);
            PersistUnasked(refunded);
            return;
        }

        if (_state?.Open.GetValueOrDefault(payment.RequestId) is not { } reservation || payment.Outcome == PaymentOutcome.Unknown)
            return;
        if (payment.Outcome == PaymentOutcome.Refused)
        {
            Timers.Cancel(payment.RequestId);
            ReleaseRecovered(reservation);
            return;
        }

        var step = RecoveredStep(
            reservation,
            payment.Refunded.IsZero ? "the payment was accepted, but the operation's result was lost" : "the operation failed and its price was refunded"
        );
        if (step.Kind == StepKinds.Payment)
            step = step with { Ok = true, Error = null };
        var commit = new SessionCommands.Commit(_state.Begun.Id, reservation.ReservationId, payment.Cost, step) { MayBeRefunded = payment.MayBeRefunded };
        var decision = SessionState.Decide(_state, commit, _options.Guard, _time.GetUtcNow());
        if (!payment.MayBeRefunded)
            Timers.Cancel(payment.RequestId);
        if (decision.Event is { } happened)
            PersistUnasked(happened);
        else
            Log.Error(
                "Payment exceeds its reservation: the channel reports that {0} cost {1}, but {2} was reserved: {3}",
                reservation.ReservationId,
                payment.Cost,
                reservation.Amount,
                decision.Refusal?.Message
            );
    }

    private void ReleaseRecovered(SessionEvents.AmountReserved reservation)
    {
        var release = new SessionCommands.Release(_state!.Begun.Id, reservation.ReservationId, RecoveredStep(reservation, "nothing was paid"))
        {
            // An operation that needed no payment may have run before the crash.
            MayHaveRun = reservation.ChannelKey is null,
        };
        if (SessionState.Decide(_state, release, _options.Guard, _time.GetUtcNow()).Event is { } happened)
            PersistUnasked(happened);
    }

    private TraceStep RecoveredStep(SessionEvents.AmountReserved reservation, string outcome) =>
        new(
            0,
            IsPayment(reservation) ? StepKinds.Payment : StepKinds.Tool,
            reservation.Operation,
            reservation.At,
            _time.GetUtcNow() - reservation.At,
            Amount.Zero(reservation.Amount.Currency),
            false,
            $"{ErrorCodes.Internal} the peer stopped during the call or did not receive its outcome: {outcome}",
            null,
            null
        );

    private sealed record AskGateway : INotInfluenceReceiveTimeout;

    private sealed record AskChannel(string ReservationId, TimeSpan NextDelay) : INotInfluenceReceiveTimeout;
}
