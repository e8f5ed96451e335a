using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The deposit of one incoming channel: opening, top-ups, escrow reads, claims, closing and payouts. Runs inside the channel's actor.</summary>
internal sealed class PayeeDeposit(PayeeChannelActor actor, PayeeContext payee, IReadOnlyActorRegistry registry)
{
    // The channel and the channel list each write a row. An opening also counts its large terms and the two rows of the close.
    private const int RowsPerTopUp = 2;
    private const int RowsPerOpening = 6;

    private static readonly TimeSpan PayoutWait = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan PayoutPollInterval = TimeSpan.FromSeconds(1);

    // The loop that repeats the close, its current attempt, and the loop that forwards payouts.
    private Flow _closing = Flow.Completed;
    private Flow _closeAttempt = Flow.Completed;
    private Flow _forwarding = Flow.Completed;

    // Escrow reads are numbered as they start. The newest is the successful read with the highest number.
    private long _startedReads;
    private (long Number, ulong At, EscrowChannel? Escrow) _newestRead;

    // Shared by concurrent first vouchers, which all carry the same opening.
    private Task<Refusal?>? _openingQuota;

    /// <summary>The current time, in Unix seconds.</summary>
    public ulong Now => (ulong)payee.Time.GetUtcNow().ToUnixTimeSeconds();

    public bool IsIdle => _closeAttempt.IsCompleted && State.Escrow.PayoutDueMicro == 0;

    private ChannelMachine<PayeeChannelState> Machine => actor.Machine;

    private PayeeChannelState State => Machine.State;

    private bool IsCloseDue => State is { Phase: ChannelPhase.Closing, OnChain: true, CloseError: null };

    /// <summary>Starts the background work that the state calls for.</summary>
    public void Advance()
    {
        if (_closing.IsCompleted && IsCloseDue)
        {
            _closing = CloseAsync();
        }

        if (_forwarding.IsCompleted && State.Escrow.PayoutDueMicro > 0)
        {
            _forwarding = ForwardAsync();
        }
    }

    public async Flow<object> OpenAsync(PayeeChannelCommands.Open open)
    {
        var isNew = State.Terms is null && ChannelIds.AreWellFormed(open.Terms);
        if (isNew && open.IsDepositPending)
        {
            // Only a stranger has an allowance. A stream that started anyway could exhaust it before the deposit is final.
            var reading = ChannelListActor.GetStrangerAllowanceAsync(open.PayerPeerId.Value, payee.Quotas, registry);
            var allowanceMicro = await actor.AwaitAsync(reading, failure: _ => 0UL);
            if (allowanceMicro < open.Terms.DepositMicro)
            {
                return new Refusal(
                    ErrorCodes.ChannelRefused,
                    "Today's credit allowance does not cover the deposit. Open the channel once the deposit is final."
                );
            }
        }

        // The escrow is read for a new channel, and for a known channel whose payer announces a deposit that this peer has not seen yet.
        var isKnownEscrowChannel = open.RequiresEscrow && open.Terms.Equals(State.Terms);
        var announcesDeposit = isKnownEscrowChannel && (!State.OnChain || State.DepositMicro < open.Terms.DepositMicro);
        var termsToRead = isNew || announcesDeposit ? open.Terms : null;
        var reply = await ReadAndOpenAsync(termsToRead, escrow => State.Decide(open, payee.GetMatchingTerms(open.Terms), escrow), open.MustBeFirst);
        if (open.RequiresEscrow && reply is PayeeChannelView { OnChain: false })
        {
            return new Refusal(ErrorCodes.ChannelRefused, PayeeChannelState.NotInEscrow);
        }

        return reply;
    }

    public async Flow<object> OpenAsync(PayeeChannelCommands.OpenBatch open)
    {
        if (State.Validate(open, payee.GetMatchingTerms(open.Terms)) is { } invalid)
        {
            return invalid;
        }

        return await ReadAndOpenAsync(open.Terms, escrow => State.Decide(open, payee.GetMatchingTerms(open.Terms), escrow));
    }

