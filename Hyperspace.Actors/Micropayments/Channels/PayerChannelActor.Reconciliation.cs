using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>
/// Reconciles the journal with the payee, because the journal may be older after a restore from backup. The payee is queried once per process, before
/// anything is signed for a known channel. The same query resolves in-flight vouchers and requests credit.
/// </content>
internal sealed partial class PayerChannelActor
{
    private readonly Dictionary<string, SessionId?> _pendingQueries = new(StringComparer.Ordinal);
    private readonly List<(object Command, IActorRef Sender)> _postponed = [];
    private bool _isReconciled;

    private bool IsReconciliationDue => !_isReconciled && _waiting.Count + _postponed.Count + _pendingQueries.Count > 0;

    /// <summary>
    /// Wraps a command handler so that it runs only after the payer has reconciled its records with the payee's. The command is rejected if the payee is
    /// unreachable.
    /// </summary>
    private Action<TCommand> AfterReconciliation<TCommand>(Action<TCommand> handle)
        where TCommand : IPayerChannelMessage =>
        command =>
        {
            if (_isReconciled)
            {
                handle(command);
            }
            else if (_postponed.Count >= ChannelLimits.MaxWaiting)
            {
                Sender.Tell(
                    new Refusal(ErrorCodes.RateLimited, $"Too many commands are queued for this payee (maximum {ChannelLimits.MaxWaiting}). Try again later.")
                );
            }
            else
            {
                _postponed.Add((command, Sender));
                Reconcile();
            }
        };

    /// <summary>
    /// Starts comparing the payer's records with the payee's. If another request to the payee is in progress, the comparison starts after that request.
    /// </summary>
    private void Reconcile()
    {
        _firstVoucher = FirstVoucherPhase.Ended;
        if (!_isOpening && _runningOpenings.Count == 0)
        {
            _isOpening = true;
            var query = State.CreateReconciliationQuery();
            query.Opening = CreateOpening();
            ReconcileAsync(State, query).PipeTo(Self, failure: e => new ChannelsReported(query, null, new Refusal(ErrorCodes.PeerUnreachable, e.Message)));
        }
    }

    private async Task<ChannelsReported> ReconcileAsync(PayerChannelState state, ChannelsQuery query)
    {
        var (reply, failure) = await _payer.Payees.GetTermsAsync(state.Payee, state.ChannelKey.Currency.Code, chainId: 0, query).ConfigureAwait(false);
        if (reply is not { Channels.Count: > 0 })
        {
            return new ChannelsReported(query, reply, failure);
        }

        // Read escrow deposits from the chain instead of trusting the payee's report.
        using var deadline = new CancellationTokenSource(ChannelLimits.ChainTimeout, _payer.Time);
        var reported = reply.Channels.Take(ChannelLimits.MaxChannelsReported).ToList();
        reply.Channels.Clear();
        string? closingHash = null;
        foreach (var channel in reported)
        {
            if (!state.RequiresEscrowCheck(channel))
            {
                reply.Channels.Add(channel);
                continue;
            }

            var (escrowChannel, readError) = _payer.Escrows.Find(channel.Terms) is { } escrow
                ? await escrow.ReadAsync(EscrowTarget.FromTerms(channel.Terms), deadline.Token).ConfigureAwait(false)
                : default;
            if (readError is not null && state.IsEarlier(channel))
            {
                // The channel is checked again after the next restart.
                continue;
            }

            if (readError is not null)
            {
                return new ChannelsReported(query, null, new Refusal(ErrorCodes.PeerUnreachable, readError.Message));
            }

            if (state.ApplyEscrowState(channel, escrowChannel) is { } verified)
            {
                reply.Channels.Add(verified);
                if (state.IsCurrentChannel(verified.Standing) && verified.Standing.Closed)
                {
                    closingHash = await FindLastTransactionAsync(channel.Terms).ConfigureAwait(false);
                }
                else if (state.IsCurrentChannel(verified.Standing) && state.Funded && verified.Standing.DepositMicro == state.ToppingUpMicro)
                {
                    // The pending top-up completes by itself, because it must still notify the payee and record its transaction.
                    verified.Standing.DepositMicro = state.DepositMicro;
                }
            }
        }

        var listed = await _registry
            .Get<ActorKeys.Channels>()
            .AskAsync<object>(new ChannelListCommands.AddPayer(state.ChannelKey), ChannelLimits.AskTimeout)
            .ConfigureAwait(false);
        return listed is Refusal refusal
            ? new ChannelsReported(query, null, refusal with { Code = ErrorCodes.PeerUnreachable })
            : new ChannelsReported(query, reply, null, closingHash);
    }

