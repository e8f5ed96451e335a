using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;
using static Hyperspace.Actors.Micropayments.Channels.PayerMachine;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The credit that the payee has just reported, if any, and the reason why no deposit can be made instead.</summary>
internal sealed record CreditReport(PeerCredit? Credit, Refusal? Obstacle = null);

/// <summary>
/// The part of a <see cref="PayerMachine"/> that opens and tops up the channel. Payments to a stranger cause escrow deposits, and use credit if no deposit is
/// possible. Each change is persisted first, and then repeated until it has succeeded or can no longer succeed.
/// </summary>
internal sealed class PayerDeposits(PayerMachine machine)
{
    /// <summary>The refusal for a scoped token's payment that needs a deposit.</summary>
    public static readonly Refusal TokenCannotDeposit = new(
        ErrorCodes.PaymentOverDeposit,
        "The payment needs a deposit, which a token cannot make. "
            + "Ask the user to close any credit channel to this seller, and to call micropayments.channel.open with 'chain'."
    );

    private const int MaxAcknowledgmentRetries = 6;

    private Flow<object?>? _planning;
    private Flow<Refusal?>? _executing;
    private Flow _retrying = Flow.Completed;
    private TimeSpan _nextCheck;
    private (TimeSpan Until, Refusal? Cause) _pause;
    private (bool HasDeposit, bool IsPending) _reported;
    private string? _loggedObstacle;
    private bool _isCreditRefused;

    /// <summary>Whether payments cause escrow deposits.</summary>
    public bool IsAutomatic => Context.MayDeposit(State.Payee);

    public bool IsOpening => !State.IsOpen && IsBusy;

    /// <summary>Whether a deposit is being planned or executed right now.</summary>
    public bool IsBusy => IsPlanning || _executing is { IsCompleted: false };

    /// <summary>Whether the channel list needs this channel's deposits, even if they are unchanged.</summary>
    public bool IsReportDue { get; set; }

    private bool IsPlanning => _planning is { IsCompleted: false };

    private bool IsPending => State is { ToppingUpMicro: > 0 } or { Funded: true, IsOpen: false };

    private PayerChannelState State => machine.State;

    private PayerContext Context => machine.Context;

    private ulong NewExpiry => machine.Now + (ulong)ChannelLimits.DepositLifetime.TotalSeconds;

    public void Advance()
    {
        if (_retrying.IsCompleted && IsPending)
        {
            _retrying = RetryAsync();
        }

        // A deposit that is being planned has a reservation that the state does not show yet.
        var current = (State.HasDeposit, IsPending && State.UsesEscrow);
        if (!IsPlanning && (IsReportDue || _reported != current))
        {
            IsReportDue = false;
            _reported = current;
            _ = ReportAsync(State.ToDepositReport());
        }
    }

    /// <summary>Decides how to handle a payment. A credit channel first checks periodically whether a funded channel can replace it.</summary>
    public PayDecision Decide(PayerChannelCommands.Pay pay) =>
        State.Decide(pay) switch
        {
            PayDecision.Issue when State.IsFunding && _isCreditRefused => new PayDecision.Wait(),
            PayDecision.Issue
                when State is { Funded: false, InFlight.IsEmpty: true, ToppingUpMicro: 0 }
                    && pay is { IsDepositOnly: false, IsFromToken: false }
                    && machine.Clock >= _nextCheck
                    && IsAutomatic => new PayDecision.QueryCredit(),
            var decision => decision,
        };

    /// <summary>Reacts to a refused voucher. The payee may have closed the channel, or used up its credit allowance.</summary>
    public void OnVoucherRefused()
    {
        _nextCheck = default;
        _isCreditRefused = true;
        _ = machine.Closing.DetectClosureAsync();
    }

    public void TopUpAhead(PayerChannelCommands.Pay pay) => TopUpAhead(pay.IsDepositOnly || pay.IsFromToken ? 0 : pay.Price.MicroUnits, pay.IsStream);