    public async Flow<object> OpenAsync(PayeeChannelCommands.OpenOnChain open)
    {
        // A batch channel cannot be opened from its ID alone, because the escrow does not store the channel's configuration.
        var contract = payee.Escrows.All.FirstOrDefault(e => e.Chain.ChainId == open.ChainId && e.Domain == open.Domain && e.Domain != ChannelDomain.Batch);
        if (contract is null || !ChannelIds.IsValidId(open.ChannelId.Value))
        {
            return new Refusal(ErrorCodes.ChannelRefused, $"This peer does not accept that type of channel on chain {open.ChainId}.");
        }

        var offer = payee.GetOffer(contract);
        var terms = new ChannelTerms
        {
            ChainId = open.ChainId,
            Escrow = offer.Escrow,
            Token = offer.Token,
            Domain = offer.Domain,
        };
        var termsToRead = State.Terms is null ? terms : null;
        return await ReadAndOpenAsync(termsToRead, escrow => State.Decide(open, offer, escrow));
    }

    public async Flow<object> TopUpAsync(PayeeChannelCommands.TopUp topUp)
    {
        // More money in an escrow must show on the chain, and more credit must be admitted.
        Refusal? refusal = null;
        if (State.OnChain && topUp.DepositMicro > State.DepositMicro)
        {
            refusal = await ObserveAsync(State.Terms);
        }
        else if (State.Decide(topUp).Event is not null)
        {
            refusal = await AdmitAsync(topUp.PayerId, State.ToAmount(topUp.DepositMicro));
        }

        if (refusal is not null)
        {
            return refusal;
        }

        return await actor.ReplyAsync(State.Decide(topUp));
    }

    public async Flow<object> RefreshAsync()
    {
        var unread = await ObserveAsync(State.Terms);
        if (unread is not null)
        {
            return unread;
        }

        return await GetAsync();
    }

    public async Flow<object> EndClaimAsync(EarningsCommands.EndClaim end)
    {
        if (end.Refusal is null)
        {
            var unread = await ObserveAsync(State.Terms, (escrow, at) => State.ObserveClaimed(escrow, end.TransactionHash, at));
            if (unread is not null)
            {
                return unread;
            }

            return await GetAsync();
        }

        // The error of a pending operation is not persisted, because the operation is repeated for as long as the problem lasts.
        Update(State.Escrow with { Error = end.Refusal.Message });
        var hasFailed = end.Refusal.Code == ErrorCodes.ChannelRefused && State.Escrow.Claim is not null;
        if (hasFailed)
        {
            Machine.Append(new PayeeChannelEvents.ClaimEnded(end.Refusal.Message));
        }

        return await GetAsync();
    }

    public async Flow<object> AwaitCloseAsync()
    {
        await _closeAttempt;
        return await GetAsync();
    }

    /// <summary>Reads the escrow and records its state, by default with <see cref="PayeeDepositRules.Observe"/>. Returns null on success.</summary>
    public async Flow<Refusal?> ObserveAsync(ChannelTerms? terms, Func<EscrowChannel?, ulong, PayeeDecision>? observe = null)
    {
        var number = ++_startedReads;
        var startedAt = Now;
        var (escrow, refusal) = await actor.AwaitAsync(ReadAsync(State, terms), e => (null, new Refusal(ErrorCodes.PeerUnreachable, e.Message)));
        if (refusal is not null)
        {
            return refusal;
        }

        // Reads can finish out of order, and an older read could restore a deposit that has been refunded.
        if (number >= _newestRead.Number)
        {
            _newestRead = (number, startedAt, escrow);
        }

        Record(_newestRead.Escrow, _newestRead.At, observe);
        return null;
    }

    /// <summary>Applies an escrow read to the state, and starts to persist the resulting event.</summary>
    private void Record(EscrowChannel? escrow, ulong at, Func<EscrowChannel?, ulong, PayeeDecision>? observe)
    {
        Update(State.Escrow with { ReadAt = at, HasPayoutAddress = State.OnChain && FindPayoutAddress() is not null });

        // A close in flight ends the channel, because only its result has the transaction hash.
        var isLeftToClose = observe is null && !_closeAttempt.IsCompleted && escrow is { Finalized: true };
        if (!isLeftToClose)
        {
            var decision = observe is null ? State.Observe(escrow, at) : observe(escrow, at);
            Machine.Append(decision.Event);
        }

        _ = Machine.CommitAsync();
    }

    private Flow<object> GetAsync() => actor.ReplyAsync(State.Decide(new PayeeChannelCommands.Get(State.ChannelId, RequestId: null)));

    private void Update(PayeeEscrowState escrow) => Machine.State = State with { Escrow = escrow };

