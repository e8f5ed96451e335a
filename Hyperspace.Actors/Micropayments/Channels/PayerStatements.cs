using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The part of a <see cref="PayerMachine"/> that states its payments to a payee, which may have lost some since the peers last met.</summary>
internal sealed class PayerStatements(PayerMachine machine)
{
    private const int MaxRetries = 5;
    private static readonly TimeSpan MaxPaymentDelay = TimeSpan.FromSeconds(2);

    private Flow _sending = Flow.Completed;
    private Flow _retrying = Flow.Completed;
    private bool _isIncomplete;

    /// <summary>Whether new vouchers wait, because a statement may be restoring their channel.</summary>
    public bool IsSending => !_sending.IsCompleted;

    private PayerChannelState State => machine.State;

    private bool HasChannels => State.IsOpen || !State.EarlierChannels.IsEmpty;

    private bool IsQuiet => State is { InFlight.IsEmpty: true, AwaitedRefunds.IsEmpty: true, IsFunding: false };

    /// <summary>Returns the current statements once the events so far are written. No statement exceeds a voucher that was already issued.</summary>
    public Flow<List<ChannelStatement>> CreateAsync() => CreateAsync([.. State.GetStatedChannels().TakeLast(ChannelLimits.MaxStatements)]);

    /// <summary>Reconciles both journals, and returns the remaining differences. Pending calls are stated later, once they have ended.</summary>
    public async Flow<object> CompareAsync(PayerChannelActor.Compare compare)
    {
        // Most peers refuse, because they sell nothing, so this is not repeated.
        if (compare.FindsLostChannels && !HasChannels)
        {
            await machine.Outcomes.ReconcileAsync();
        }

        if (compare.FindsLostChannels)
        {
            await SendOlderAsync();
        }

        List<LedgerDifference> differences = [];
        if (HasChannels)
        {
            differences = await CompareOnceAsync(compare.PaidMicro);
        }

        if (_retrying.IsCompleted)
        {
            _retrying = RetryAsync();
        }

        return new LedgerDifferences(differences);
    }

    private async Flow<List<ChannelStatement>> CreateAsync(List<EarlierChannel> channels)
    {
        await machine.CommitAsync();
        return channels.ConvertAll(channel => new ChannelStatement
        {
            Opening = machine.Deposits.CreateOpening(channel.Terms, channel.Funded),
            DepositMicro = channel.DepositMicro,
            Spent = machine.Context.Sign(channel.Terms, channel.AcceptedMicro),
            CallRefundsMicro = channel.CallRefundsMicro,
            Closed = channel.IsClosed,
        });
    }

    // States the closed channels that the usual query has no room for.
    private async Flow SendOlderAsync()
    {
        foreach (var page in State.GetStatedChannels().SkipLast(ChannelLimits.MaxStatements).Chunk(ChannelLimits.MaxStatements))
        {
            var query = new ChannelsQuery { Statements = { await CreateAsync([.. page]) }, Closed = { State.CreateReconciliationQuery().Closed } };
            if ((await machine.CallAsync<ChannelTermsReply>(new ChannelTermsQuery { Currency = State.Currency.Code, Channels = query })).Value is null)
            {
                return;
            }
        }
    }

    private async Flow RetryAsync()
    {
        for (var retries = 0; _isIncomplete && retries < MaxRetries; retries++)
        {
            await machine.DelayAsync(machine.GetBackoff(retries));
            await machine.UntilAsync(() => IsQuiet);
            await CompareOnceAsync(paidMicro: null);
        }
    }

    private async Flow<List<LedgerDifference>> CompareOnceAsync(long? paidMicro)
    {
        _isIncomplete = true;
        if (!machine.Outcomes.IsReconciled)
        {
            machine.Outcomes.StartQueries();
        }

        if (await machine.Outcomes.ReconcileAsync() is not null)
        {
            return [];
        }

        var sending = SendAsync(paidMicro, claims: []);
        _sending = machine.UntilAsync(() => sending.IsCompleted, MaxPaymentDelay);
        return await sending;
    }

    private async Flow<List<LedgerDifference>> SendAsync(long? paidMicro, List<ChannelQuery> claims)
    {
        var before = (IsQuiet, State.Terms, State.Vouchers);
        var query = new ChannelsQuery { Statements = { await CreateAsync() }, Requests = { claims } };
        query.Closed.Add(State.CreateReconciliationQuery().Closed.Except(query.Statements.Select(statement => statement.Spent.ChannelId)));
        if (paidMicro is not null)
        {
            query.PaidMicro = paidMicro.Value;
        }

        var response = await machine.CallAsync<ChannelTermsReply>(new ChannelTermsQuery { Currency = State.Currency.Code, Channels = query });
        if (response.Value is not { } reply)
        {
            return [];
        }

        _isIncomplete = before != (true, State.Terms, State.Vouchers);
        var differing = FindDiffering(query, reply, isComplete: !_isIncomplete).ToList();
        var lacksRefunds = differing.Exists(pair => pair.Payee.Open && pair.Payer.CallRefundsMicro > pair.Payee.CallRefundsMicro);
        if (lacksRefunds && claims.Count == 0 && State.RepeatRefundClaims().ToList() is [_, ..] repeated)
        {
            return await SendAsync(paidMicro, repeated);
        }

        var differences = differing.ConvertAll(pair => pair.Payer.ToDifference(pair.Payee, State.Payee, State.Currency, isPayer: true));
        if (query.HasPaidMicro && reply.HasPaidMicro && query.PaidMicro != reply.PaidMicro)
        {
            differences.Add(new(State.Payee, State.Currency, IsPayer: true, ChannelId: null, query.PaidMicro, reply.PaidMicro));
        }

        return differences;
    }

    // A payee deletes the journals of old closed channels. It is also ahead of the payer while a call is pending.
    private static IEnumerable<(ChannelStatement Payer, ChannelStanding Payee)> FindDiffering(ChannelsQuery query, ChannelTermsReply reply, bool isComplete) =>
        from payer in query.Statements
        let payee = reply.Channels.FirstOrDefault(channel => channel.Standing?.ChannelId == payer.Spent.ChannelId)?.Standing ?? new()
        where payee.Known || !payer.Closed
        where payer.IsAheadOf(payee) || (isComplete && payer.CompareCharges(payee) < 0 && payee.SpentMicro > payer.Spent.CumulativeMicro)
        select (payer, payee);
}