    /// <summary>Starts a top-up in the background if the deposit runs low, so that later payments do not wait for the chain.</summary>
    public void TopUpAhead(ulong priceMicro, bool isStream)
    {
        if (State.IsRunningLow(priceMicro, isStream, Context.Options.GetSellerLimitMicro(priceMicro)) && !IsBusy && machine.Clock >= _nextCheck && IsAutomatic)
        {
            _ = FundAsync(priceMicro, isStream);
        }
    }

    /// <summary>
    /// Makes one attempt to fund a payment. Returns a <see cref="Refusal"/> if it failed, a <see cref="CreditReport"/> if only credit remains, or null if
    /// the channel has changed and the payment must be decided again.
    /// </summary>
    public async Flow<object?> FundAsync(ulong priceMicro, bool isStream)
    {
        object? result;
        if (IsPending)
        {
            result = await ExecuteAsync();
        }
        else
        {
            if (!IsPlanning)
            {
                _planning = PlanAsync(priceMicro, isStream);
            }

            result = await _planning!;
        }

        var obstacle = result is CreditReport report ? report.Obstacle : result as Refusal;
        if (obstacle is not null && (result is CreditReport || State.Funded))
        {
            // Funds can arrive and a rate limit can end at any moment. Other obstacles last longer, and an unreachable node delays the payment that checks.
            var isBrief = obstacle.Code is ErrorCodes.PaymentOverDeposit or ErrorCodes.RateLimited;
            _nextCheck = machine.Clock + (isBrief ? ChannelLimits.BalanceCheckInterval : ChannelLimits.OfferCheckInterval);
            if (_loggedObstacle != obstacle.Message)
            {
                _loggedObstacle = obstacle.Message;
                machine.Log($"Cannot deposit for payments to {State.Payee}: {obstacle.Message}");
            }
        }

        return result;
    }

    /// <summary>Makes the attempt of <see cref="FundAsync"/> for a scoped token, which waits for another caller's deposit but starts none.</summary>
    public async Flow<object?> FundTokenAsync()
    {
        if (IsPending)
        {
            return await ExecuteAsync();
        }

        if (IsPlanning)
        {
            return await _planning!;
        }

        return await QueryCreditAsync();
    }

    /// <summary>Starts to fund a payment with credit. Returns a refusal if that is not possible.</summary>
    public Refusal? UseCredit(PayerChannelCommands.Pay pay, CreditReport report)
    {
        // A funded channel gives way to credit only if funds are lacking, not because of one expensive call or an unreachable node.
        if (State.Funded && report.Obstacle is { Code: not ErrorCodes.PaymentOverDeposit } obstacle)
        {
            return obstacle;
        }

        // Closing the channel would cost gas too.
        if (State.UsesEscrow && pay.IsFromToken)
        {
            return TokenCannotDeposit;
        }

        var (evt, refusal) = State.DecideOpenOrTopUp(
            pay,
            report.Credit,
            Context.Identity.Wallet.Address.Span,
            Context.NewSalt(),
            Context.Options.ChannelDepositMicro
        );
        machine.Append(evt);
        var remedy = (pay.IsDepositOnly ? null : report.Obstacle?.Message) ?? "To pay from a deposit instead, run 'hyperspace wallet fund'.";
        return refusal?.Code == ErrorCodes.PaymentOverDeposit && Context.IsStranger(State.Payee) ? new(refusal.Code, $"{refusal.Message} {remedy}") : refusal;
    }