    private async Task<(EscrowChannel? State, Refusal? Refusal)> ReadAsync(PayeeChannelState state, ChannelTerms? terms)
    {
        if (terms is null || payee.Escrows.Find(terms) is not { } escrow)
        {
            return (null, state.OnChain ? Escrows.NotConfigured(terms!).Refusal : null);
        }

        using var deadline = new CancellationTokenSource(ChannelLimits.ChainTimeout, payee.Time);

        // Only a new channel verifies the contract. A check that fails later, for example after the token changes its domain, must not hide a withdrawal.
        if (!state.OnChain && escrow.Domain == ChannelDomain.Batch)
        {
            var unverified = await escrow.VerifyAsync(deadline.Token);
            if (unverified is not null)
            {
                return (null, unverified);
            }
        }

        return await escrow.ReadAsync(new EscrowTarget(state.ChannelId, terms), deadline.Token);
    }

    /// <summary>Reads the escrow if terms are given, admits a new channel, and replies with the decision.</summary>
    private async Flow<object> ReadAndOpenAsync(ChannelTerms? termsToRead, Func<EscrowChannel?, PayeeDecision> decide, bool mustBeFirst = false)
    {
        if (termsToRead is not null)
        {
            var unread = await ObserveAsync(termsToRead);
            if (unread is not null)
            {
                return unread;
            }
        }

        // This first decision is not applied. It shows whether a channel would open, whose credit the channel list must admit first.
        var escrow = _newestRead.Escrow;
        if (GetFirstEvent(decide(escrow)) is PayeeChannelEvents.Opened opened)
        {
            var credit = new Amount(opened.OnChain ? 0 : opened.Terms.DepositMicro, Currency.Parse(opened.Terms.Currency));
            var unadmitted = await AdmitAsync(opened.PayerPeerId, credit, mustBeFirst);
            if (unadmitted is not null)
            {
                return unadmitted;
            }
        }

        // Other messages may have changed the state during the admission, so the decision is made again.
        return await actor.ReplyAsync(decide(escrow));
    }

    private static object? GetFirstEvent(PayeeDecision decision) => decision.Event is ChannelBatch batch ? batch.Events[0] : decision.Event;

    /// <summary>Reserves part of the payer's credit at the channel list, which tracks all of the payer's channels. Returns null on success.</summary>
    private async Flow<Refusal?> AdmitAsync(PayerId payer, Amount credit, bool mustBeFirst = false)
    {
        var needsQuota = !credit.IsZero && payee.Quotas.IsStranger(payer.Value);
        if (needsQuota)
        {
            var refusal = await actor.AwaitAsync(TakeJournalQuotaAsync());
            if (refusal is not null)
            {
                return refusal.Code == ErrorCodes.StrangerQuotaExceeded ? new Refusal(ErrorCodes.ChannelRefused, refusal.Message) : refusal;
            }
        }

        return await actor.AskListAsync(new ChannelListCommands.AdmitPayee(State.ChannelId, payer.Value, credit) { MustBeFirst = mustBeFirst });
    }

    private Task<Refusal?> TakeJournalQuotaAsync()
    {
        if (State.Terms is not null)
        {
            return payee.Quotas.StrangerJournal.TakeAsync(RowsPerTopUp * PayeeChannelActor.RowBytes).AsTask();
        }

        // An opening takes its quota once, so a pending or granted request is reused.
        if (_openingQuota is { IsCompleted: false } or { IsCompletedSuccessfully: true, Result: null })
        {
            return _openingQuota;
        }

        _openingQuota = payee.Quotas.StrangerJournal.TakeAsync(RowsPerOpening * PayeeChannelActor.RowBytes).AsTask();
        return _openingQuota;
    }

    private async Flow CloseAsync()
    {
        for (var retries = 1; IsCloseDue; retries++)
        {
            _closeAttempt = SubmitCloseAsync(State);
            await _closeAttempt;

            // Gas can take days to arrive. The watcher claims earnings at risk regardless of this backoff.
            var factor = Math.Clamp(retries / 2, 1, ChannelLimits.MaxCloseRetryDelay / ChannelLimits.CloseRetryDelay);
            await Machine.UntilAsync(() => !IsCloseDue, ChannelLimits.CloseRetryDelay * factor);
        }
    }

    /// <summary>Submits the final claim to the escrow. Repeating an attempt does not send a second transaction.</summary>
    private async Flow SubmitCloseAsync(PayeeChannelState state)
    {
        // The close is persisted before its transaction is sent, so that a restart resumes it.
        await Machine.CommitAsync();
        var result = await actor.AwaitAsync(SendFinalClaimAsync(state), e => EscrowResult.Pending(e.Message));
        if (result.Refusal is null)
        {
            ChannelFaults.Hit(ChannelFaults.PayeeCloseSubmitted);
            await ObserveAsync(State.Terms, (seen, at) => State.ObserveClosed(seen, result.TransactionHash, at));
        }
        else if (result.IsFailed && State.Phase == ChannelPhase.Closing)
        {
            // The payer may have withdrawn in the meantime. Reading the escrow detects that case.
            _ = Machine.CommitAsync(new PayeeChannelEvents.ClosingFailed(result.Refusal.Message));
            _ = ObserveAsync(State.Terms);
        }
        else
        {
            Update(State.Escrow with { Error = result.Refusal.Message });
        }
    }

