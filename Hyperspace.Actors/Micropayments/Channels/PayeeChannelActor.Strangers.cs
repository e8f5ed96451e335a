using System.Text;
using Akka.Actor;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>
/// The daily quotas for strangers' credit and journal writes. Trust is checked for each payment, so it does not matter when the channel was opened. An event
/// that must never be refused, such as a refund or a close, is counted in advance with the event that makes it possible.
/// </content>
internal sealed partial class PayeeChannelActor
{
    // The approximate size of a journal row and its index entries, without the text that the payer chooses.
    private const ulong RowBytes = 400;

    // Shared by concurrent first vouchers, which all carry the same opening.
    private Task<Refusal?>? _openingQuota;

    private bool UsesStrangerCredit => !State.OnChain && _payee.Quotas.IsStranger(State.PayerPeerId.Value);

    private static ulong EstimateBytes(ulong rows, string requestId, string? memo = null) =>
        (rows * (RowBytes + (ulong)Encoding.UTF8.GetByteCount(requestId))) + (ulong)Encoding.UTF8.GetByteCount(memo ?? "");

    /// <summary>Persists a decision that accepts a voucher or spends from the channel, unless a stranger's payment exceeds a quota.</summary>
    /// <param name="command">The command, which is retried after a quota's lease is extended.</param>
    /// <param name="decision">The decision for the command.</param>
    /// <param name="nextMicro">An amount that is not spent yet, but that the credit allowance must cover.</param>
    private void Charge(object command, PayeeDecision decision, ulong nextMicro = 0)
    {
        if (decision.Event is not null && State.OnChain && State.IsStale(Now))
        {
            RetryAfterRead(command);
            return;
        }

        if (decision.Reply is not VoucherAccepted || !UsesStrangerCredit)
        {
            PersistAndReply(decision);
            return;
        }

        // A request also writes its delivery or refund. A stream also writes the end of its metering.
        var (micro, bytes) = decision.Event switch
        {
            PayeeChannelEvents.VoucherTaken e => (e.PriceMicro, EstimateBytes(e.RequestId.Length == 0 ? 1UL : 2UL, e.RequestId, e.Memo)),
            PayeeChannelEvents.Spent e => (e.AmountMicro, EstimateBytes(2, e.RequestId, e.Memo)),
            PayeeChannelEvents.Metered e => (e.AmountMicro, EstimateBytes(e.AmountMicro == e.TotalMicro ? 3UL : 1UL, e.StreamId)),
            _ => (0UL, 0UL),
        };
        var (credit, journal) = (_payee.Quotas.StrangerCredit, _payee.Quotas.StrangerJournal);
        if (!credit.Covers(micro + nextMicro))
        {
            RetryAfterRefill(command, credit, micro + nextMicro);
        }
        else if (!journal.TryTake(bytes))
        {
            RetryAfterRefill(command, journal, bytes);
        }
        else if (!credit.TryTake(micro))
        {
            // Another channel took the credit after the first check.
            journal.Refund(bytes);
            RetryAfterRefill(command, credit, micro);
        }
        else
        {
            PersistAndReply(decision);
        }
    }

    private void AddToBalance(PayeeChannelCommands.AddToBalance add) => Charge(add, State.Decide(add), add.FirstChargeMicro);

    private void RetryAfterRefill(object command, DailyQuota quota, ulong units) =>
        Suspend(command, quota.RefillAsync(units), refusal => refusal is null ? command : new CreditRefused(refusal));

    private void Resolve(PayeeChannelCommands.Resolve resolve)
    {
        var (decision, journal, bytes) = (State.Decide(resolve), _payee.Quotas.StrangerJournal, EstimateBytes(1, resolve.RequestId));
        if (decision.Event is PayeeChannelEvents.Voided && UsesStrangerCredit && !journal.TryTake(bytes))
        {
            Suspend(resolve, journal.RefillAsync(bytes), refusal => refusal is null ? resolve : new VoidInMemory(resolve));
        }
        else
        {
            PersistAndReply(decision);
        }
    }

    // The query is answered without a write, because a payer can neither release a refused payment nor close the channel until it has the answer.
    private void Resolve(VoidInMemory query)
    {
        var decision = State.Decide(query.Command);
        if (decision.Event is PayeeChannelEvents.Voided voided)
        {
            UpdateTransientState(state => state.Apply(voided));
            decision = decision with { Event = null };
        }

        PersistAndReply(decision);
    }

    private async Task<Reply<Admitted>> AdmitStrangerAsync(ChannelListCommands.AdmitPayee admit, Admitted admitted)
    {
        // The channel and the channel list each write a row. An opening also counts its large terms and the two rows of the close.
        var journal = _payee.Quotas.StrangerJournal;
        var taken =
            admitted.Command is PayeeChannelCommands.TopUp ? journal.TakeAsync(2 * RowBytes).AsTask()
            : _openingQuota is { IsCompleted: false } or { IsCompletedSuccessfully: true, Result: null } ? _openingQuota
            : _openingQuota = journal.TakeAsync(6 * RowBytes).AsTask();
        return await taken.ConfigureAwait(false) switch
        {
            null => await AdmitAsync(admit, admitted).ConfigureAwait(false),
            { Code: ErrorCodes.StrangerQuotaExceeded } exceeded => new Refusal(ErrorCodes.ChannelRefused, exceeded.Message),
            var failed => failed,
        };
    }

    private sealed record CreditRefused(Refusal Refusal);

    private sealed record VoidInMemory(PayeeChannelCommands.Resolve Command);
}
