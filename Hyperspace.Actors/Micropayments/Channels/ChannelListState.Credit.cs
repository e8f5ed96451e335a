using System.Collections.Immutable;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Credit limits of counterparties, and payments that were sent or received outside channels.</content>
internal sealed partial record ChannelListState
{
    /// <summary>Longest reference of a payment, in characters.</summary>
    public const int MaxReference = 128;

    private ImmutableDictionary<(string Peer, Currency Currency), ulong> Limits { get; init; } = ImmutableDictionary<(string, Currency), ulong>.Empty;

    /// <summary>What counterparties have paid another way, less what they were paid.</summary>
    private ImmutableDictionary<(string Peer, Currency Currency), long> Settled { get; init; } = ImmutableDictionary<(string, Currency), long>.Empty;

    private ImmutableDictionary<(string Peer, string Reference), ChannelListEvents.MoneyMoved> References { get; init; } =
        ImmutableDictionary<(string, string), ChannelListEvents.MoneyMoved>.Empty;

    /// <summary>A payer's credit when all that its open channels may spend counts as owed: what is left is room for deposits.</summary>
    /// <param name="payer">Its peer id.</param>
    /// <param name="currency">The currency.</param>
    /// <param name="usualLimitMicro">What a payer without a limit of its own may owe.</param>
    /// <param name="owedMicro">What this peer owes the payer over channels on trust.</param>
    public NetCredit RoomOf(string payer, Currency currency, ulong usualLimitMicro, ulong owedMicro) =>
        new(
            Limits.GetValueOrDefault((payer, currency), usualLimitMicro),
            (Int128)Credit.GetValueOrDefault((payer, currency)).CreditMicro - owedMicro - Settled.GetValueOrDefault((payer, currency))
        );

    /// <summary>The open channels over which a payer pays this peer.</summary>
    public IEnumerable<ChannelId> OpenOf(string payer) => Payees.Where(known => known.Value.IsOpen && known.Value.Payer == payer).Select(known => known.Key);

    /// <summary>All channels over which a payer pays this peer in a currency, or did, open ones first.</summary>
    public IEnumerable<ChannelId> Of(string payer, Currency currency) =>
        Payees
            .Where(known => known.Value.Payer == payer && known.Value.Credit.Currency == currency)
            .OrderByDescending(known => known.Value.IsOpen)
            .Select(known => known.Key);

    /// <summary>The currencies in which there is anything between a counterparty and this peer.</summary>
    public IReadOnlyList<Currency> CurrenciesOf(string counterparty) =>
        [
            .. Credit
                .Keys.Where(key => key.Payer == counterparty)
                .Select(key => key.Currency)
                .Concat(Limits.Keys.Concat(Settled.Keys).Where(key => key.Peer == counterparty).Select(key => key.Currency))
                .Concat(PayerKeys.Where(key => key.PayeePeerId == counterparty).Select(key => key.Currency))
                .Append(Currency.Usdc)
                .Distinct()
                .OrderBy(currency => currency.Code, StringComparer.Ordinal),
        ];

    /// <summary>The event to journal; null when the limit is that already.</summary>
    public ChannelListEvents.CreditLimited? Decide(CreditCommands.SetLimit set) =>
        (Limits.TryGetValue((set.Counterparty, set.Currency), out var limit) ? limit : (ulong?)null) == set.Limit?.MicroUnits
            ? null
            : new ChannelListEvents.CreditLimited(set.Counterparty, set.Currency, set.Limit?.MicroUnits);

    /// <summary>The event to journal, a refusal, or neither when that payment was recorded before.</summary>
    public (ChannelListEvents.MoneyMoved? Event, Refusal? Refusal) Decide(CreditCommands.Record record)
    {
        var moved = new ChannelListEvents.MoneyMoved(record.Counterparty, record.Amount, record.IsReceived, record.Reference, record.Memo);
        return record switch
        {
            _ when record.Amount.IsZero => (null, new Refusal(ErrorCodes.InvalidAmount, "A payment is above zero.")),
            { Reference.Length: 0 or > MaxReference } or { Memo.Length: > ChannelLimits.MaxMemo } => (
                null,
                new Refusal(ErrorCodes.InvalidParams, $"A reference has 1 to {MaxReference} characters, a memo at most {ChannelLimits.MaxMemo}.")
            ),
            { Reference: { } reference } when References.TryGetValue((record.Counterparty, reference), out var before) => (before.Amount, before.IsReceived)
            == (record.Amount, record.IsReceived)
                ? (null, null)
                : (
                    null,
                    new Refusal(
                        ErrorCodes.Conflict,
                        $"The payment '{reference}' was recorded over {before.Amount}, as {(before.IsReceived ? "received" : "paid")}; "
                            + "give this one another reference."
                    )
                ),
            _ when Int128.Abs(Apply(moved).Settled[(record.Counterparty, record.Amount.Currency)]) > Amount.MaxMicroUnits => (
                null,
                new Refusal(ErrorCodes.InvalidAmount, "All payments together would be over the largest amount that there is.")
            ),
            _ => (moved, null),
        };
    }

    private ChannelListState Moved(ChannelListEvents.MoneyMoved moved)
    {
        var key = (moved.Counterparty, moved.Amount.Currency);
        return this with
        {
            Settled = Settled.SetItem(
                key,
                Settled.GetValueOrDefault(key) + (moved.IsReceived ? (long)moved.Amount.MicroUnits : -(long)moved.Amount.MicroUnits)
            ),
            References = moved.Reference is { } reference ? References.SetItem((moved.Counterparty, reference), moved) : References,
        };
    }
}
