using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// The part of a <see cref="PayerMachine"/> that learns whether each voucher was accepted or refunded. The voucher's sender reports the outcome, or else the
/// payee is polled. The journal may come from a backup, so it is also reconciled with the payee once per process, before anything is signed.
/// </summary>
internal sealed class PayerOutcomes(PayerMachine machine)
{
    // The next query for each unconfirmed voucher and awaited refund.
    private readonly Dictionary<string, (TimeSpan Due, int Retries)> _polls = [];
    private readonly Dictionary<string, Flow<object>> _replies = [];
    private readonly Dictionary<string, SessionId?> _postponedQueries = [];

    // Vouchers with an opening whose calls are still running. Reconciliation waits for them, because its query would void them.
    private readonly HashSet<string> _runningOpenings = [];
    private readonly HashSet<string> _downloads = [];
    private Flow<Refusal?>? _reconciling;
    private Flow _sweeping = Flow.Completed;
    private bool _hasSeenRefunds;
    private bool _hasStartedQueries;

    public bool IsReconciled { get; private set; }

    /// <summary>Whether vouchers can no longer open the first channel.</summary>
    public bool MustReconcile { get; private set; }

    /// <summary>Whether the payee's records are being fetched. The channel must not open in the meantime.</summary>
    public bool IsComparing { get; private set; }

    /// <summary>The open request that is attached to the in-flight vouchers, or null if there is none.</summary>
    public OpenChannel? Opening => State is { IsOpeningWithVouchers: true, InFlight.IsEmpty: false } ? machine.Deposits.CreateOpening(State.Terms!) : null;

    private PayerChannelState State => machine.State;

    /// <summary>Loads the sessions that may have lost calls. Call this method once, after recovery.</summary>
    public void Start()
    {
        IsReconciled = machine.Context.Reconciled.ContainsKey(State.ChannelKey);
        if (IsReconciled)
        {
            return;
        }

        // Only a session knows whether a crash interrupted its call, and nothing else may load that session again. A task loads its own.
        var recent = State.InFlight.Values.Select(sent => sent.SessionId).Concat(State.LastPaid.Select(paid => paid.SessionId)).OfType<SessionId>();
        foreach (var session in recent.Union(State.RecentSessions.Keys).Where(id => TaskCommands.FindOwner(id) is null))
        {
            machine.Effects.Enqueue(new PayerEffect.NotifySession(session, RequestId: ""));
        }
    }

    /// <summary>Queries the vouchers and refunds that the journal left open. Only the first call has an effect.</summary>
    public void StartQueries()
    {
        if (_hasStartedQueries)
        {
            return;
        }

        _hasStartedQueries = true;

        // The status of the last paid call shows whether earlier calls must be queried too. Without such a call, no refund can have been missed.
        // Checking later would query calls that succeeded, and a payee that has since crashed would refund them as lost.
        var last = State.LastPaid.LastOrDefault(paid => State.MayBeRefunded(paid.RequestId));
        _hasSeenRefunds = last is null;
        if (last is not null)
        {
            machine.Append(State.DecideAwaitRefund(last.RequestId, last.SessionId));
        }

        foreach (var requestId in State.InFlight.Keys.Union(State.AwaitedRefunds.Keys))
        {
            _polls[requestId] = default;
            _ = QueryAsync(requestId);
        }
    }

    public void Advance()
    {
        if (_sweeping.IsCompleted && (machine.Vouchers.Count > 0 || _polls.Count > 0))
        {
            _sweeping = SweepAsync();
        }
    }

    /// <summary>Schedules a query for a new voucher, in case its outcome is not reported in time.</summary>
    public async Flow TrackAsync(PayerChannelCommands.Pay pay)
    {
        if (!IsReconciled)
        {
            _runningOpenings.Add(pay.RequestId);
        }

        await machine.Written;
        if (State.InFlight.ContainsKey(pay.RequestId))
        {
            var timeout = pay.IsStream ? machine.Context.Timeouts.StreamTimeout : machine.Context.Timeouts.InFlightTimeout;
            _polls[pay.RequestId] = (Due: machine.Clock + timeout, Retries: 0);
        }
    }

    public Flow<object> ReportAsync(PayerChannelCommands.ReportOutcome report)
    {
        ChannelFaults.Hit(ChannelFaults.PayerReporting);
        var resolved = report.Outcome == PaymentOutcome.Unknown ? null : State.Resolve(report.RequestId, report.Outcome == PaymentOutcome.Accepted);
        return EndAsync(report.RequestId, resolved);
    }

