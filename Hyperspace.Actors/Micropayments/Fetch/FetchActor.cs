using Akka.Actor;
using Akka.Event;
using Akka.Persistence;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>The polling interval and timeouts for paid fetches.</summary>
internal sealed record FetchTimeouts
{
    /// <summary>The interval between on-chain checks of payment authorizations whose outcome is unknown.</summary>
    public TimeSpan SweepInterval { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The time to wait after an authorization expires before treating it as unused. The delay allows for clock skew and chain reorganizations.
    /// </summary>
    public TimeSpan ExpiryGracePeriod { get; init; } = TimeSpan.FromMinutes(2);

    /// <summary>The time limit for all the queries in one periodic check of pending payments.</summary>
    public TimeSpan ChainTimeout { get; init; } = TimeSpan.FromSeconds(20);
}

/// <summary>
/// The actor that coordinates this peer's outgoing HTTP requests (fetches) that may require payment. It is the only entity in its shard region. The actor
/// validates events with <see cref="FetchState"/> and persists them. It runs at most one <see cref="FetchCall"/> per idempotency key. If a server does not
/// report whether it collected a payment, the actor queries the chain or Stripe.
/// </summary>
internal sealed class FetchActor : JournaledActor, IWithTimers
{
    /// <summary>The entity ID of the single fetch actor.</summary>
    public const string EntityId = "fetches";

    private const int MaxConcurrentFetches = 256;
    private const int MaxCallersPerFetch = 16;
    private const int SnapshotEvery = 1000;
    private readonly FetchServices _services;
    private readonly FetchTimeouts _timeouts;
    private readonly Dictionary<string, RunningFetch> _running = new(StringComparer.Ordinal);
    private readonly List<IActorRef> _checkWaiters = [];
    private readonly UnpaidFetches _unpaid = new();
    private FetchState _state = new();

