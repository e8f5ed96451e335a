using Akka.Actor;
using Hyperspace.Actors.Chain;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Escrow reads, claims and closing.</content>
internal sealed partial class PayeeChannelActor
{
    private readonly List<IActorRef> _closeWaiters = [];
    private bool _isClosing;
    private int _closeRetries;
    private long _startedReads;
    private EscrowReading? _newestReading;

    // Shared by the payments that find the escrow state too old.
    private Task<EscrowReading>? _staleRead;

    private ulong Now => (ulong)_payee.Time.GetUtcNow().ToUnixTimeSeconds();

    private void RegisterEscrowHandlers()
    {
        Command<PayeeChannelCommands.Refresh>(refresh => ReadEscrow(refresh, State.Terms));
        Command<EscrowRead>(OnEscrowRead);
        Command<EarningsCommands.Get>(get => PersistAndReply(State.Decide(get, Now)));
        Command<EarningsCommands.BeginClaim>(begin => PersistAndReply(State.Decide(begin, Now)));
        Command<EarningsCommands.EndClaim>(EndClaim);
        Command<PayeeChannelCommands.Close>(close => PersistAndReply(State.Decide(close, _payee.Self)));
        Command<PayeeChannelCommands.AwaitClose>(AwaitClose);
        Command<CloseSubmitted>(submitted => OnCloseTransaction(submitted.Result));
        Command<RetryClose>(_ => CloseInEscrow());
    }

    /// <summary>Reads the channel's state from the escrow, and then resumes the command with an <see cref="EscrowRead"/> message.</summary>
    private void ReadEscrow(object command, ChannelTerms? terms) => Resume(command, StartRead(terms));

    private void RetryAfterRead(object payment) =>
        Resume(new StalePayment(payment), _staleRead = _staleRead is { IsCompleted: false } ? _staleRead : StartRead(State.Terms));

    private void Resume(object command, Task<EscrowReading> reading) =>
        Suspend(
            (command as StalePayment)?.Command ?? command,
            reading,
            success: result => new EscrowRead(command, result),
            failure: e => new EscrowRead(command, new EscrowReading(0, 0, null, new Refusal(ErrorCodes.PeerUnreachable, e.Message)))
        );

    private Task<EscrowReading> StartRead(ChannelTerms? terms)
    {
        var reading = new EscrowReading(++_startedReads, Now, null, null);
        return terms is not null && _payee.Escrows.Find(terms) is { } escrow
            ? ReadAsync(escrow, new EscrowTarget(State.ChannelId, terms), reading, isNew: !State.OnChain)
            : Task.FromResult(reading with { Refusal = State.OnChain ? Escrows.NotConfigured(terms!).Refusal : null });
    }

    private async Task<EscrowReading> ReadAsync(IEscrow escrow, EscrowTarget channel, EscrowReading reading, bool isNew)
    {
        using var deadline = new CancellationTokenSource(ChannelLimits.ChainTimeout, _payee.Time);

        // A check that fails later, for example after the token changes its domain, must not hide a withdrawal.
        if (isNew && escrow.Domain == ChannelDomain.Batch && await escrow.VerifyAsync(deadline.Token).ConfigureAwait(false) is { } unverified)
        {
            return reading with { Refusal = unverified };
        }

        var (state, refusal) = await escrow.ReadAsync(channel, deadline.Token).ConfigureAwait(false);
        return reading with { Escrow = state, Refusal = refusal };
    }

    private void OnEscrowRead(EscrowRead read)
    {
        if (read.Reading.Refusal is { } refusal)
        {
            OnReadFailed(read.Command, refusal);
            return;
        }

        // Reads can finish out of order, and an older read could restore a deposit that has been refunded.
        _newestReading = _newestReading?.Number > read.Reading.Number ? _newestReading : read.Reading;
        var (escrow, at) = (_newestReading.Escrow, _newestReading.At);
        UpdateTransientState(state =>
            state with
            {
                Escrow = state.Escrow with { ReadAt = at, HasPayoutAddress = state.OnChain && FindPayoutAddress() is not null },
            }
        );
        var observed = read.Command switch
        {
            EarningsCommands.EndClaim claim => State.ObserveClaimed(escrow, claim.TransactionHash, at),
            EscrowResult close => State.ObserveClosed(escrow, close.TransactionHash, at),

            // The close in flight ends the channel, because only its result has the transaction hash.
            _ when _isClosing && escrow is { Finalized: true } => new PayeeDecision(null, State.ToView()),
            _ => State.Observe(escrow, at),
        };
        if (read.Command is PayeeChannelCommands.Refresh or EarningsCommands.EndClaim)
        {
            PersistAndReply(observed);
            return;
        }

        Commit(observed.Event, () => { }, _ => { });
        switch (read.Command)
        {
            case EscrowResult:
                EndCloseAttempt();
                break;
            case StalePayment stale:
                ReceiveCommand(stale.Command);
                break;
            case PayeeChannelCommands.TopUp topUp:
                PersistAndReply(State.Decide(topUp));
                break;
            default:
                ResumeOpening(read.Command, escrow);
                break;
        }
    }

