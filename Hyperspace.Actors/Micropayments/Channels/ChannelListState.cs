using System.Collections.Immutable;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The persisted events of the channel list.</summary>
internal static class ChannelListEvents
{
    /// <summary>An outgoing channel was added to the channel list.</summary>
    public sealed record PayerListed(ChannelKey ChannelKey);

    /// <summary>A payee's reserved share of the total deposit limit changed. Zero means that no escrow holds a deposit for the payee.</summary>
    public sealed record DepositReserved(ChannelKey ChannelKey, ulong AmountMicro);

    /// <summary>
    /// An incoming channel was accepted, and its deposit was reserved against the payer's credit limit. Nothing is reserved if an escrow holds the deposit.
    /// </summary>
    public sealed record PayeeAdmitted(ChannelId ChannelId, string PayerPeerId, Amount Deposit);

    /// <summary>
    /// An incoming payment channel was closed. Any amount that the payer still owes (in micro-units) continues to count toward its credit limit.
    /// </summary>
    public sealed record PayeeReleased(ChannelId ChannelId, ulong OwedMicro);

    /// <summary>A counterparty's credit limit was set. A null limit restores this peer's default limit.</summary>
    public sealed record CreditLimitSet(string Counterparty, Currency Currency, ulong? LimitMicro);

    /// <summary>A payment was received or made outside payment channels.</summary>
    /// <param name="Counterparty">The sender or recipient of the payment.</param>
    /// <param name="Amount">The amount of the payment.</param>
    /// <param name="IsReceived">Whether this peer received the payment, as opposed to making it.</param>
    /// <param name="Reference">A reference that identifies the payment, or null if there is none.</param>
    /// <param name="Memo">The purpose of the payment.</param>
    /// <param name="OnChain">The verified token transfer, or null if the owner recorded the payment manually.</param>
    public sealed record ExternalPaymentRecorded(
        string Counterparty,
        Amount Amount,
        bool IsReceived,
        string? Reference,
        string? Memo,
        OnChainPayment? OnChain = null
    );
}

/// <summary>
/// The state of the channel list: all of this peer's channels and the credit that each payer has used. This type is immutable and does no I/O.
/// </summary>
internal sealed partial record ChannelListState
{
    public ImmutableHashSet<ChannelKey> PayerKeys { get; init; } = [];

    /// <summary>
    /// The incoming channels. Each entry holds the part of the payer's credit limit that the channel uses. A closed channel uses only the amount that is still
    /// owed.
    /// </summary>
    private ImmutableDictionary<ChannelId, (string Payer, Amount Credit, bool IsOpen)> Payees { get; init; } =
        ImmutableDictionary<ChannelId, (string, Amount, bool)>.Empty;

    private ImmutableDictionary<(string Payer, Currency Currency), (ulong CreditMicro, int Open)> Credit { get; init; } =
        ImmutableDictionary<(string, Currency), (ulong, int)>.Empty;

    /// <summary>The number of open funded channels, which must be watched on chain. An idle credit channel is only stored.</summary>
    private int FundedCount { get; init; }

    /// <summary>The closed credit channels. Their IDs are never admitted again, so their vouchers stay invalid after their journals are deleted.</summary>
    private ImmutableHashSet<ChannelId> ClosedOnCredit { get; init; } = [];

    public IEnumerable<ChannelId> PayeeIds => Payees.Keys;

    public IEnumerable<ChannelId> OpenPayeeIds => Payees.Where(channel => channel.Value.IsOpen).Select(channel => channel.Key);

    public bool UsesCredit(ChannelId id) => !Payees[id].Credit.IsZero;

    /// <summary>Returns the payer of a closed credit channel, or null for any other channel.</summary>
    public string? FindPayerOfClosed(ChannelId id) => ClosedOnCredit.Contains(id) ? Payees[id].Payer : null;

    /// <summary>
    /// Decides whether to add an outgoing channel to the channel list. Returns either the event to persist or a refusal. Returns neither if the channel is
    /// already in the list.
    /// </summary>
    public (object? Event, Refusal? Refusal) Decide(ChannelListCommands.AddPayer list) =>
        list switch
        {
            _ when PayerKeys.Contains(list.ChannelKey) => (null, null),
            _ when PayerKeys.Count >= ChannelLimits.MaxChannels => (
                null,
                new Refusal(ErrorCodes.TooLarge, $"This peer has reached its limit of {ChannelLimits.MaxChannels} outgoing channels.")
            ),
            _ => (new ChannelListEvents.PayerListed(list.ChannelKey), null),
        };