    public FetchActor(FetchServices services, FetchTimeouts timeouts)
        : base("fetches", Journals.Payments)
    {
        _services = services;
        _timeouts = timeouts;

        Recover<SnapshotOffer>(offer => _state = ((FetchSnapshot)offer.Snapshot).ToState());
        Recover<FetchEvent>(evt => _state = _state.Apply(evt));
        Recover<RecoveryCompleted>(_ => Timers.StartPeriodicTimer(nameof(CheckAuthorizations), new CheckAuthorizations(), _timeouts.SweepInterval));

        Command<FetchCommands.Fetch>(Fetch);
        Command<FetchCommands.Resolve>(Resolve);
        Command<FetchCommands.GetUnpaid>(get => Sender.Tell(_unpaid.Find(get.SessionId, get.IdempotencyKey)));
        Command<PersistFetchEvent>(PersistEvent);
        Command<FetchEnded>(OnFetchEnded);
        Command<CheckAuthorizations>(_ => CheckOpenAuthorizations());
        Command<AuthorizationsChecked>(OnAuthorizationsChecked);
        Command<StopEntity>(_ => Context.Stop(Self));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override object WriteFailedReply => JournalRefusals.Payments;

    protected override void PostStop()
    {
        foreach (var (key, replyTo) in _running.SelectMany(running => running.Value.Callers.Select(caller => (running.Key, caller))))
        {
            replyTo.Tell(
                new Refusal(
                    ErrorCodes.PaymentPending,
                    "The peer's fetch service stopped before it could return the response. The request itself is still running. "
                        + $"Retry with idempotency key '{key}'. You will not be charged twice."
                )
            );
        }

        base.PostStop();
    }

    private void Fetch(FetchCommands.Fetch command)
    {
        var (call, refusal) = FetchValidator.Validate(command);
        var fingerprint = FetchCall.ComputeFingerprint(command);
        if (refusal is not null)
        {
            Sender.Tell(refusal);
        }
        else if (_running.TryGetValue(command.IdempotencyKey, out var running))
        {
            Join(running, fingerprint, command.IdempotencyKey);
        }
        else if (_running.Count >= MaxConcurrentFetches)
        {
            Sender.Tell(new Refusal(ErrorCodes.RateLimited, $"Too many HTTP requests are in progress (maximum {MaxConcurrentFetches}). Try again later."));
        }
        else
        {
            Start(new FetchCall(_services, _services.Registry.Get<ActorKeys.Fetches>(), command, call!), fingerprint);
        }
    }

    private void Start(FetchCall call, string fingerprint)
    {
        var command = call.Command;
        switch (_state.Decide(command.IdempotencyKey, fingerprint, _services.Time.GetUtcNow()))
        {
            case FetchDecision.Refuse refuse:
                Sender.Tell(refuse.Refusal);
                break;
            case FetchDecision.Resend { Authorization: { Amount: var signed } } when signed.Currency != command.MaxPrice.Currency || signed > command.MaxPrice:
                Sender.Tell(
                    new Refusal(
                        ErrorCodes.PaymentPending,
                        $"A payment of {signed} was already sent for this request, and its outcome is unknown. The payment cannot be resent "
                            + $"under the current maximum price of {command.MaxPrice}. Set the maximum price to {signed} to resend the same payment."
                    )
                );
                break;
            case FetchDecision.Resend again:
                Track(call, fingerprint, call.ResendAsync(again.Authorization));
                break;
            case FetchDecision.SendNew ask:
                Track(call, fingerprint, call.RunAsync(ask.Number));
                break;
            default:
                throw new InvalidOperationException("Unexpected fetch decision.");
        }
    }

    private void Join(RunningFetch running, string fingerprint, string key)
    {
        if (running.Fingerprint != fingerprint)
        {
            Sender.Tell(new Refusal(ErrorCodes.Conflict, $"Idempotency key '{key}' is in use by a different request. Use a new key."));
        }
        else if (running.Callers.Count >= MaxCallersPerFetch)
        {
            Sender.Tell(
                new Refusal(ErrorCodes.RateLimited, $"Too many callers are waiting for the response to this HTTP request (maximum {MaxCallersPerFetch}).")
            );
        }
        else
        {
            running.Callers.Add(Sender);
        }
    }

    private void Track(FetchCall call, string fingerprint, Task<Reply<FetchResponse>> run)
    {
        var key = call.Command.IdempotencyKey;
        _running.Add(key, new RunningFetch(call, fingerprint, [Sender]));
        run.PipeTo(
            Self,
            success: reply => new FetchEnded(key, reply.ToMessage(), null),
            failure: e => new FetchEnded(
                key,
                new Refusal(
                    ErrorCodes.Internal,
                    $"The HTTP request failed because of an internal error. See the log for details. Retry with idempotency key '{key}'."
                ),
                e
            )
        );
    }

    private void OnFetchEnded(FetchEnded ended)
    {
        if (ended.Exception is not null)
        {
            Log.Error(ended.Exception, "Fetch failed with an unexpected exception");
        }

        if (_running.Remove(ended.Key, out var running))
        {
            _unpaid.Record(running.Call.Command, running.Call.IsPaymentRequested, ended.Reply);
            running.Callers.ForEach(replyTo => replyTo.Tell(ended.Reply));
        }
    }

    /// <summary>
    /// Answers a session that asks for a payment's outcome after a restart. A payment authorization is always persisted before it is sent. If none was
    /// persisted, nothing can have been paid.
    /// </summary>
    private void Resolve(FetchCommands.Resolve resolve)
    {
        var key = resolve.ChannelKey[FetchCommands.ChannelPrefix.Length..];
        var known = _state.Find(key, resolve.ReservationId);
        var outcome = known switch
        {
            null when _running.ContainsKey(key) => PaymentOutcome.Unknown,
            { IsOpen: true } => PaymentOutcome.Unknown,
            { Outcome: FetchOutcome.Paid } => PaymentOutcome.Accepted,
            _ => PaymentOutcome.Refused,
        };
        Sender.Tell(
            new PaymentStatus(
                resolve.ReservationId,
                outcome,
                outcome == PaymentOutcome.Accepted ? known!.Amount : Amount.Zero(known?.Amount.Currency ?? Currency.Usdc)
            )
        );
    }

    private void PersistEvent(PersistFetchEvent record)
    {
        var evt = record.Event;
        if (!_state.Accepts(evt))
        {
            Sender.Tell(
                evt is FetchEvents.Authorized || _state.Find(evt.Key, evt.Number) is not { } known
                    ? new Refusal(
                        ErrorCodes.Conflict,
                        "The server sent a payment challenge that this peer has already responded to, so no new payment was sent. Try again."
                    )
                    : known
            );
            return;
        }

        Persist(evt, written =>
        {
            _state = _state.Apply(written);
            var authorization = _state.Find(written.Key, written.Number)!;
            if (written is FetchEvents.Unused)
            {
                _services.Spending.Refund(authorization.Signed.Micro);
            }

            Sender.Tell(authorization);
            SaveSnapshotEvery(SnapshotEvery, () => FetchSnapshot.FromState(_state));
        });
    }

    private void CheckOpenAuthorizations()
    {
        _checkWaiters.Add(Sender);
        if (_checkWaiters.Count > 1)
        {
            return;
        }

        var open = _state.Open.Where(a => !_running.ContainsKey(a.Signed.Key)).ToList();
        if (open.Count == 0)
        {
            OnAuthorizationsChecked(new AuthorizationsChecked(null));
            return;
        }

        // Check each chain separately, so that an unreachable chain does not block the others.
        Task.WhenAll(open.GroupBy(a => a.Signed.ChainId).Select(group => ResolveAuthorizationsAsync(Self, group, _services.Time.GetUtcNow())))
            .PipeTo(Self, success: () => new AuthorizationsChecked(null), failure: e => new AuthorizationsChecked(e));
    }

    private void OnAuthorizationsChecked(AuthorizationsChecked result)
    {
        _checkWaiters.ForEach(waiter => waiter.Tell(result));
        _checkWaiters.Clear();
        if (result.Failure is not null)
        {
            Log.Warning("Failed to check some of the {0} payments whose outcome is unknown: {1}", _state.OpenCount, result.Failure.Message);
        }
    }

    private async Task ResolveAuthorizationsAsync(IActorRef self, IEnumerable<Authorization> open, DateTimeOffset now)
    {
        using var deadline = new CancellationTokenSource(_timeouts.ChainTimeout, _services.Time);
        HttpRequestException? lastError = null;
        foreach (var authorization in open)
        {
            try
            {
                await ResolveAuthorizationAsync(self, authorization, now, deadline.Token).ConfigureAwait(false);
            }
            catch (HttpRequestException e)
            {
                // For example, the token may belong to a different Stripe account. Continue with the remaining authorizations.
                lastError = e;
            }
        }

        if (lastError is not null)
        {
            throw lastError;
        }
    }

    private async Task ResolveAuthorizationAsync(IActorRef self, Authorization authorization, DateTimeOffset now, CancellationToken cancellationToken)
    {
        var hasExpired = now >= authorization.ExpiresAt + _timeouts.ExpiryGracePeriod;
        if (await _services.GetOutcomeAsync(authorization, hasExpired, cancellationToken).ConfigureAwait(false) is not { } outcome)
        {
            return;
        }

        var reply = await self.AskAsync<object>(new PersistFetchEvent(outcome), Timeout.InfiniteTimeSpan, cancellationToken).ConfigureAwait(false);
        if (reply is Authorization { IsOpen: false } resolved)
        {
            await SettleReservationAsync(resolved).ConfigureAwait(false);
        }
    }

    private Task SettleReservationAsync(Authorization known)
    {
        var signed = known.Signed;
        var startedAt = DateTimeOffset.FromUnixTimeMilliseconds(known.Signed.AtMs);
        var reservation = _services.GetReservation(signed.SessionId, signed.ReservationId, new Uri(signed.Resource), signed.Resource, null, startedAt);
        var lost = ErrorText.Format(ErrorCodes.ToolFailed, $"The payment was confirmed by {known.OutcomeSource}, but the server's response was lost.");
        return known.Outcome == FetchOutcome.Paid
            ? reservation.CommitAsync(known.Amount, lost)
            : reservation.ReleaseAsync(new(ErrorCodes.PaymentRequired, "The payment authorization expired unused."));
    }

    private sealed record RunningFetch(FetchCall Call, string Fingerprint, List<IActorRef> Callers);

    private sealed record FetchEnded(string Key, object Reply, Exception? Exception);
}

/// <summary>
/// A command that checks whether pending payment authorizations have been paid. Sending it also starts the fetch actor after a restart. The reply is
/// <see cref="AuthorizationsChecked"/>.
/// </summary>
internal sealed record CheckAuthorizations;

/// <summary>A message that reports that the check of unresolved payment authorizations has finished.</summary>
internal sealed record AuthorizationsChecked(Exception? Failure);