    private void OnReadFailed(object command, Refusal refusal)
    {
        switch (command)
        {
            case EscrowResult:
                EndCloseAttempt();
                break;
            case StalePayment:
                PersistAndReply(
                    State.RefuseVoucher(
                        null,
                        ErrorCodes.PeerUnreachable,
                        $"The payee cannot confirm that the escrow still holds the deposit. Nothing was charged. Try again later. {refusal.Message}"
                    )
                );
                break;
            default:
                Sender.Tell(refusal);
                break;
        }
    }

    private void EndClaim(EarningsCommands.EndClaim end)
    {
        if (end.Refusal is null)
        {
            ReadEscrow(end, State.Terms);
        }
        else if (end.Refusal.Code == ErrorCodes.ChannelRefused && State.Escrow.Claim is not null)
        {
            CommitAndReply(new PayeeChannelEvents.ClaimEnded(end.Refusal.Message), State.ToView());
        }
        else
        {
            SetPendingError(end.Refusal);
            PersistAndReply(State.Decide(new PayeeChannelCommands.Get(end.ChannelId, null)));
        }
    }

    // Not persisted, because a pending operation is repeated for as long as the problem lasts.
    private void SetPendingError(Refusal pending) => UpdateTransientState(state => state with { Escrow = state.Escrow with { Error = pending.Message } });

    private void AwaitClose(PayeeChannelCommands.AwaitClose wait)
    {
        if (_isClosing && _closeWaiters.Count < ChannelLimits.MaxWaitingStreams)
        {
            _closeWaiters.Add(Sender);
        }
        else
        {
            PersistAndReply(State.Decide(new PayeeChannelCommands.Get(wait.ChannelId, null)));
        }
    }

    /// <summary>Submits the final claim to the escrow. Calling this method again does not send a second transaction.</summary>
    private void CloseInEscrow()
    {
        if (State is not { Phase: ChannelPhase.Closing, OnChain: true, CloseError: null, Terms: { } terms } || _isClosing)
        {
            return;
        }

        _isClosing = true;
        var claim = State.GetFinalClaim();

        // A refund is signed only together with the full claim. If the deposit was misreported as too low, a refund would give away the rest of the earnings.
        var closing =
            _payee.Escrows.Find(terms) is not { } escrow ? Task.FromResult(Escrows.NotConfigured(terms))
            : claim.TotalMicro < State.FinalMicro ? escrow.ClaimAsync([claim with { Attempt = State.ClosingAttempts }])
            : escrow.CloseAsync(claim, State.ClosingAttempts);
        closing.PipeTo(Self, success: result => new CloseSubmitted(result), failure: e => new CloseSubmitted(EscrowResult.Pending(e.Message)));
    }

    private void OnCloseTransaction(EscrowResult result)
    {
        if (result.Refusal is null)
        {
            ChannelFaults.Hit(ChannelFaults.PayeeCloseSubmitted);
            ReadEscrow(result, State.Terms);
            return;
        }

        if (result.IsFailed && State.Phase == ChannelPhase.Closing)
        {
            // The payer may have withdrawn in the meantime. Reading the escrow detects that case.
            Commit(
                new PayeeChannelEvents.ClosingFailed(result.Refusal.Message),
                () => Self.Tell(new PayeeChannelCommands.Refresh(State.ChannelId), ActorRefs.Nobody),
                _ => { }
            );
        }
        else
        {
            SetPendingError(result.Refusal);
        }

        EndCloseAttempt();
    }

    private void EndCloseAttempt()
    {
        _isClosing = false;
        if (State is { Phase: ChannelPhase.Closing, CloseError: null })
        {
            // Gas can take days to arrive. The watcher claims earnings at risk regardless of this backoff.
            var factor = Math.Clamp(++_closeRetries / 2, 1, ChannelLimits.MaxCloseRetryDelay / ChannelLimits.CloseRetryDelay);
            Timers.StartSingleTimer(nameof(RetryClose), new RetryClose(), ChannelLimits.CloseRetryDelay * factor);
        }
        else
        {
            _closeRetries = 0;
        }

        var (waiters, view) = (_closeWaiters.ToList(), State.ToView());
        _closeWaiters.Clear();
        Commit(null, () => waiters.ForEach(waiter => waiter.Tell(view)), failure => waiters.ForEach(waiter => waiter.Tell(failure)));
    }

    private sealed record RetryClose : INotInfluenceReceiveTimeout;

    private sealed record CloseSubmitted(EscrowResult Result);

    /// <summary>A payment that waits for the escrow to be read.</summary>
    private sealed record StalePayment(object Command);

    /// <summary>The result of an escrow read, with the read's sequence number and its start time in Unix seconds.</summary>
    private sealed record EscrowReading(long Number, ulong At, EscrowChannel? Escrow, Refusal? Refusal);

    /// <summary>A message with the result of an escrow read, together with the command that is waiting for it.</summary>
    private sealed record EscrowRead(object Command, EscrowReading Reading);
}
