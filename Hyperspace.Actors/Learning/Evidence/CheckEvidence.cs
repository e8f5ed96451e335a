using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Evidence;

/// <summary>One peer's check of a lesson.</summary>
/// <param name="Peer">The peer's ID. Run numbers are comparable only within one peer.</param>
/// <param name="Person">An ID that is equal for a person's linked devices.</param>
/// <param name="Check">The check.</param>
internal sealed record PeerCheck(string Peer, string Person, LessonCheck Check);

/// <summary>Adds up a circle's checks of one lesson. This type does no I/O.</summary>
internal sealed class CheckEvidence
{
    private const double Significance = 0.1;

    // Where nearly all rated runs failed, raters have left the accepted ones out, and harm cannot show.
    private const double MaxFailureRate = 0.8;

    private const int MinFailedRuns = 2;
    private const int HarmMargin = 3;

    private readonly IReadOnlyList<PeerCheck> _checks;
    private readonly Changes _changes;
    private readonly long _acceptedChecked;
    private readonly double _failureRate;

    public CheckEvidence(IEnumerable<PeerCheck> checks)
    {
        _checks = [.. checks];
        _changes = Count(covered: []);
        var people = _checks.GroupBy(peer => peer.Person, peer => peer.Check).Select(GetFailures).Where(sample => sample.Trials > 0).ToList();
        var all = Sample.Sum(people);
        _acceptedChecked = all.Trials - (long)all.Successes;

        // The median, so that one member cannot choose the rate.
        var typical = people.Count > 2 ? people.OrderBy(sample => sample.Rate).ElementAt(people.Count / 2) : all;
        _failureRate = (typical.Successes + 1.0) / (typical.Trials + 2);
        Counts = new(_checks.Sum(peer => peer.Check.Failed.Count), _checks.Sum(peer => peer.Check.Accepted.Count), all.Trials, people.Count);
    }

    /// <summary>The counts as the peers reported them.</summary>
    public CheckCounts Counts { get; }

    /// <summary>The number of failed runs that the lesson would change, minus the accepted ones.</summary>
    public int Gain => _changes.Failed - _changes.Accepted;

    /// <summary>Whether the lesson would clearly break more runs than it addresses.</summary>
    public bool IsHarmful => Gain <= -HarmMargin && _changes.Majority <= 0;

    /// <summary>Whether more checks are unlikely to let the lesson pass.</summary>
    public bool IsExhausted => _checks.Sum(peer => Math.Min(GetFailures([peer.Check]).Trials, CheckLimits.MaxCheckedRuns / 2)) >= CheckLimits.MaxCheckedRuns;

    /// <summary>All runs that the lesson would change, including those that are no evidence.</summary>
    public IEnumerable<(string Peer, long Run)> Runs =>
        from peer in _checks
        from run in peer.Check.Failed.Concat(peer.Check.Accepted).Concat(peer.Check.Seen)
        select (peer.Peer, run);

    /// <summary>Returns the reason that the checks do not support the lesson yet, or null if they do.</summary>
    public string? FindDoubt()
    {
        if (Counts.Checked == 0)
        {
            return "it awaits a check on rated runs that its reflector did not see";
        }

        if (_acceptedChecked < CheckLimits.MinAcceptedRuns || _failureRate > MaxFailureRate)
        {
            return $"only {_acceptedChecked} of {Counts.Checked} checked runs were accepted, which is too few to reveal harm. Rate good runs too";
        }

        // A lesson that changes runs at random also hits mostly failed ones if most runs fail.
        var isChance = GetTail(_changes.Failed, _changes.Failed + _changes.Accepted, _failureRate) > Significance;
        return _changes.IsGain && !isChance
            ? null
            : $"it would change {Counts.Failed} failed and {Counts.Accepted} accepted of {Counts.Checked} checked runs, which shows no gain yet";
    }

    /// <summary>Returns whether the lesson is a gain on the runs that other lessons do not change.</summary>
    public bool AddsTo(HashSet<(string Peer, long Run)> covered) => Count(covered).IsGain;

    private static Sample GetFailures(IEnumerable<LessonCheck> checks) =>
        Sample.Sum(checks.Select(check => new Sample((long)check.FailedChecked + check.AcceptedChecked, check.FailedChecked)));

    /// <summary>Returns the probability of at least a number of successes in a binomial distribution.</summary>
    private static double GetTail(int successes, int trials, double rate)
    {
        var tail = 0.0;
        var logTerm = trials * Math.Log(rate);
        for (var k = trials; k >= successes && k > 0; k--)
        {
            tail += Math.Exp(logTerm);
            logTerm += Math.Log(k * (1 - rate) / ((trials - k + 1) * rate));
        }

        return successes == 0 ? 1 : tail;
    }

    private Changes Count(HashSet<(string Peer, long Run)> covered)
    {
        var people = _checks
            .GroupBy(peer => peer.Person)
            .Select(devices => (Failed: CountNew(devices, check => check.Failed), Accepted: CountNew(devices, check => check.Accepted)))
            .Where(person => person.Failed + person.Accepted > 0)
            .ToLookup(person => person.Failed > person.Accepted);
        var supporters = people[true].ToList();
        var opponents = people[false].ToList();

        // A member who alone contradicts several others is scaled down to the smallest disagreement, whatever it reports.
        if (supporters.Count == 1 && opponents.Count > 1)
        {
            supporters = [(1, 0)];
        }
        else if (opponents is [var (failed, accepted)] && supporters.Count > 1)
        {
            opponents = [(failed == accepted ? 1 : 0, 1)];
        }

        var all = supporters.Concat(opponents).ToList();
        return new(all.Sum(person => person.Failed), all.Sum(person => person.Accepted), supporters.Count - opponents.Count);

        int CountNew(IEnumerable<PeerCheck> devices, Func<LessonCheck, IEnumerable<long>> getRuns) =>
            devices.Sum(peer => getRuns(peer.Check).Count(run => !covered.Contains((peer.Peer, run))));
    }

    /// <summary>The changed runs that count, and the number of members for the lesson minus the number against it.</summary>
    private sealed record Changes(int Failed, int Accepted, int Majority)
    {
        public bool IsGain => Failed >= MinFailedRuns && Failed > Accepted && Majority >= 0;
    }
}
