using System.Collections.Immutable;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Credit limits of counterparties, and payments that were sent or received outside channels.</content>
internal sealed partial record ChannelListState
{
    /// <summary>The maximum length, in characters, of the reference that identifies a payment made outside payment channels.</summary>
    public const int MaxReferenceLength = 128;

    private ImmutableDictionary<(string Peer, Currency Currency), ulong> Limits { get; init; } = ImmutableDictionary<(string, Currency), ulong>.Empty;

    /// <summary>
    /// The net amount that each counterparty has paid this peer outside payment channels. Payments in the opposite direction, from this peer to the
    /// counterparty, are subtracted.
    /// </summary>
    private ImmutableDictionary<(string Peer, Currency Currency), long> Settled { get; init; } = ImmutableDictionary<(string, Currency), long>.Empty;

    private ImmutableDictionary<(string Peer, string Reference), ChannelListEvents.ExternalPaymentRecorded> References { get; init; } =
        ImmutableDictionary<(string, string), ChannelListEvents.ExternalPaymentRecorded>.Empty;

    /// <summary>
    /// Returns a payer's credit limit and net debt. The debt includes the full deposit of each of the payer's open channels. The payer can use the remaining
    /// credit for new deposits.
    /// </summary>
    /// <param name="payer">The payer's peer ID.</param>
    /// <param name="currency">The currency of the credit.</param>
    /// <param name="defaultLimitMicro">The credit limit for payers that have no individual limit, in micro-units.</param>
    /// <param name="owedMicro">The amount that this peer owes the payer over credit channels, in micro-units.</param>
    public NetCredit GetNetCredit(string payer, Currency currency, ulong defaultLimitMicro, ulong owedMicro) =>
        new(
            Limits.GetValueOrDefault((payer, currency), defaultLimitMicro),
            (Int128)Credit.GetValueOrDefault((payer, currency)).CreditMicro - owedMicro - Settled.GetValueOrDefault((payer, currency))
        );

    /// <summary>Returns the net amount that a counterparty has paid this peer outside channels, in micro-units.</summary>
    public long GetReceivedMicro(string counterparty, Currency currency) => Settled.GetValueOrDefault((counterparty, currency));

    /// <summary>Returns the peers that this peer has paid over a channel, or that have paid it outside channels.</summary>
    public IEnumerable<string> GetPossibleCreditors() =>
        PayerKeys.Select(key => key.PayeePeerId).Union(Settled.Where(paid => paid.Value > 0).Select(paid => paid.Key.Peer)).Order(StringComparer.Ordinal);

    /// <summary>Returns the open channels from a payer to this peer.</summary>
    public IEnumerable<ChannelId> GetOpenChannels(string payer) =>
        Payees.Where(known => known.Value.IsOpen && known.Value.Payer == payer).Select(known => known.Key);

    /// <summary>Returns all current and past payment channels from one payer to this peer in the specified currency. Open channels come first.</summary>
    public IEnumerable<ChannelId> GetChannels(string payer, Currency currency) =>
        Payees
            .Where(known => known.Value.Payer == payer && known.Value.Credit.Currency == currency)
            .OrderByDescending(known => known.Value.IsOpen)
            .Select(known => known.Key);

    /// <summary>
    /// Returns the currencies in which this peer has channels, credit limits or recorded payments with a counterparty. USDC is always included.
    /// </summary>
    public IReadOnlyList<Currency> GetCurrencies(string counterparty) =>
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

    /// <summary>Returns the event that sets a credit limit, or null if the limit is unchanged.</summary>
    public ChannelListEvents.CreditLimitSet? Decide(CreditCommands.SetLimit set)
    {
        ulong? current = Limits.TryGetValue((set.Counterparty, set.Currency), out var limit) ? limit : null;
        return current == set.Limit?.MicroUnits ? null : new ChannelListEvents.CreditLimitSet(set.Counterparty, set.Currency, set.Limit?.MicroUnits);
    }

    /// <summary>
    /// Validates a payment that was made outside payment channels. Returns either the event to persist or a refusal, or neither if the payment was already
    /// recorded.
    /// </summary>
    public (ChannelListEvents.ExternalPaymentRecorded? Event, Refusal? Refusal) Decide(CreditCommands.RecordPayment record)
    {
        var moved = new ChannelListEvents.ExternalPaymentRecorded(
            record.Counterparty,
            record.Amount,
            record.IsReceived,
            record.Reference,
            record.Memo,
            record.OnChain
        );
        if (record.Amount.IsZero)
        {
            return (null, new Refusal(ErrorCodes.InvalidAmount, "The payment amount must be greater than zero."));
        }

        if (record is { Reference.Length: 0 or > MaxReferenceLength } or { Memo.Length: > ChannelLimits.MaxMemoLength })
        {
            return (
                null,
                new Refusal(
                    ErrorCodes.InvalidParams,
                    $"The reference must be 1 to {MaxReferenceLength} characters long, and the memo at most {ChannelLimits.MaxMemoLength} characters."
                )
            );
        }

        if (record.Reference is { } reference && References.TryGetValue((record.Counterparty, reference), out var before))
        {
            if (before.Amount == record.Amount && before.IsReceived == record.IsReceived)
            {
                return (null, null);
            }

            return (
                null,
                new Refusal(
                    ErrorCodes.Conflict,
                    $"Payment '{reference}' is already recorded with a different amount or direction ({before.Amount} "
                        + $"{(before.IsReceived ? "received" : "paid")}). Use a different reference."
                )
            );
        }

        if (Int128.Abs(Apply(moved).Settled[(record.Counterparty, record.Amount.Currency)]) > Amount.MaxMicroUnits)
        {
            return (null, new Refusal(ErrorCodes.InvalidAmount, "The total of all payments with this counterparty would exceed the maximum amount."));
        }

        return (moved, null);
    }

    private ChannelListState ApplyExternalPayment(ChannelListEvents.ExternalPaymentRecorded moved)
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