    /// <summary>Draws more credit for a running stream. Returns null if its payment must be decided again.</summary>
    public async Flow<Refusal?> ExtendCreditAsync(ulong incrementMicro)
    {
        var depositMicro = State.DepositMicro;
        var terms = await QueryTermsAsync();
        if (terms.IsRefused)
        {
            return terms.Refusal;
        }

        var hasChannelChanged = IsPending || State.UsesEscrow || State.DepositMicro != depositMicro;
        if (hasChannelChanged)
        {
            return await ExecuteAsync();
        }

        var increase = Math.Min(Math.Max(incrementMicro, Context.Options.ChannelDepositMicro), terms.Value.Credit?.RoomMicro ?? 0);
        if (increase == 0 || depositMicro + increase < State.AcceptedMicro + State.InFlightMicro + incrementMicro)
        {
            return new Refusal(ErrorCodes.PaymentOverDeposit, "The stream has used up this peer's credit with the payee. Run 'hyperspace ledger settle'.");
        }

        return await TopUpAsync(new(State.ChannelKey, depositMicro + increase)) as Refusal;
    }

    public async Flow<object> OpenAsync(PayerChannelCommands.Open open)
    {
        if (await machine.Outcomes.ReconcileAsync() is { } failure)
        {
            return failure;
        }

        if (IsOpening)
        {
            return new Refusal(ErrorCodes.Conflict, "A channel to this payee is already being opened. List the channels again shortly.");
        }

        if (State.ValidateOpen(open) is { } invalid)
        {
            return invalid;
        }

        _planning = ProposeAsync(open);
        return await _planning ?? State.ToView();
    }

    public async Flow<object> TopUpAsync(PayerChannelCommands.TopUp topUp)
    {
        if (await machine.Outcomes.ReconcileAsync() is { } failure)
        {
            return failure;
        }

        var (begun, refusal) = State.Decide(topUp);
        machine.Append(begun is not null && State.Funded ? begun with { ValidBefore = NewExpiry } : begun);
        if (refusal is not null)
        {
            return refusal;
        }

        var unfinished = await ExecuteAsync();
        if (unfinished is not null)
        {
            return unfinished;
        }

        return await machine.ReplyAsync(State.ToView());
    }

    /// <summary>Makes or joins one attempt to complete the proposed opening or top-up. Returns null on success, or if there is none.</summary>
    public async Flow<Refusal?> ExecuteAsync(bool startsOnCredit = false)
    {
        if (_executing is null || _executing.IsCompleted)
        {
            _executing = AttemptAsync(startsOnCredit);
        }

        var refusal = await _executing;
        await machine.CommitAsync();
        return refusal;
    }

    public OpenChannel CreateOpening(ChannelTerms terms, bool isFunded = false) =>
        new()
        {
            Terms = terms,
            Binding = Context.Identity.Binding,
            Funded = isFunded,
        };

    private async Flow RetryAsync()
    {
        for (var retries = 0; IsPending; retries++)
        {
            var refusal = await ExecuteAsync();
            if (refusal is null)
            {
                return;
            }

            await machine.UntilAsync(() => !IsPending, machine.GetBackoff(retries));
        }
    }

    private async Flow ReportAsync(DepositCommands.Report report)
    {
        await machine.CommitAsync();
        if (IsPlanning)
        {
            IsReportDue = true;
            return;
        }

        if (await machine.RunAsync(new PayerEffect.UpdateList(report)) is Refusal failure)
        {
            machine.Log($"Failed to report the deposits of {State.ChannelKey}; will retry: {failure.Message}", isWarning: true);
        }
    }

    private async Flow<Reply<ChannelTermsReply>> QueryTermsAsync()
    {
        var terms = await machine.CallAsync<ChannelTermsReply>(new ChannelTermsQuery { Currency = State.ChannelKey.Currency.Code });
        return terms.IsRefused ? Explain(terms.Refusal, "ask the payee how much credit is available") : terms;
    }

    private async Flow<object?> QueryCreditAsync()
    {
        var terms = await QueryTermsAsync();
        return terms.IsRefused ? terms.Refusal : new CreditReport(terms.Value.Credit, TokenCannotDeposit);
    }