    private Task<EscrowResult> SendFinalClaimAsync(PayeeChannelState state)
    {
        var claim = state.GetFinalClaim();
        if (payee.Escrows.Find(state.Terms!) is not { } escrow)
        {
            return Task.FromResult(Escrows.NotConfigured(state.Terms!));
        }

        // A refund is signed only together with the full claim. If the deposit was misreported as too low, a refund would give away the rest of the earnings.
        var isPartialClaim = claim.TotalMicro < state.FinalMicro;
        if (isPartialClaim)
        {
            return escrow.ClaimAsync([claim with { Attempt = state.ClosingAttempts }]);
        }

        return escrow.CloseAsync(claim, state.ClosingAttempts);
    }

    /// <summary>Returns the configured payout address, or null if there is none or the escrow already pays it.</summary>
    private string? FindPayoutAddress() =>
        payee.Escrows.Find(State.Terms!)?.Chain.PayoutAddress is { } payout && !payout.Span.SequenceEqual(State.Terms!.Payee.Span)
            ? Hex.Encode(payout.Span)
            : null;

    /// <summary>Forwards earnings to the payout address, because our own escrow pays only the wallet. Each transfer has its own persisted ID.</summary>
    private async Flow ForwardAsync()
    {
        while (State.Escrow.PayoutDueMicro > 0)
        {
            if (State.Escrow.Payout is null && FindPayoutAddress() is { } to)
            {
                Machine.Append(new PayeeChannelEvents.PayoutBegun(State.Escrow.PayoutDueMicro, to));
            }

            // The payout is persisted before its transfer is sent, so that a restart repeats the same transfer instead of making another.
            await Machine.CommitAsync();
            var (endedMicro, error) = await actor.AwaitAsync(TransferAsync(State), e => (null, e.Message));
            Update(State.Escrow with { PayoutError = error });
            if (endedMicro is { } ended)
            {
                ChannelFaults.Hit(ChannelFaults.PayeePayoutSubmitted);
                await Machine.CommitAsync(new PayeeChannelEvents.PayoutEnded(ended));
            }

            // Each failed transfer adds journal events and can cost gas, so the next one waits. Success or new earnings end the wait.
            var pendingDelay = error is null ? PayoutPollInterval : ChannelLimits.CloseRetryDelay;
            var delay = endedMicro is null ? pendingDelay : ChannelLimits.PayoutRetryDelay;
            var settledMicro = State.SettledMicro;
            await Machine.UntilAsync(() => endedMicro > 0 || State.SettledMicro > settledMicro, delay);
        }
    }

    /// <summary>Returns the amount that is no longer due, which is null while the transfer is pending and zero if it failed.</summary>
    private async Task<(ulong? EndedMicro, string? Error)> TransferAsync(PayeeChannelState state)
    {
        if (state.Escrow.Payout is not var (micro, to))
        {
            if (payee.Escrows.Find(state.Terms!) is null)
            {
                return (EndedMicro: null, Escrows.NotConfigured(state.Terms!).Refusal!.Message);
            }

            // If the owner has removed the payout address, the earnings stay in the wallet.
            return (state.Escrow.PayoutDueMicro, Error: null);
        }

        var order = new TransferOrder($"payout-{state.ChannelId}-{state.Escrow.Payouts}", state.Terms!.ChainId, Hex.Checksummed(Hex.Parse(to)), micro);
        if (!registry.TryGet<ActorKeys.TokenTransfers>(out var transfers))
        {
            return (EndedMicro: null, "The peer is still starting.");
        }

        var reply = await transfers.AskEntityAsync<TokenTransferView>(new TokenTransferCommands.Forward(order), PayoutWait);
        return reply switch
        {
            { Value.Status: TokenTransferStatus.Confirmed } or { Refusal.Code: ErrorCodes.AlreadyServed } => (micro, null),
            { Value: { Status: TokenTransferStatus.Failed } failed } => (0, failed.Error),
            _ => (null, reply.Refusal?.Message ?? reply.Value?.Error),
        };
    }
}