    /// <summary>
    /// Decides whether to accept an incoming channel, or a higher deposit for an existing one. A deposit that is not held in an escrow counts against the
    /// payer's credit limit, which must not be exceeded. Returns either the event to persist or a refusal. Both are null if nothing changes.
    /// </summary>
    /// <param name="admit">The channel to admit.</param>
    /// <param name="defaultLimitMicro">The credit limit for payers that have no individual limit, in micro-units.</param>
    /// <param name="owedMicro">The amount that this peer owes the payer over credit channels, in micro-units.</param>
    /// <param name="isStranger">Whether the payer is a stranger.</param>
    public (object? Event, Refusal? Refusal) Decide(ChannelListCommands.AdmitPayee admit, ulong defaultLimitMicro, ulong owedMicro = 0, bool isStranger = false)
    {
        var (_, open) = Credit.GetValueOrDefault((admit.PayerPeerId, admit.Deposit.Currency));
        var known = Payees.TryGetValue(admit.ChannelId, out var before);
        var credit = GetNetCredit(admit.PayerPeerId, admit.Deposit.Currency, defaultLimitMicro, owedMicro);
        var room = new NetCredit(credit.LimitMicro, credit.PositionMicro - (known ? before.Credit.MicroUnits : 0));
        return admit switch
        {
            _ when known && before.Payer != admit.PayerPeerId => (null, Refuse("The channel belongs to a different payer.")),
            _ when ClosedOnCredit.Contains(admit.ChannelId) => (null, Refuse("The channel is closed. Open a new channel with a new salt.")),
            _ when known && admit.Deposit.MicroUnits <= before.Credit.MicroUnits => (null, null),
            _ when !known && admit.MustBeFirst && Credit.ContainsKey((admit.PayerPeerId, admit.Deposit.Currency)) => (
                null,
                Refuse("The payer already has channels to this peer. Reconcile them with channel.terms first.")
            ),
            { Deposit.IsZero: true } when !known && FundedCount >= StrangerLimits.GetSlots(ChannelLimits.MaxChannels, isStranger) => (
                null,
                Refuse("This peer has reached its limit of funded channels. Use another provider.")
            ),
            _ when !known && open >= ChannelLimits.MaxChannelsPerPayer => (
                null,
                Refuse($"The payer already has {open} open channels to this peer, which is the maximum. Use one of the open channels.")
            ),
            { Deposit.IsZero: false } when !room.Covers(admit.Deposit.MicroUnits) => (
                null,
                Refuse(
                    $"Insufficient credit: the payer's credit limit is {new Amount(room.LimitMicro, admit.Deposit.Currency)}, and only "
                        + $"{new Amount((ulong)room.AvailableMicro, admit.Deposit.Currency)} is available for this channel. "
                        + $"Use a channel that is already open, or settle the amount owed first."
                )
            ),
            _ => (new ChannelListEvents.PayeeAdmitted(admit.ChannelId, admit.PayerPeerId, admit.Deposit), null),
        };
    }

    /// <summary>Returns the event that releases a closed channel's unused credit, or null if nothing changes.</summary>
    public object? Decide(ChannelListCommands.ReleasePayee release) =>
        Payees.TryGetValue(release.ChannelId, out var known) && known.IsOpen
            ? new ChannelListEvents.PayeeReleased(release.ChannelId, Math.Min(release.OwedMicro, known.Credit.MicroUnits))
            : null;

    /// <summary>Returns the event that releases the credit of an unopened or funded channel, or null if it holds none. The channel stays listed.</summary>
    public object? ReleaseReserved(ChannelId id) =>
        Payees.GetValueOrDefault(id) is { IsOpen: true, Credit.IsZero: false } known
            ? new ChannelListEvents.PayeeAdmitted(id, known.Payer, Amount.Zero(known.Credit.Currency))
            : null;

    public ChannelListState Apply(object evt)
    {
        switch (evt)
        {
            case ChannelListEvents.PayerListed e:
                return this with { PayerKeys = PayerKeys.Add(e.ChannelKey) };
            case ChannelListEvents.DepositReserved e:
                return this with { Deposits = SetOrRemove(Deposits, e.ChannelKey, e.AmountMicro) };
            case ChannelListEvents.PayeeAdmitted e:
                return WithPayeeChannel(e.ChannelId, e.PayerPeerId, e.Deposit, isOpen: true);
            case ChannelListEvents.PayeeReleased e:
                var (payer, credit, _) = Payees[e.ChannelId];
                return WithPayeeChannel(e.ChannelId, payer, new Amount(e.OwedMicro, credit.Currency), isOpen: false);
            case ChannelListEvents.CreditLimitSet e:
                return this with
                {
                    Limits = e.LimitMicro is { } limit ? Limits.SetItem((e.Counterparty, e.Currency), limit) : Limits.Remove((e.Counterparty, e.Currency)),
                };
            case ChannelListEvents.ExternalPaymentRecorded e:
                return ApplyExternalPayment(e);
            default:
                throw new ArgumentException($"Unexpected event {evt.GetType().Name} for the channel list.", nameof(evt));
        }
    }

    private ChannelListState WithPayeeChannel(ChannelId channelId, string payer, Amount credit, bool isOpen)
    {
        var (takenMicro, open) = Credit.GetValueOrDefault((payer, credit.Currency));
        var before = Payees.GetValueOrDefault(channelId);
        return this with
        {
            FundedCount = FundedCount - (before.IsOpen && before.Credit.IsZero ? 1 : 0) + (isOpen && credit.IsZero ? 1 : 0),
            ClosedOnCredit = !isOpen && before.Credit.MicroUnits > 0 ? ClosedOnCredit.Add(channelId) : ClosedOnCredit,
            Payees = Payees.SetItem(channelId, (payer, credit, isOpen)),
            Credit = Credit.SetItem(
                (payer, credit.Currency),
                (takenMicro - before.Credit.MicroUnits + credit.MicroUnits, open - (before.IsOpen ? 1 : 0) + (isOpen ? 1 : 0))
            ),
        };
    }

    private static Refusal Refuse(string message) => new(ErrorCodes.ChannelRefused, message);
}