    private void OnChannelsReported(ChannelsReported reported)
    {
        if (reported.Reply is not { } reply)
        {
            OnReconciliationFailed(PayeeClient.Explain(reported.Failure!, "compare this peer's channel records with the payee's records"));
            return;
        }

        if (TrackMissedRefunds(reply))
        {
            _isOpening = false;
            Reconcile();
            return;
        }

        // Apply each status to its own request only. Channel totals are compared when no vouchers are in flight.
        foreach (var (request, status) in reported.Query.Requests.Zip(reply.Requests))
        {
            _pendingQueries.Remove(request.RequestId, out var sessionId);
            OnStatus(
                new RequestStatus(
                    request.RequestId,
                    new ChannelStanding
                    {
                        ChannelId = request.ChannelId,
                        Known = status.Known,
                        Open = status.Open,
                        RequestPaid = status.RequestPaid,
                        RequestMicro = status.RequestMicro,
                        RequestRefund = status.RequestRefund,
                        RequestRunning = status.RequestRunning,
                    },
                    sessionId,
                    status.CallRefundsMicro,
                    request.Abandoned
                )
            );
        }

        var missingEvents = State.Reconcile(reply.Channels, reply.Binding, _payer.Identity.Wallet.Address);
        if (missingEvents?.Events is [PayerChannelEvents.Closed] or [PayerChannelEvents.ClosingBegun, PayerChannelEvents.Closed])
        {
            missingEvents = new([
                .. missingEvents.Events.Select(e => e is PayerChannelEvents.Closed closed ? closed with { TransactionHash = reported.ClosingHash } : e),
            ]);
        }
        else if (missingEvents is not null)
        {
            Log.Warning(
                "The journal of {0} was missing payments or channels. They were recovered from proof that the payee provided. "
                    + "Records can be missing after a backup is restored.",
                PersistenceId
            );
        }

        (_isReconciled, _isOpening) = (true, false);
        Commit(missingEvents, () => _payer.Reconciled.TryAdd(State.ChannelKey, true), _ => { });
        if (State is { IsOpeningWithVouchers: true, InFlight.IsEmpty: true })
        {
            CommitDeferred(new PayerChannelEvents.Withdrawn());
        }

        ResumePostponed(MayDeposit ? null : new CreditReceived(reply.Credit));
    }

    /// <summary>Resumes the queries, commands and payments that were postponed until the payer had checked its records against the payee's.</summary>
    private void ResumePostponed(CreditReceived? credit)
    {
        foreach (var (requestId, sessionId) in TakePendingQueries())
        {
            QueryPayee(requestId, sessionId);
        }

        foreach (var (command, sender) in _postponed)
        {
            Self.Tell(command, sender);
        }

        _postponed.Clear();
        ResumeOpening();
        ResumeClosing();
        ProcessQueue(credit);
    }

    private void OnReconciliationFailed(Refusal refusal)
    {
        foreach (var (requestId, sessionId) in TakePendingQueries())
        {
            OnStatus(new RequestStatus(requestId, null, sessionId));
        }

        RefusePostponed(refusal);
        CompleteOpening(refusal);
        ResumeOpening();
        if (State.IsClosing)
        {
            ScheduleRetry(new RetryClose());
        }
    }

    /// <summary>Starts polling for refunds that the payer may have missed while it was stopped. Returns whether any calls were added to the polling.</summary>
    private bool TrackMissedRefunds(ChannelTermsReply reply)
    {
        if (_hasSeenRefunds || reply.Channels.FirstOrDefault(channel => State.IsCurrentChannel(channel.Standing))?.Standing is not { } standing)
        {
            return false;
        }

        var awaited = State.AwaitedRefunds.Count;
        AwaitMissedRefunds(new ChannelStanding(standing) { RequestRunning = reply.Requests.Any(status => status.RequestRunning) });
        return State.AwaitedRefunds.Count > awaited;
    }

    private void RefusePostponed(Refusal refusal)
    {
        _postponed.ForEach(postponed => postponed.Sender.Tell(refusal));
        _postponed.Clear();
    }

    private List<KeyValuePair<string, SessionId?>> TakePendingQueries()
    {
        var queries = _pendingQueries.ToList();
        _pendingQueries.Clear();
        return queries;
    }

    /// <summary>
    /// A message that carries the payee's list of channels, so that the payer can compare the list with its own records. The reply in the message is null if
    /// the list could not be fetched.
    /// </summary>
    private sealed record ChannelsReported(ChannelsQuery Query, ChannelTermsReply? Reply, Refusal? Failure, string? ClosingHash = null)
        : INotInfluenceReceiveTimeout;
}
