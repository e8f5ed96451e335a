using Hyperspace.Actors.Chain;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The next step in reclaiming the deposit of a channel that is no longer used.</summary>
internal enum ReclaimStep
{
    Wait,
    StartWithdrawal,
    FinishWithdrawal,
    End,
}

/// <summary>An automatic deposit that the limits allow.</summary>
/// <param name="Terms">The terms of the channel to open or top up.</param>
/// <param name="FromMicro">The channel's deposit when the plan was made, or 0 for a new channel.</param>
/// <param name="AmountMicro">The amount to add.</param>
internal sealed record DepositPlan(ChannelTerms Terms, ulong FromMicro, ulong AmountMicro);

/// <content>Automatic deposits and their return. Only the escrow's state ends a funded channel, never the payee's report. Times are in Unix seconds.</content>
internal sealed partial record PayerChannelState
{
    /// <summary>The expiry of the latest deposit's authorization, or 0 if it has none.</summary>
    public ulong ValidBefore { get; init; }

    /// <summary>The time of the first check after the funded channel's last progress, or 0 if there was no such check yet.</summary>
    public ulong IdleSince { get; init; }

    /// <summary>Whether the current channel's withdrawal delay has passed.</summary>
    public bool IsWithdrawalMatured { get; init; }

    /// <summary>The problem that delays a deposit or its return. Not persisted, because the operation is repeated while the problem lasts.</summary>
    public string? Problem { get; init; }

    /// <summary>The part of the current channel's escrow deposit that is free for new vouchers.</summary>
    public ulong UnspentMicro => Funded ? DepositMicro - Math.Min(AcceptedMicro + InFlightMicro, DepositMicro) : 0;

    /// <summary>The channels that a newer channel has replaced and that are not closed yet.</summary>
    public IEnumerable<EarlierChannel> ReplacedChannels => EarlierChannels.Where((_, index) => IsReplaced(index));

    /// <summary>Whether an escrow holds a deposit for this payee, or may soon hold one.</summary>
    public bool HasDeposit => Funded || EarlierChannels.Exists(used => used is { Funded: true, IsClosed: false });

    /// <summary>The funded channel to reclaim, or null. Only legacy journals and restored backups have replaced funded channels.</summary>
    public EarlierChannel? Reclaimable => Funded && IsClosing && ToppingUpMicro == 0 ? CurrentChannel : ReplacedChannels.FirstOrDefault(used => used.Funded);

    /// <summary>Returns whether the channel has made no progress for the specified time.</summary>
    public bool IsIdleFor(TimeSpan time, ulong now) => IdleSince > 0 && now > IdleSince + time.TotalSeconds;

    /// <summary>
    /// Returns the unspent and pending deposits to report to the channel list. A fully spent deposit counts as one micro-unit, because its channel must
    /// still be closed.
    /// </summary>
    public DepositCommands.Report ToDepositReport()
    {
        var topUp = Funded && ToppingUpMicro > 0 ? ToppingUpMicro - DepositMicro : 0;
        var unspent = ReplacedChannels
            .Where(used => used.Funded)
            .Aggregate(UnspentMicro + topUp, (sum, used) => sum + used.DepositMicro - Math.Min(used.AcceptedMicro, used.DepositMicro));
        return new(ChannelKey, HasDeposit ? Math.Max(unspent, 1) : 0, Funded && !IsOpen ? DepositMicro : topUp);
    }

    /// <summary>Returns the event that starts a deposit, or null if the channel has changed since the plan was made.</summary>
    public object? Decide(DepositPlan plan, ulong validBefore) =>
        plan switch
        {
            _ when IsClosing || ToppingUpMicro > 0 => null,
            { FromMicro: 0 } when !Funded && InFlight.IsEmpty => new PayerChannelEvents.Proposed(
                Payee,
                new ChannelTerms(plan.Terms) { DepositMicro = plan.AmountMicro },
                Funded: true,
                validBefore
            ),
            _ when plan.Terms.Equals(Terms) && plan.FromMicro == DepositMicro => new PayerChannelEvents.TopUpBegun(
                DepositMicro + plan.AmountMicro,
                validBefore
            ),
            _ => null,
        };

