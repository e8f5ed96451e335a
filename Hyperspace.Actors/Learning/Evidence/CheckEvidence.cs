using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;
using Side = Hyperspace.Contracts.Wire.CountedRun.Types.Side;

namespace Hyperspace.Actors.Learning.Evidence;

/// <summary>One peer's counts of a lesson.</summary>
/// <param name="Peer">The peer's ID. Run numbers are comparable only within one peer.</param>
/// <param name="Person">An ID that is equal for a person's linked devices.</param>
/// <param name="Check">The counts.</param>
internal sealed record PeerCheck(string Peer, string Person, LessonCheck Check);

/// <summary>Weighs a circle's latest runs for and against one lesson. This type does no I/O.</summary>
internal sealed class CheckEvidence
{
    private const int Majority = (CheckLimits.RecentRuns / 2) + 1;

    /// <summary>Weighs counts. The current time matters only if a member claims runs in the future.</summary>
    public CheckEvidence(IEnumerable<PeerCheck> checks, DateTimeOffset now)
    {
        Checks = [.. checks];
        var runs = Checks.SelectMany(peer => peer.Check.Runs.SelectMany(Weigh), (peer, run) => (peer.Person, Run: run)).ToList();
        var latestMs = Math.Min(now.ToUnixTimeMilliseconds(), runs.Select(own => own.Run.RecordedMs).DefaultIfEmpty().Max());
        var active = runs.GroupBy(own => own.Person, own => own.Run)
            .Where(own => own.Max(run => run.RecordedMs) >= latestMs - CheckLimits.MaxSilence.TotalMilliseconds)
            .ToList();
        var people = active.ToDictionary(own => own.Key, TakeRecent);
        var recent = TakeDeciding([.. people.Values]);
        var rated = TakeDeciding([.. active.Select(own => TakeRecent(own.Where(run => !run.IsUnrated))).Where(own => own.Count > 0)]);
        IsContradicted = rated.Count(run => run.Side == Side.Against) >= Majority;
        IsSupported = recent.Count > 0 ? IsMostlyFor(recent) : Checks.Sum(peer => peer.Check.Failed.Count - peer.Check.Accepted.Count) > 0;
        IsObsolete = !IsSupported && recent.Exists(run => run.Side == Side.Obsolete);
        Supporters = [.. people.Where(own => IsMostlyFor(own.Value)).Select(own => own.Key)];
        var against = recent.Count(run => run.Side == Side.Against) + recent.Distinct().Count(run => run.Side == Side.Obsolete);
        Counts = new(recent.Count(run => run.Side == Side.For), against, people.Count);
    }

    /// <summary>The evidence of a lesson without counts.</summary>
    public static CheckEvidence None { get; } = new([], default);

    /// <summary>Each peer's counts.</summary>
    public IReadOnlyList<PeerCheck> Checks { get; }

    /// <summary>The runs that decide.</summary>
    public CheckCounts Counts { get; }

    /// <summary>Whether most of those runs support the lesson.</summary>
    public bool IsSupported { get; }

    /// <summary>Whether five of the latest rated runs contradict the lesson, however many unrated runs followed it.</summary>
    public bool IsContradicted { get; }

    /// <summary>Whether the lesson lost its support because the agent or its convention has changed.</summary>
    public bool IsObsolete { get; }

    /// <summary>The people whose own latest runs mostly support the lesson.</summary>
    public IReadOnlyList<string> Supporters { get; }

    /// <summary>Whether all corrections and failures on which the lesson rested were withdrawn or erased.</summary>
    public bool IsUnfounded => Checks.Count > 0 && Checks.All(peer => peer.Check.Failed.Count == 0);

    /// <summary>Returns the latest runs, newest first.</summary>
    public static List<CountedRun> TakeRecent(IEnumerable<CountedRun> runs) =>
        [.. runs.OrderByDescending(run => (run.RecordedMs, run.Number, run.Side)).Take(CheckLimits.RecentRuns)];

    // Beside two or more others, a member always has fewer runs than they have together.
    private static List<CountedRun> TakeDeciding(List<List<CountedRun>> people)
    {
        var total = people.Sum(own => Math.Min(own.Count, CheckLimits.MaxRunsPerMember));
        return TakeRecent(people.SelectMany(own => people.Count > 2 ? Cap([.. own.Take(CheckLimits.MaxRunsPerMember)]) : own));

        IEnumerable<CountedRun> Cap(List<CountedRun> own) => own.Take(total - own.Count - 1);
    }

    private static IEnumerable<CountedRun> Weigh(CountedRun run) => Enumerable.Repeat(run, run.Side == Side.Obsolete ? Majority : 1);

    private static bool IsMostlyFor(List<CountedRun> runs) => 2 * runs.Count(run => run.Side == Side.For) > runs.Count;
}
