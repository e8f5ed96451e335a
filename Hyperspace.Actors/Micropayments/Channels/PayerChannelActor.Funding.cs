using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Automatic escrow deposits for payments to a stranger. A payment uses credit if no deposit is possible.</content>
internal sealed partial class PayerChannelActor
{
    private const int MaxAcknowledgmentRetries = 6;

    // Stream payments that wait for a top-up. Each stream limits its own number of them.
    private readonly List<(MeteringCommands.Raise Raise, IActorRef Sender)> _waitingRaises = [];
    private DateTimeOffset _nextFundingCheck;
    private (DateTimeOffset Until, Refusal? Cause) _depositBackoff;
    private string? _loggedObstacle;

    private ulong Now => (ulong)_payer.Time.GetUtcNow().ToUnixTimeSeconds();

    private ulong NewDepositExpiry => Now + (ulong)ChannelLimits.DepositLifetime.TotalSeconds;

    private bool MayDeposit => _payer.Escrows.All.Count > 0 && _payer.Deposits.PerSellerMicro > 0 && _payer.IsStranger(State.Payee);

    /// <summary>Decides how to handle a payment. On a credit channel, the actor first checks periodically whether it can switch to a funded channel.</summary>
    private PayDecision Decide(PayerChannelCommands.Pay pay) =>
        State.Decide(pay) switch
        {
            PayDecision.Issue
                when State is { Funded: false, InFlight.IsEmpty: true, ToppingUpMicro: 0 }
                    && !pay.IsDepositOnly
                    && MayDeposit
                    && _payer.Time.GetUtcNow() >= _nextFundingCheck => new PayDecision.QueryCredit(),
            var decision => decision,
        };

    /// <summary>Queries the payee's credit and escrows, and plans a deposit for a payment if the payee is a stranger.</summary>
    private void QueryFunding(ulong priceMicro)
    {
        _isOpening = true;
        var recentFailure = _payer.Time.GetUtcNow() < _depositBackoff.Until ? _depositBackoff.Cause : null;
        QueryFundingAsync(State, priceMicro, MayDeposit && State.ToppingUpMicro == 0, recentFailure)
            .PipeTo(Self, failure: e => new OpenFailed(
                new Refusal(ErrorCodes.Internal, $"Could not determine how to fund the payment. Nothing was signed. Try again. Reason: {e.Message}"),
                IsRefusedByPayee: false
            ));
    }

    private async Task<IOpeningResult> QueryFundingAsync(PayerChannelState state, ulong priceMicro, bool mayDeposit, Refusal? recentFailure)
    {
        var (reply, failure) = await _payer.Payees.GetTermsAsync(state.Payee, state.ChannelKey.Currency.Code, chainId: 0).ConfigureAwait(false);
        if (reply is null)
        {
            return new OpenFailed(PayeeClient.Explain(failure!, "ask the payee how much credit is available"), IsRefusedByPayee: false);
        }

        if (!mayDeposit || recentFailure is not null)
        {
            return new CreditReceived(reply.Credit) { Obstacle = recentFailure };
        }

        // The batch escrow would accept a top-up for a channel that the payee has closed, and only a withdrawal could return it.
        if (state.Funded && await QueryClosedAsync(state).ConfigureAwait(false) is { IsClosed: true } closed)
        {
            return new CreditReceived(reply.Credit) { Closure = closed };
        }

        var plan = await new DepositPlanner(_payer, _registry).PlanAsync(state, reply, priceMicro).ConfigureAwait(false);
        return new CreditReceived(reply.Credit) { Plan = plan.Value, Obstacle = plan.Refusal };
    }

    private void OnCreditReceived(CreditReceived credit)
    {
        if (credit.Plan is { } plan && State.Decide(plan, NewDepositExpiry) is { } begun)
        {
            BeginOpenOrTopUp(begun);
            return;
        }

        _isOpening = false;
        if (credit.Closure is { } closure)
        {
            OnClosureReported(closure);
        }

        if (credit.Obstacle is { } obstacle)
        {
            // Funds can arrive at any moment. Other obstacles last longer, and an unreachable node delays the payment that checks.
            _nextFundingCheck =
                _payer.Time.GetUtcNow()
                + (obstacle.Code == ErrorCodes.PaymentOverDeposit ? ChannelLimits.BalanceCheckInterval : ChannelLimits.OfferCheckInterval);
            RefuseRaises(obstacle);
            if (_loggedObstacle != obstacle.Message)
            {
                _loggedObstacle = obstacle.Message;
                Log.Info("Cannot deposit for payments to {0}: {1}", State.Payee, obstacle.Message);
            }
        }

        ProcessQueue(credit.Plan is null ? credit : null);
    }

