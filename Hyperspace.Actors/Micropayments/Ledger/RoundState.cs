using System.Collections.Immutable;
using System.Globalization;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>Tracks which settlement rounds are closed and which are still unpublished. This type is immutable and does no I/O.</summary>
internal sealed record RoundState
{
    /// <summary>
    /// The format of a settlement round's name. The name is the UTC start time of the round's period, such as <c>20261123T075000Z</c>. Names sort
    /// chronologically.
    /// </summary>
    public const string Format = "yyyyMMdd'T'HHmmss'Z'";

    /// <summary>The start of the period that the latest settlement round covers, in Unix milliseconds, or −1 if no round has been closed.</summary>
    public long LastStartMs { get; init; } = -1;

    /// <summary>The last journal position included in a closed settlement round.</summary>
    public long Through { get; init; }

    /// <summary>The closed rounds that have not been published yet, oldest first.</summary>
    public ImmutableList<LedgerEvents.RoundClosed> Unpublished { get; init; } = [];

    /// <summary>The latest public envelopes, oldest first. See <see cref="SettlementLimits.MaxRecentRecords"/>.</summary>
    public ImmutableList<byte[]> Recent { get; init; } = [];

    /// <summary>
    /// Returns the start time of the next settlement round. Time is divided into fixed periods, and each period has at most one round. <paramref name="first"/>
    /// is the time of the earliest payment that is not in a round yet. The next round normally uses the period that contains this time. If that period already
    /// has a round, the next round uses the period after the latest round.
    /// </summary>
    public long GetRoundStart(DateTimeOffset first, TimeSpan period)
    {
        var periodMs = (long)period.TotalMilliseconds;
        var periodStart = first.ToUnixTimeMilliseconds() / periodMs * periodMs;
        return periodStart > LastStartMs ? periodStart : ((LastStartMs / periodMs) + 1) * periodMs;
    }

    /// <summary>
    /// Returns whether a settlement round can be closed at <paramref name="now"/>. Normally the round's period must have ended. If an early close is requested,
    /// the period only needs to have started.
    /// </summary>
    public static bool IsDue(long startMs, DateTimeOffset now, TimeSpan period, bool early)
    {
        var nowMs = now.ToUnixTimeMilliseconds();
        return early ? startMs <= nowMs : startMs + (long)period.TotalMilliseconds <= nowMs;
    }

    /// <summary>Returns a settlement round's name, which is its start time formatted as text.</summary>
    public static string FormatName(long startMs) => DateTimeOffset.FromUnixTimeMilliseconds(startMs).ToString(Format, CultureInfo.InvariantCulture);

    /// <summary>Parses a round's name and returns the start of its period in Unix milliseconds, or null if the name is invalid.</summary>
    public static long? Parse(string name) =>
        DateTimeOffset.TryParseExact(name, Format, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var start)
            ? start.ToUnixTimeMilliseconds()
            : null;

    public RoundState Apply(RoundEvent evt) =>
        evt switch
        {
            LedgerEvents.RoundClosed e => this with { LastStartMs = e.StartMs, Through = e.Through, Unpublished = Unpublished.Add(e) },
            LedgerEvents.RoundPublished e => this with
            {
                Unpublished = Unpublished.RemoveAll(u => u.StartMs == e.StartMs),
                Recent = [.. Recent.Concat(e.Records).TakeLast(SettlementLimits.MaxRecentRecords)],
            },
        };
}

/// <summary>A snapshot of the state of the settlement rounds.</summary>
internal sealed record RoundSnapshot(RoundState State);