    /// <summary>Records a voucher's outcome and returns the request's status. Without an outcome, the status is looked up.</summary>
    public async Flow<object> EndAsync(string requestId, PayerChannelEvents.Resolved? resolved, bool mayBeRefunded = false)
    {
        if (resolved is null)
        {
            return await GetAsync(requestId);
        }

        if (resolved.Accepted)
        {
            ConfirmOpening(requestId);
        }
        else
        {
            machine.Deposits.OnVoucherRefused();
        }

        MustReconcile |= _runningOpenings.Remove(requestId);
        _polls.Remove(requestId);
        machine.Append(resolved with { At = machine.Now });
        var status = GetStatus(requestId) with { MayBeRefunded = mayBeRefunded };

        // An acceptance is safe to defer: the payee has persisted the payment and reports the same outcome after a crash.
        if (resolved is not { Accepted: true, HeldMicro: 0 })
        {
            await machine.CommitAsync();
        }

        Reply(status);
        return status;
    }

    /// <summary>Returns whether a request was paid, asking the payee if necessary. A payment that is still queued is canceled.</summary>
    public Flow<object> GetAsync(string requestId, SessionId? sessionId = null, bool includesRefunds = false)
    {
        machine.Vouchers.Refuse(new Refusal(ErrorCodes.Conflict, $"The payment for {requestId} was canceled before it was signed."), requestId);
        if (includesRefunds && State.MayBeRefunded(requestId))
        {
            AwaitRefund(requestId, sessionId);
        }
        else if (State.GetOutcome(requestId) is { } known)
        {
            return machine.ReplyAsync(known);
        }

        if (!_replies.TryGetValue(requestId, out var reply))
        {
            reply = new Flow<object>();
            _replies[requestId] = reply;
            _ = QueryAsync(requestId, sessionId);
        }

        return reply;
    }

    /// <summary>
    /// Returns a request's status, including any refund. If the payee does not refund a lost call, stores the result instead. Without either, the claim stays
    /// open for as long as the payee could still refund it.
    /// </summary>
    public async Flow<object> ResolveAsync(PayerChannelCommands.Resolve resolve)
    {
        var id = resolve.RequestId;

        // A claim during the download could obtain both the result and the refund.
        if (_downloads.Contains(id))
        {
            return GetStatus(id) with { MayBeRefunded = State.MayBeRefunded(id) };
        }

        var reply = await GetAsync(id, resolve.SessionId, includesRefunds: true);
        if (
            reply is not PaymentStatus { MayBeRefunded: false } status
            || !State.MayBeRefunded(id)
            || !State.Abandoned.Contains(id)
            || State.GetTerms(id) is not { } terms
        )
        {
            return reply;
        }

        if (!_downloads.Add(id))
        {
            return status with { MayBeRefunded = true };
        }

        var query = new ChannelQuery(State.CreateStatusQuery(terms, id)) { Abandoned = false, WantsOutput = true };
        var standing = (await machine.CallAsync<ChannelStanding>(query)).Value;
        _downloads.Remove(id);
        return await RecordResultAsync(resolve, State.MayBeRefunded(id) ? standing : null);
    }

    private async Flow<PaymentStatus> RecordResultAsync(PayerChannelCommands.Resolve resolve, ChannelStanding? standing)
    {
        var id = resolve.RequestId;
        var resultId = $"{State.ChannelKey.PayeePeerId}/{id}";
        if (standing is null || resolve.SessionId is not { } session || LostResults.ToTraceText(standing.RequestOutcome, resultId) is not { } text)
        {
            var isOpen = standing is null or { RequestClaimable: true } or { RequestRefund.IsEmpty: false };
            return GetStatus(id) with { MayBeRefunded = isOpen && State.MayBeRefunded(id) };
        }

        var outcome = new PaidOutcome(LostResults.GetOwner(session.Value), resultId, standing.RequestOutcome.ToByteArray());
        await machine.CommitAsync(new PayerChannelEvents.RefundDenied(id) { Outcome = outcome });
        return GetStatus(id) with { RecoveredOutput = State.MayBeRefunded(id) ? text : null };
    }

