using System.Collections.Immutable;
using Hyperspace.Actors.Runtime.Configuration;

namespace Hyperspace.Actors.Runtime.Retention;

/// <summary>A position in each journal.</summary>
internal readonly record struct JournalPositions(long Default, long Payments);

/// <summary>The journal positions at one point in time, measured as <see cref="RetentionState.Age"/>.</summary>
internal readonly record struct RetentionMark(TimeSpan Age, JournalPositions Positions);

/// <summary>The journal positions up to which events are older than the retention period.</summary>
/// <param name="Traces">The position in the default journal, after the disk limit is applied.</param>
/// <param name="ConfiguredTraces">The position in the default journal without the disk limit.</param>
/// <param name="Ledger">The position in the payments journal.</param>
internal readonly record struct RetentionCutoffs(long Traces, long ConfiguredTraces, long Ledger);

/// <summary>
/// Measures the age of journal events without relying on their timestamps or the wall clock. The state has its own clock, which counts monotonic running
/// time plus plausible downtime. Each sweep records the journals' positions against that clock. This type is immutable and does no I/O.
/// </summary>
/// <param name="Wall">The wall time that corresponds to <see cref="Age"/>.</param>
internal sealed record RetentionState(DateTimeOffset Wall)
{
    private const double ShorteningFactor = 0.8;
    private static readonly TimeSpan GapTolerance = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan AllMarksPeriod = TimeSpan.FromDays(2);

    /// <summary>The time since the first sweep.</summary>
    public TimeSpan Age { get; init; }

    /// <summary>
    /// The difference between the wall clock and <see cref="Wall"/> at the last sweep. The difference counts as downtime only if the next sweep measures it
    /// again.
    /// </summary>
    public TimeSpan Gap { get; init; }

    /// <summary>The retention period of traces that the disk limit enforces, or null if the configured period applies.</summary>
    public TimeSpan? Shortened { get; init; }

    /// <summary>The retention period of individual payments that the disk limit enforces, or null if the configured period applies.</summary>
    public TimeSpan? ShortenedLedger { get; init; }

    /// <summary>The recorded journal positions, oldest first: one per sweep for the last two days, and one per day before that.</summary>
    public ImmutableList<RetentionMark> Marks { get; init; } = [];

    /// <summary>Returns the state at the start of a sweep.</summary>
    /// <param name="elapsed">The monotonic time since this process's previous sweep.</param>
    /// <param name="now">The wall time.</param>
    /// <param name="positions">The positions of the newest events.</param>
    /// <param name="usedBytes">The size of the stores.</param>
    /// <param name="options">The configured limits.</param>
    public RetentionState Advance(TimeSpan elapsed, DateTimeOffset now, JournalPositions positions, UsedBytes usedBytes, RetentionOptions options)
    {
        var gap = now - (Wall + elapsed);
        var isPlausible = gap.Duration() <= RetentionLimits.MaxDowntime;
        var downtime = isPlausible && gap > TimeSpan.Zero ? gap : TimeSpan.Zero;

        var isConfirmed = (gap - Gap).Duration() <= GapTolerance;

        // A clock that is slightly behind is not adopted, because its correction would then count as downtime.
        var isSlightlyBehind = isPlausible && gap <= TimeSpan.Zero;
        var isAdopted = isConfirmed && !isSlightlyBehind;

        // A peer that restarts before each second sweep measures the earlier downtime again, within a larger gap.
        var earlier = Gap > TimeSpan.Zero && downtime > Gap ? Gap : TimeSpan.Zero;
        var next = isAdopted
            ? this with
            {
                Age = Age + elapsed + downtime,
                Wall = now,
                Gap = TimeSpan.Zero,
            }
            : this with
            {
                Age = Age + elapsed + earlier,
                Wall = Wall + elapsed + earlier,
                Gap = gap - earlier,
            };

        // The mark includes unconfirmed downtime, so that the confirmation does not age the events that were written after the restart.
        return next.WithMark(new RetentionMark(Age + elapsed + downtime, positions), options).WithDiskUse(usedBytes, next.Age - Age, options);
    }

    /// <summary>Returns the journal positions up to which events are older than the retention period.</summary>
    public RetentionCutoffs GetCutoffs(RetentionOptions options) =>
        new(
            Traces: FindPositions(Min(Shortened, options.Traces)).Default,
            ConfiguredTraces: FindPositions(options.Traces).Default,
            Ledger: FindPositions(Min(ShortenedLedger, options.Ledger)).Payments
        );

    private static TimeSpan Min(TimeSpan? a, TimeSpan b) => a < b ? a.Value : b;

    private static JournalPositions Min(JournalPositions a, JournalPositions b) => new(Math.Min(a.Default, b.Default), Math.Min(a.Payments, b.Payments));

    private JournalPositions FindPositions(TimeSpan period) => Marks.FindLast(mark => Age - mark.Age >= period).Positions;

    private RetentionState WithMark(RetentionMark mark, RetentionOptions options)
    {
        // A journal that was replaced by an older copy reuses its positions.
        var marks = Marks.ConvertAll(old => old with { Positions = Min(old.Positions, mark.Positions) }).Add(mark);
        var longest = Min(options.Traces > options.Ledger ? options.Traces : options.Ledger, RetentionLimits.MaxPeriod);
        return this with { Marks = [.. marks.Where((old, i) => i == marks.Count - 1 || !IsSuperseded(old, marks[i + 1]))] };

        bool IsSuperseded(RetentionMark old, RetentionMark next) =>
            Age - next.Age >= longest || (Age - next.Age > AllMarksPeriod && old.Age.Days == next.Age.Days);
    }

    private RetentionState WithDiskUse(UsedBytes used, TimeSpan elapsed, RetentionOptions options) =>
        this with
        {
            Shortened = Adapt(Shortened, options.Traces, used.Total > options.MaxDiskBytes, elapsed),
            ShortenedLedger = Adapt(ShortenedLedger, options.Ledger, used.Payments > options.MaxDiskBytes * RetentionLimits.MaxPaymentsShare, elapsed),
        };

    private TimeSpan? Adapt(TimeSpan? shortened, TimeSpan configured, bool isFull, TimeSpan elapsed)
    {
        if (!isFull)
        {
            var regrown = shortened + elapsed;
            return regrown < Min(configured, RetentionLimits.MaxPeriod) ? regrown : null;
        }

        var recordedPeriod = Age - Marks[0].Age;
        var shorter = Min(shortened, Min(configured, recordedPeriod)) * ShorteningFactor;
        return shorter > RetentionLimits.MinPeriod ? shorter : RetentionLimits.MinPeriod;
    }
}

/// <summary>The size of all stores, and of the payments journal alone.</summary>
internal readonly record struct UsedBytes(long Total, long Payments);
