namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// A counterparty's credit limit and net debt, in micro-units of one currency. Debts in opposite directions cancel out, so two peers that pay each other free
/// up credit on both sides.
/// </summary>
/// <param name="LimitMicro">The maximum amount that the counterparty can owe.</param>
/// <param name="PositionMicro">The balance of the counterparty's account: positive if it owes this peer, negative if this peer owes it.</param>
internal readonly record struct NetCredit(ulong LimitMicro, Int128 PositionMicro)
{
    /// <summary>The counterparty's net debt, or zero if it has none.</summary>
    public Int128 UsedMicro => Int128.Max(PositionMicro, 0);

    /// <summary>
    /// The credit still available to the counterparty. Any money that this peer owes the counterparty is added, so the value can exceed the credit limit. The
    /// value is zero if the limit was lowered below the counterparty's debt.
    /// </summary>
    public Int128 AvailableMicro => Int128.Max(LimitMicro - PositionMicro, 0);

    /// <summary>Returns whether the available credit covers the specified amount.</summary>
    public bool Covers(ulong micro) => (Int128)micro <= AvailableMicro;
}