    public Flow<object> AbandonAsync(PayerChannelCommands.Abandon abandon)
    {
        AwaitRefund(abandon.RequestId, abandon.SessionId);
        return machine.ReplyAsync(State.ToView(), State.Abandoned.Contains(abandon.RequestId) ? null : new PayerChannelEvents.Abandoned(abandon.RequestId));
    }

    public Flow<object> ApplyAsync(PayerChannelCommands.ApplyRefund refund)
    {
        TryRefund(refund.RequestId, ByteString.CopyFrom(refund.Record), refund.SessionId, totalMicro: null);
        return machine.ReplyAsync(GetStatus(refund.RequestId));
    }

    public void ConfirmOpening(PayerChannelCommands.ConfirmOpening confirm)
    {
        if (State.InFlight.ContainsKey(confirm.RequestId))
        {
            ConfirmOpening(confirm.RequestId);
        }
    }

    /// <summary>Stops polling for a request, and replies to its callers from the journal.</summary>
    public void Forget(string requestId)
    {
        _polls.Remove(requestId);
        Reply(GetStatus(requestId));
    }

    /// <summary>Asks the payee about a request and records the response. Returns false if there was none.</summary>
    public async Flow<bool> QueryAsync(string requestId, SessionId? sessionId = null)
    {
        if (State.GetTerms(requestId) is not { } terms)
        {
            // If the request was paid at all, its channel is closed and the request is no longer tracked.
            if (State.AwaitedRefunds.ContainsKey(requestId))
            {
                machine.Append(new PayerChannelEvents.RefundDenied(requestId));
            }

            Forget(requestId);
            return true;
        }

        if (_polls.TryGetValue(requestId, out var poll))
        {
            _polls[requestId] = poll with { Due = TimeSpan.MaxValue };
        }

        var query = State.CreateStatusQuery(terms, requestId);
        if (!IsReconciled)
        {
            _runningOpenings.Remove(requestId);
            _postponedQueries[requestId] = sessionId;
            await ReconcileAsync();
            if (!_postponedQueries.Remove(requestId))
            {
                return IsReconciled;
            }
        }

        ChannelStanding? standing = null;
        if (IsReconciled)
        {
            var response = await machine.CallAsync<ChannelStanding>(query);
            standing = response.Value;
        }

        _ = RecordAsync(query, standing, sessionId, standing?.CallRefundsMicro);
        return standing is not null;
    }

    /// <summary>Returns null once the journal is reconciled, or the reason why the attempt failed.</summary>
    public async Flow<Refusal?> ReconcileAsync()
    {
        if (IsReconciled)
        {
            return null;
        }

        if (_reconciling is null || _reconciling.IsCompleted)
        {
            _reconciling = ReconcileOnceAsync();
        }

        return await _reconciling;
    }

    private async Flow<Refusal?> ReconcileOnceAsync()
    {
        MustReconcile = true;
        await machine.UntilAsync(() => _runningOpenings.Count == 0 && !machine.Deposits.IsOpening);
        Refusal? failure = null;
        IsComparing = true;
        while (!IsReconciled && failure is null)
        {
            failure = await CompareAsync();
        }

        IsComparing = false;
        return failure is null ? null : PayerMachine.Explain(failure, "compare this peer's channel records with the payee's records");
    }