    /// <summary>Holds a stream's payment until the deposit is topped up. Returns false if the channel is not topped up automatically.</summary>
    private bool TryTopUpFor(MeteringCommands.Raise raise)
    {
        if (!State.Funded || !MayDeposit)
        {
            return false;
        }

        _waitingRaises.Add((raise, Sender));
        if (!_isOpening && State.ToppingUpMicro > 0)
        {
            BeginOpenOrTopUp(null);
        }
        else if (!_isOpening)
        {
            QueryFunding(raise.Increment.MicroUnits);
        }

        return true;
    }

    private void ResumeRaises()
    {
        if (!_isOpening && _waitingRaises.Count > 0)
        {
            _waitingRaises.ForEach(waiting => Self.Tell(waiting.Raise, waiting.Sender));
            _waitingRaises.Clear();
        }
    }

    private void RefuseRaises(Refusal refusal)
    {
        _waitingRaises.ForEach(waiting => waiting.Sender.Tell(refusal));
        _waitingRaises.Clear();
    }

    // Without a pause, a deposit that cannot reach the chain would keep every payment from using credit.
    private void PauseDeposits(Refusal cause) =>
        _depositBackoff = (_payer.Time.GetUtcNow() + ChannelLimits.DepositBackoff, cause with { Code = ErrorCodes.PaymentOverDeposit });

    /// <summary>Executes the pending opening deposit or top-up. The result is a failure only if the escrow confirms that the deposit is missing.</summary>
    private async Task<EscrowResult> DepositAsync(PayerChannelState state)
    {
        var target = EscrowTarget.FromTerms(state.Terms!, state.Payee);
        var (from, to) = state.IsOpen ? (state.DepositMicro, state.ToppingUpMicro) : (0, state.DepositMicro);
        if (_payer.Escrows.Find(target.Terms) is not { } escrow)
        {
            return EscrowResult.Pending(Escrows.NotConfigured(target.Terms).Refusal!.Message);
        }

        // The channel list must know of the deposit first, because it restarts this actor after a crash.
        if (await ReportDepositsAsync(state).ConfigureAwait(false) is { } unlisted)
        {
            return EscrowResult.Pending(unlisted.Message);
        }

        var result = await escrow.DepositAsync(target, from, to, state.ValidBefore > 0 ? state.ValidBefore : NativeEscrow.NoExpiry).ConfigureAwait(false);
        return !result.IsFailed
            ? result
            : await ReadEscrowAsync(target.Terms).ConfigureAwait(false) switch
            {
                (_, { } unreadable) => EscrowResult.Pending(unreadable.Message),
                ({ } held, _) when held.Deposit >= to => new EscrowResult(null),
                _ => result,
            };
    }

    private async Task<Refusal?> ReportDepositsAsync(PayerChannelState state) =>
        (
            await _registry.Get<ActorKeys.Channels>().AskEntityAsync<ChannelListed>(state.ToDepositReport(), ChannelLimits.AskTimeout).ConfigureAwait(false)
        ).Refusal;

    /// <summary>
    /// Retries a request for a few seconds if the payee rejects a deposit that is final on chain. The payee's node may be a few blocks behind.
    /// </summary>
    private async Task<(T? Reply, string? Failure)> AnnounceDepositAsync<T>(Func<Task<(T? Reply, string? Failure)>> call, Func<T, bool> isUnseen)
        where T : class
    {
        var response = await call().ConfigureAwait(false);
        for (var retry = 0; retry < MaxAcknowledgmentRetries && response.Reply is { } reply && isUnseen(reply); retry++)
        {
            await Task.Delay(_payer.Timeouts.MinBackoff * (1 << retry), _payer.Time).ConfigureAwait(false);
            response = await call().ConfigureAwait(false);
        }

        return response;
    }

    /// <summary>A message that reports how much credit the payee extends to this peer. The amount is null if the payee did not report one.</summary>
    private sealed record CreditReceived(PeerCredit? Credit) : IOpeningResult
    {
        /// <summary>The deposit to make instead of using credit.</summary>
        public DepositPlan? Plan { get; init; }

        /// <summary>The reason why no deposit is possible.</summary>
        public Refusal? Obstacle { get; init; }

        /// <summary>The payee's report that it has closed the funded channel.</summary>
        public ClosureReported? Closure { get; init; }
    }
}
