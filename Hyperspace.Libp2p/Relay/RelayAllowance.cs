using Hyperspace.Libp2p.Traffic;

namespace Hyperspace.Libp2p.Relay;

/// <summary>The part of a relay's daily budget that was left for a circuit's application data when the circuit opened.</summary>
/// <param name="Bytes">The bytes in both directions together, with framing and packet headers.</param>
/// <param name="Share">The daily share of the dialer's address, or 0 if the whole budget ends before that share.</param>
internal sealed record RelayAllowance(long Bytes, long Share)
{
    /// <summary>The sentence that names the limit.</summary>
    public string Cause => Share > 0 ? $"It allows each address {Format(Share)} a day." : "Its daily budget for all addresses is nearly spent.";

    public static RelayAllowance? FromWire(Wire.Allowance? wire) =>
        wire is null ? null : new(long.CreateSaturating(wire.Bytes), long.CreateSaturating(wire.Share));

    public Wire.Allowance ToWire() => new() { Bytes = (ulong)Bytes, Share = (ulong)Share };

    /// <summary>Returns an error if a message does not fit after <paramref name="used"/> bytes, or null.</summary>
    public RelayCapException? Validate(int message, long used)
    {
        // A fifth is left for the message's framing and for the calls after it.
        var room = Math.Max(0, Bytes - used) / 5 * 4;
        return message <= room
            ? null
            : new($"A message of {Format(message)} exceeds the {Format(room)} that the relay can still carry. {Cause} {RelayCap.Remedy}");
    }

    private static string Format(long bytes) =>
        bytes < 1_000_000 ? FormattableString.Invariant($"{bytes / 1e3:0.#} kB") : FormattableString.Invariant($"{bytes / 1e6:0.##} MB");
}