    /// <summary>
    /// Returns the events for a deposit that is final on chain but that the payee did not acknowledge. The events record the deposit and start reclaiming
    /// it.
    /// </summary>
    public ChannelBatch DecideUnacknowledged(string? transactionHash) =>
        new([
            IsOpen ? new PayerChannelEvents.TopUpEnded(ToppingUpMicro, transactionHash) : new PayerChannelEvents.Confirmed(transactionHash),
            new PayerChannelEvents.ClosingBegun(),
        ]);

    /// <summary>Returns the next step for the <see cref="Reclaimable"/> channel.</summary>
    /// <param name="escrow">The channel's confirmed state, or null if the escrow has no record of it.</param>
    /// <param name="closeTimeout">The time that the payee has to close the channel cooperatively.</param>
    /// <param name="now">The local time.</param>
    public ReclaimStep DecideReclaim(EscrowChannel? escrow, TimeSpan closeTimeout, ulong now)
    {
        var terms = Reclaimable!.Terms;
        var (isBatch, isReplaced) = (terms.Domain == (uint)ChannelDomain.Batch, !terms.Equals(Terms));
        var delay = isBatch ? terms.WithdrawDelaySeconds : (ulong)EscrowCalls.CloseGraceSeconds;
        return escrow switch
        {
            // A complete withdrawal empties the batch escrow's record. Before a withdrawal is possible, an empty record comes from a faulty node.
            null => isBatch && (IsWithdrawalMatured || isReplaced || IsIdleFor(TimeSpan.FromSeconds((long)delay), now)) ? ReclaimStep.End : ReclaimStep.Wait,
            _ when escrow.Finalized || (isBatch && escrow.Deposit == escrow.Settled) => ReclaimStep.End,
            { CloseRequestedAt: > 0 } => escrow.BlockTime >= escrow.CloseRequestedAt + delay ? ReclaimStep.FinishWithdrawal : ReclaimStep.Wait,
            _ => isReplaced || IsIdleFor(closeTimeout, now) ? ReclaimStep.StartWithdrawal : ReclaimStep.Wait,
        };
    }

    /// <summary>Returns the events that end the <see cref="Reclaimable"/> channel. An unresolved voucher counts as paid if the payee claimed it.</summary>
    public ChannelBatch DecideReclaimed(EscrowChannel? escrow, string? transactionHash)
    {
        var channel = Reclaimable!;
        var deposit = Math.Max(channel.DepositMicro, (ulong)UInt128.Min(escrow?.Deposit ?? 0, Amount.MaxMicroUnits));
        var settled = (ulong)UInt128.Min(escrow?.Settled ?? 0, deposit);
        if (!channel.Terms.Equals(Terms))
        {
            settled = Math.Min(settled, channel.DepositMicro);
            return new([
                new PayerChannelEvents.EarlierClosed(EscrowTarget.FromTerms(channel.Terms).Id, settled, channel.DepositMicro - settled, transactionHash),
            ]);
        }

        // A journal from a backup can lack a top-up.
        List<object> events = deposit > DepositMicro ? [new PayerChannelEvents.TopUpEnded(deposit)] : [];
        var unexplained = settled - Math.Min(AcceptedMicro, settled);
        foreach (var voucher in InFlight.Values.OrderBy(voucher => voucher.CumulativeMicro))
        {
            var cost = Math.Min(voucher.PriceMicro, unexplained);
            unexplained -= cost;
            events.Add(new PayerChannelEvents.Resolved(voucher.RequestId, cost > 0, CostMicro: cost < voucher.PriceMicro ? cost : 0));
        }

        return new([.. events, new PayerChannelEvents.Closed(settled, deposit - settled, transactionHash)]);
    }
}