    /// <summary>Exchanges records with the payee, and adds what the journal lacks. The same request resolves vouchers and reports credit.</summary>
    private async Flow<Refusal?> CompareAsync()
    {
        var query = new ChannelsQuery(State.CreateReconciliationQuery()) { Opening = Opening };

        // The payee must not open a channel that a crash could still erase from this journal, so this waits for the write.
        query.Statements.Add(await machine.Statements.CreateAsync());
        var response = await machine.CallAsync<ChannelTermsReply>(new ChannelTermsQuery { Currency = State.ChannelKey.Currency.Code, Channels = query });
        if (response.Value is not { } reply)
        {
            return response.Refusal;
        }

        var verified = await VerifyChannelsAsync(reply);
        if (verified.Value is not { } channels)
        {
            return verified.Refusal;
        }

        var current = channels.Find(channel => State.IsCurrentChannel(channel.Standing))?.Standing;
        string? closingHash = null;
        if (State.Funded && current is { Closed: true })
        {
            closingHash = await machine.RunAsync(new PayerEffect.FindTransaction(State.Terms!)) as string;
        }

        if (reply.Channels.Count > 0)
        {
            var unlisted = await machine.ListAsync();
            if (unlisted is not null)
            {
                return unlisted;
            }
        }

        if (current is not null && AwaitMissedRefunds(new ChannelStanding(current) { RequestRunning = reply.Requests.Any(status => status.RequestRunning) }))
        {
            return null;
        }

        // A call that was abandoned during the query has no final status yet, so the query is repeated.
        if (query.Requests.Any(request => !request.Abandoned && State.Abandoned.Contains(request.RequestId)))
        {
            return null;
        }

        foreach (var (request, status) in query.Requests.Zip(reply.Requests))
        {
            // Each status applies to its own request only. Channel totals are compared when no vouchers are in flight.
            var refundsMicro = status.CallRefundsMicro;
            status.ChannelId = request.ChannelId;
            status.SpentMicro = 0;
            status.CallRefundsMicro = 0;
            status.Closed = false;
            _postponedQueries.Remove(request.RequestId, out var sessionId);
            _ = RecordAsync(request, status, sessionId, refundsMicro);
        }

        RecoverMissingEvents(channels, reply.Binding, closingHash);
        if (State is { IsOpeningWithVouchers: true, InFlight.IsEmpty: true })
        {
            machine.Append(new PayerChannelEvents.Withdrawn());
        }

        machine.Vouchers.Credit = machine.Deposits.IsAutomatic ? null : new CreditReport(reply.Credit);
        _ = MarkReconciledAsync();
        return null;
    }

    private async Flow<Reply<List<ProvenChannel>>> VerifyChannelsAsync(ChannelTermsReply reply)
    {
        var channels = new List<ProvenChannel>();
        foreach (var channel in reply.Channels.Take(ChannelLimits.MaxChannelsReported))
        {
            // Deposits are read from the chain instead of trusting the payee. An unreadable earlier channel is checked again after the next restart.
            object? escrow = null;
            if (State.RequiresEscrowCheck(channel))
            {
                escrow = await machine.RunAsync(new PayerEffect.ReadEscrow(channel.Terms));
            }

            if (escrow is null)
            {
                channels.Add(channel);
            }
            else if (escrow is Refusal { Code: not ErrorCodes.ChannelRefused } unreadable)
            {
                if (!State.IsEarlier(channel))
                {
                    return unreadable;
                }
            }
            else if (State.ApplyEscrowState(channel, escrow as EscrowChannel) is { } verified)
            {
                channels.Add(verified);
            }
        }

        return channels;
    }

    private void RecoverMissingEvents(List<ProvenChannel> channels, IdentityBinding? binding, string? closingHash)
    {
        var missing = State.Reconcile(channels, binding, machine.Context.Identity.Wallet.Address);
        if (missing?.Events is [PayerChannelEvents.Closed] or [PayerChannelEvents.ClosingBegun, PayerChannelEvents.Closed])
        {
            missing = new([.. missing.Events.Select(e => e is PayerChannelEvents.Closed closed ? closed with { TransactionHash = closingHash } : e)]);
        }
        else if (missing is not null)
        {
            var recovered = "They were recovered from proof that the payee provided. Records can be missing after a backup is restored.";
            machine.Log($"The journal of {State.ChannelKey} was missing payments or channels. {recovered}", isWarning: true);
        }

        _ = machine.CommitAsync(missing);
    }

    private async Flow MarkReconciledAsync()
    {
        IsReconciled = true;
        await machine.Written;
        machine.Context.Reconciled.TryAdd(State.ChannelKey, true);
    }

    /// <summary>Records the payee's response to a query, or its absence. "Unpaid" is final, because the payee rejects any later payment.</summary>
    private async Flow RecordAsync(ChannelQuery query, ChannelStanding? standing, SessionId? sessionId, ulong? refundsMicro)
    {
        var id = query.RequestId;
        if (_polls.TryGetValue(id, out var poll))
        {
            _polls[id] = (machine.Clock + machine.GetBackoff(poll.Retries), poll.Retries + 1);
        }

        if (State.IsOpeningWithVouchers && State.IsCurrentChannel(standing))
        {
            ConfirmOpening(id);
        }

        // A query that did not request the refund of an abandoned call or stream has no final response.
        var omitsReceived = !query.HasReceivedMicro && State.InFlight.GetValueOrDefault(id)?.ReceivedMicro is not null;
        if (standing is null || omitsReceived || (!query.Abandoned && State.Abandoned.Contains(id)))
        {
            Reply(GetStatus(id) with { MayBeRefunded = State.MayBeRefunded(id) });
            return;
        }

        sessionId ??= State.InFlight.GetValueOrDefault(id)?.SessionId ?? State.AwaitedRefunds.GetValueOrDefault(id);
        AwaitMissedRefunds(standing);
        var resolved = State.Resolve(id, standing);
        if (resolved is { HeldMicro: > 0 and var held })
        {
            machine.Log($"Inconsistent spending reported by {State.Payee}: {held} micro-units, which is more than it reported before", isWarning: true);
        }

        if (resolved is not null && (!resolved.Accepted || standing.RequestRefund.IsEmpty))
        {
            _ = EndAsync(id, resolved, standing.RequestRunning);
            if (standing.RequestRunning)
            {
                AwaitRefund(id, sessionId);
            }

            return;
        }

        machine.Append(resolved);
        await RecordRefundAsync(id, standing, sessionId, refundsMicro);
    }