    private async Flow<object?> PlanAsync(ulong priceMicro, bool isStream)
    {
        var state = State;
        var terms = await QueryTermsAsync();
        if (terms.Value is not { } offers)
        {
            return terms.Refusal;
        }

        if (!IsAutomatic || machine.Clock < _pause.Until)
        {
            return new CreditReport(offers.Credit, IsAutomatic ? _pause.Cause : null);
        }

        // The batch escrow would accept a top-up for a channel that the payee has closed, and only a withdrawal could return it.
        if (await machine.Closing.DetectClosureAsync())
        {
            return null;
        }

        var target = state.GetTargetMicro(priceMicro, isStream, Context.Options.GetSellerLimitMicro(priceMicro), machine.Vouchers.WaitingMicro);
        var planned = await machine.RunAsync(new PayerEffect.Plan(state, offers, priceMicro, target));
        if (planned is not DepositPlan plan)
        {
            return new CreditReport(offers.Credit, (Refusal)planned);
        }

        IsReportDue = true;
        machine.Append(State.Decide(plan, NewExpiry));
        return await ExecuteAsync(startsOnCredit: plan.AwaitsConfirmations);
    }

    private async Flow<object?> ProposeAsync(PayerChannelCommands.Open open)
    {
        var response = await machine.CallAsync<ChannelTermsReply>(new ChannelTermsQuery { Currency = open.Deposit.Currency.Code, ChainId = open.ChainId ?? 0 });
        if (response.Value is not { Terms: { } terms, Binding: { } binding } offers)
        {
            return response.IsRefused
                ? Explain(response.Refusal, "get the payment terms from the payee")
                : new Refusal(ErrorCodes.ChannelRefused, $"The payee refused to provide payment terms: {Truncate(response.Value.RefusedMessage)}");
        }

        if (open.ChainId is not null)
        {
            var source = await machine.RunAsync(new PayerEffect.SelectEscrow(offers, open.Deposit.MicroUnits));
            if (source is Refusal unfunded)
            {
                return unfunded;
            }

            terms = (source as DepositPlanner.Source)?.Offer ?? terms;
        }

        var (proposed, refusal) = State.Decide(open, terms, binding, Context.Identity.Wallet.Address.Span, Context.NewSalt(), offers.Credit);
        machine.Append(proposed is { Funded: true } ? proposed with { ValidBefore = NewExpiry } : proposed);
        if (refusal is not null)
        {
            return refusal;
        }

        return await ExecuteAsync();
    }

    private async Flow<Refusal?> AttemptAsync(bool startsOnCredit)
    {
        await machine.UntilAsync(() => State.IsOpen || !machine.Outcomes.IsComparing);
        var state = State;
        if (state is not { Terms: { } terms } || state is { IsOpen: true, ToppingUpMicro: 0 } or { IsOpeningWithVouchers: true })
        {
            return null;
        }

        // The change is persisted before tokens move or the payee learns of it, so that a restart can complete it.
        await machine.CommitAsync();
        if (!state.IsOpen)
        {
            var unlisted = await machine.ListAsync();
            if (unlisted is not null)
            {
                return unlisted;
            }
        }

        if (startsOnCredit && state is { IsOpen: false, Funded: true })
        {
            var hasStarted = await TryStartOnCreditAsync(terms);
            if (hasStarted)
            {
                return null;
            }
        }

        // The deposit comes before its announcement, because the payee looks for it in the escrow.
        EscrowResult? deposit = null;
        if (state.UsesEscrow)
        {
            deposit = await DepositAsync(state);
        }

        Reply<ChannelReply> response;
        if (deposit?.Refusal is { } undeposited)
        {
            response = undeposited;
        }
        else
        {
            response = await AnnounceAsync(state);
        }

        // Reconciliation may have completed the top-up or replaced the channel in the meantime.
        if (!terms.Equals(State.Terms) || (state.IsOpen, state.ToppingUpMicro) != (State.IsOpen, State.ToppingUpMicro))
        {
            return null;
        }

        return RecordAttempt(deposit, response);
    }

