namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>The net amount paid between this peer and one counterparty during one settlement period.</summary>
/// <param name="Counterparty">The counterparty's peer ID or address.</param>
/// <param name="Currency">The currency code.</param>
/// <param name="NetMicro">The net amount for this round: positive if the counterparty owes this peer, negative if this peer owes the counterparty.</param>
/// <param name="PositionMicro">The cumulative net amount over all rounds, including this one.</param>
internal sealed record RoundLine(string Counterparty, string Currency, long NetMicro, long PositionMicro);

/// <summary>A persisted event of a settlement round.</summary>
internal closed record RoundEvent;

/// <summary>The events that the ledger itself persists. All other ledger data is derived from the events of other actors.</summary>
internal static class LedgerEvents
{
    /// <summary>A settlement round was closed and can now be published.</summary>
    /// <param name="StartMs">The start of the round's period, in Unix milliseconds.</param>
    /// <param name="Through">The last journal position in the round. The round starts where the previous round ended.</param>
    /// <param name="Lines">The net amounts, sorted by counterparty and then by currency.</param>
    public sealed record RoundClosed(long StartMs, long Through, IReadOnlyList<RoundLine> Lines) : RoundEvent;

    /// <summary>A settlement round was published.</summary>
    public sealed record RoundPublished(long StartMs) : RoundEvent
    {
        /// <summary>
        /// The round's public envelopes. They are stored instead of being signed again, because new envelopes could disclose payments with a former circle
        /// member.
        /// </summary>
        public IReadOnlyList<byte[]> Records { get; init; } = [];
    }
}