    /// <summary>Records whether the payee has refunded a request, and replies with the request's status.</summary>
    private async Flow RecordRefundAsync(string id, ChannelStanding standing, SessionId? sessionId, ulong? refundsMicro)
    {
        if (TryRefund(id, standing.RequestRefund, sessionId, refundsMicro))
        {
            await machine.CommitAsync();
            if (sessionId is { } session && !_replies.ContainsKey(id))
            {
                machine.Effects.Enqueue(new PayerEffect.NotifySession(session, id));
            }
        }
        else
        {
            machine.Append(State.DecideRefundDenied(id, standing));
            machine.Closing.RecordClosure(standing);
        }

        if (!State.AwaitedRefunds.ContainsKey(id))
        {
            _polls.Remove(id);
        }

        var status = State.GetOutcome(id) ?? State.CreateStatus(id, standing is { Known: true, RequestPaid: true }, standing.RequestMicro);
        Reply(status with { MayBeRefunded = State.MayBeRefunded(id) && standing.RequestRunning });
    }

    private bool TryRefund(string requestId, ByteString record, SessionId? sessionId, ulong? totalMicro)
    {
        var refund = record.IsEmpty ? null : machine.Context.ReadRefund(record, State.ChannelKey, requestId);
        if (refund is null || State.Decide(refund, record, sessionId, totalMicro) is not { } refunded)
        {
            return false;
        }

        _polls.Remove(requestId);
        machine.Append(refunded);
        return true;
    }

    private void ConfirmOpening(string requestId)
    {
        // Safe to defer: the voucher stays in flight until this event is persisted, so a restarted payer queries the payee.
        if (State.IsOpeningWithVouchers)
        {
            machine.Append(new PayerChannelEvents.Confirmed());
        }

        if (_runningOpenings.Contains(requestId))
        {
            _runningOpenings.Clear();
            _ = MarkReconciledAsync();
        }
    }

    // The session that paid for the call polls too, but only while it is in memory.
    private void AwaitRefund(string requestId, SessionId? sessionId)
    {
        if (State.DecideAwaitRefund(requestId, sessionId) is { } awaited)
        {
            machine.Append(awaited);
            _polls.TryAdd(requestId, default);
        }
    }

    /// <summary>Checks the payee's first report for refunds that were issued while this peer was stopped. Returns whether more calls are polled.</summary>
    private bool AwaitMissedRefunds(ChannelStanding standing)
    {
        var awaited = State.AwaitedRefunds.Count;
        if (!_hasSeenRefunds && State.MayHaveMissedRefunds(standing))
        {
            foreach (var last in State.LastPaid)
            {
                AwaitRefund(last.RequestId, last.SessionId);
            }
        }

        _hasSeenRefunds |= standing.Known;
        return State.AwaitedRefunds.Count > awaited;
    }

    private async Flow SweepAsync()
    {
        await machine.DelayAsync(machine.Context.Timeouts.MinBackoff);
        machine.Vouchers.Expire();
        var due = _polls.Where(poll => poll.Value.Due <= machine.Clock).Select(poll => poll.Key).ToList();
        foreach (var requestId in due)
        {
            _ = QueryAsync(requestId);
        }
    }

    private PaymentStatus GetStatus(string requestId) => State.GetOutcome(requestId) ?? new(requestId, PaymentOutcome.Unknown, State.ToAmount(0));

    private void Reply(PaymentStatus status)
    {
        _replies.Remove(status.RequestId, out var reply);
        reply?.Complete(status);
    }
}