    private Refusal? RecordAttempt(EscrowResult? deposit, Reply<ChannelReply> response)
    {
        var (evt, refusal) = State.DecideDeposited(deposit, response, State.IsIdleFor(machine.Closing.PayeeTimeout, machine.Now));
        machine.SetProblem(evt is null && State.UsesEscrow ? $"The deposit with {State.Payee} is not complete. {refusal!.Message}" : null);
        machine.Append(evt);
        if (deposit is { IsFailed: true })
        {
            // Without a pause, a deposit that cannot reach the chain would keep every payment from using credit.
            _pause = (machine.Clock + ChannelLimits.DepositBackoff, new Refusal(ErrorCodes.PaymentOverDeposit, refusal!.Message));
        }

        return refusal;
    }

    /// <summary>Asks the payee to accept the funded channel's vouchers on credit until the deposit is final. The deposit then covers them too.</summary>
    private async Flow<bool> TryStartOnCreditAsync(ChannelTerms terms)
    {
        var response = await machine.CallAsync<ChannelReply>(new OpenChannel(CreateOpening(terms)) { DepositPending = true });
        _isCreditRefused = response.Value?.Standing is not { Known: true, Open: true };
        if (!_isCreditRefused)
        {
            machine.Append(State.DecideStartOnCredit());
        }

        return !_isCreditRefused;
    }

    /// <summary>Moves the tokens. The result is a failure only if the escrow confirms that the deposit is missing.</summary>
    private async Flow<EscrowResult> DepositAsync(PayerChannelState state)
    {
        var (from, to) = state is { IsOpen: true, Funded: true } ? (state.DepositMicro, state.ToppingUpMicro) : (0, state.DepositMicro);

        // The channel list must know of the deposit first, because it restarts this channel after a crash.
        var listed = await machine.RunAsync(new PayerEffect.UpdateList(state.ToDepositReport()));
        if (listed is Refusal unlisted)
        {
            return EscrowResult.Pending(unlisted.Message);
        }

        var result = await machine.RunAsync(new PayerEffect.Deposit(state.Terms!, from, to, state.ValidBefore));
        var evidence = result;
        if (result is EscrowResult { IsFailed: true })
        {
            evidence = await machine.RunAsync(new PayerEffect.ReadEscrow(state.Terms!));
        }

        return evidence switch
        {
            Refusal unknown => EscrowResult.Pending(unknown.Message),
            EscrowChannel held when held.Deposit >= to => new EscrowResult(null),
            _ => (EscrowResult)result,
        };
    }

    /// <summary>Sends the opening or top-up to the payee. A rejected escrow deposit is retried briefly, because the payee's node may lag.</summary>
    private async Flow<Reply<ChannelReply>> AnnounceAsync(PayerChannelState state)
    {
        var isFirst = !state.IsOpen || state.IsFunding;
        IMessage request = new TopUpChannel { ChannelId = ByteString.CopyFrom(ChannelIds.Compute(state.Terms!)), DepositMicro = state.ToppingUpMicro };
        if (isFirst)
        {
            ChannelFaults.Hit(ChannelFaults.PayerFunded);
            request = CreateOpening(state.Terms!, state.UsesEscrow);
        }

        var response = await machine.CallAsync<ChannelReply>(request);
        for (var retry = 0; retry < MaxAcknowledgmentRetries && state.UsesEscrow && response.Value?.RefusedCode == ErrorCodes.ChannelRefused; retry++)
        {
            await machine.DelayAsync(machine.GetBackoff(retry));
            response = await machine.CallAsync<ChannelReply>(request);
        }

        ChannelFaults.Hit(isFirst ? ChannelFaults.PayerOpenAnswered : ChannelFaults.PayerTopUpAnswered);
        return response;
    }
}
