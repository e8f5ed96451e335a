using System.Globalization;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Evidence;

/// <summary>The conclusion of a holdout.</summary>
public enum HoldoutVerdict
{
    /// <summary>The counts show no difference yet.</summary>
    Unknown,

    /// <summary>Runs with the lessons have a higher mean reward.</summary>
    Gain,

    /// <summary>Runs with the lessons have a lower mean reward, so the lessons are suspended.</summary>
    Harm,
}

/// <summary>
/// Compares a circle's rated conversations with and without a playbook's lessons from feedback. The test is sequential, because operators look at the
/// result whenever they like.
/// </summary>
/// <param name="Verdict">The conclusion.</param>
/// <param name="Test">The mean rewards behind the conclusion, or null if there are too few runs.</param>
/// <param name="Counts">The counts that were used. They are of one kind of rater.</param>
public sealed record HoldoutResult(HoldoutVerdict Verdict, SequentialTest? Test, IReadOnlyList<HoldoutCount> Counts)
{
    // All tests of both kinds of raters share an error rate of 5 % a year, which HoldoutTests simulates. Deviations are in standard errors.
    private const double Alpha = 0.005;
    private const double HarmDeviation = 4.4;

    // A playbook without an effect has no gain to lose, so this lower threshold adds nothing to that rate.
    private const double HarmDeviationAfterGain = 2.7;

    // Honest members, or the periods of an unchanged agent, rarely differ by this much.
    private const double MaxDeviation = 3.5;

    // Up to this mean reward, raters may be reporting only mistakes.
    private const double MaxComplaintReward = 0.25;

    // After a gain, the share shrinks by this factor if that leaves enough controls to find harm within two weeks.
    private const int ShareDivisor = 5;
    private const int MinWeeklyControls = 70;

    // Withholding lessons costs little and is easily undone, so it needs far less evidence than a verdict.
    private const double DoubtDeviation = 1;
    private const double DoubtShare = 0.5;
    private const double SuspicionDeviation = 2;
    private const double SuspicionShare = 0.9;

    private static readonly int[] RecentDays = [3, 7, 14, 28];

    /// <summary>The result without any counts.</summary>
    public static HoldoutResult Empty { get; } = new(HoldoutVerdict.Unknown, null, []);

    /// <summary>The rated conversations that received the lessons.</summary>
    public Sample With => Sum(Counts, isHeldOut: false);

    /// <summary>The rated conversations that were held out.</summary>
    public Sample Without => Sum(Counts, isHeldOut: true);

    /// <summary>The range of the difference between the mean rewards, at 95 % confidence, or null if the ratings support no figure.</summary>
    public (double Low, double High)? Interval =>
        Test is null || FindBias() is not null ? null : (Math.Max(-1, Test.Difference - Margin), Math.Min(1, Test.Difference + Margin));

    private double Margin { get; init; } = Test?.GetMargin(Alpha) ?? 0;

    // The result of the other kind of rater, if that has enough ratings.
    private HoldoutResult? Other { get; init; }

    // The standard errors by which the lessons look worse, while they are not suspended.
    private double Deficit => Verdict == HoldoutVerdict.Unknown && Test is not null ? -Test.Difference / Math.Sqrt(Test.Variance) : 0;

    // The shares of conversations without a crash, if they decided the verdict.
    private SequentialTest? Finished { get; init; }

    // Whether the counts include crashes, which nobody rated.
    private bool HasCrashes { get; init; }

    /// <summary>Evaluates the counts of each member. Reviewers and end users are evaluated separately, and either can show harm.</summary>
    public static HoldoutResult Evaluate(IEnumerable<IEnumerable<HoldoutCount>> members, DateTimeOffset now)
    {
        var people = members.Select(counts => counts.ToList()).ToList();
        var kinds = (
            from isReviewer in (bool[])[true, false]
            let raters = people.ConvertAll(own => own.FindAll(count => count.IsReviewer == isReviewer)).FindAll(own => own.Count > 0)
            let result = EvaluateKind(WithoutDissenter(raters), GetDay(now))
            orderby result.Verdict descending, result.Interval is null, result.Counts.Count == 0
            select (Result: result, Members: raters.Count)
        ).ToList();

        // One member's claim to have other raters must not overrule several members.
        if (kinds is [{ Members: 1 }, { Members: > 2, Result.Verdict: HoldoutVerdict.Gain }])
        {
            return kinds[1].Result;
        }

        return kinds[0].Result with
        {
            Other = kinds[1].Result.Test is null ? null : kinds[1].Result,
        };
    }

    /// <summary>Adds up the counts of one group.</summary>
    public static Sample Sum(IEnumerable<HoldoutCount> counts, bool isHeldOut) =>
        Sample.Sum(counts.Where(count => count.IsHeldOut == isHeldOut).Select(count => new Sample(count.Rated, count.Accepted + count.Fraction)));

    /// <summary>Returns harm if the ratings decide nothing, and clearly fewer conversations finish with the lessons. Crashes need no rater.</summary>
    public HoldoutResult WithCrashes(IReadOnlyList<HoldoutCount> finished) =>
        Verdict == HoldoutVerdict.Unknown && Compare(finished) is { } test && test.Difference < -HarmDeviation * Math.Sqrt(test.Variance)
            ? new(HoldoutVerdict.Harm, Test: null, Counts) { Finished = test }
            : MarkCrashes(finished.Count > 0);

    /// <summary>Returns the share of conversations to hold out: more than the configured one while the lessons look worse, and less after a gain.</summary>
    public double GetShare(double configured, DateTimeOffset now)
    {
        var deficit = Math.Max(Deficit, Other?.Deficit ?? 0);
        if (configured > 0 && deficit >= DoubtDeviation)
        {
            return deficit >= SuspicionDeviation ? SuspicionShare : DoubtShare;
        }

        var shrunk = Math.Round(configured / ShareDivisor, 6);
        var weekAgo = GetDay(now) - 7;
        return Verdict == HoldoutVerdict.Gain && KeepsControls(this) && KeepsControls(Other ?? this) ? shrunk : configured;

        bool KeepsControls(HoldoutResult kind) => shrunk * kind.Counts.Where(count => count.Day > weekAgo).Sum(count => count.Rated) >= MinWeeklyControls;
    }

    /// <summary>Returns the result as a sentence for each kind of rater.</summary>
    public string Describe() => Other is null ? DescribeKind() : $"{DescribeKind()} {Other.DescribeKind()}";

    private static int GetDay(DateTimeOffset time) => DateOnly.FromDateTime(time.UtcDateTime).DayNumber;

    private static HoldoutResult EvaluateKind(List<List<HoldoutCount>> people, int today)
    {
        var counts = people.SelectMany(own => own).ToList();
        var latest = Math.Min(today, counts.Select(count => count.Day).DefaultIfEmpty().Max());
        var current = counts;

        // Months of gains must not hide a playbook that has just turned harmful, or useless.
        foreach (var start in RecentDays.Select(days => latest - days))
        {
            var recent = counts.FindAll(count => count.Day > start);
            if (Compare(recent) is not { } test)
            {
                continue;
            }

            var earlier = Compare(counts.Where(count => count.Day <= start));
            var hasChanged = earlier is not null && IsFar(test, earlier);
            var hasLostGain = hasChanged && earlier!.Decide(Alpha) > 0 && test.Difference < earlier.Difference;
            var margin = (hasLostGain ? HarmDeviationAfterGain : HarmDeviation) * Math.Sqrt(test.Variance);
            if (test.Difference < -margin && HasWitnesses(people, start))
            {
                return new(HoldoutVerdict.Harm, test, recent) { Margin = margin };
            }

            current = hasLostGain && current == counts ? recent : current;
        }

        var overall = Compare(current);
        var verdict = overall?.Decide(Alpha) switch
        {
            > 0 => HoldoutVerdict.Gain,
            < 0 when current == counts => HoldoutVerdict.Harm,
            _ => HoldoutVerdict.Unknown,
        };
        return new(verdict, overall, current);
    }

    // Where more than two members have recent controls, two of them must see the harm.
    private static bool HasWitnesses(List<List<HoldoutCount>> people, int start)
    {
        var active = people.ConvertAll(own => own.FindAll(count => count.Day > start)).FindAll(own => own.Exists(count => count.IsHeldOut));
        return active.Count <= 2 || active.Count(own => Leans(own) < 0) >= 2;
    }

    // A change of the share would otherwise confound the groups with time.
    private static SequentialTest? Compare(IEnumerable<HoldoutCount> counts) =>
        SequentialTest.Compare(counts.GroupBy(count => count.Share).Select(same => (Sum(same, isHeldOut: false), Sum(same, isHeldOut: true))));

    private static double Leans(IEnumerable<HoldoutCount> counts)
    {
        var all = counts.ToList();
        var without = Sum(all, isHeldOut: true);
        var with = Sum(all, isHeldOut: false);
        return with.Trials == 0 || without.Trials == 0 ? 0 : with.Rate - without.Rate;
    }

    // The member who is farthest from the median is left out if two or more others contradict it.
    private static List<List<HoldoutCount>> WithoutDissenter(List<List<HoldoutCount>> people)
    {
        if (people.Count <= 2)
        {
            return people;
        }

        var median = people.Select(Leans).Order().ElementAt(people.Count / 2);
        foreach (var suspect in people.OrderByDescending(own => Math.Abs(Leans(own) - median)))
        {
            var others = people.FindAll(own => own != suspect);
            if (Compare(suspect) is { } own && Compare(others.SelectMany(counts => counts)) is { } rest && IsFar(own, rest))
            {
                return others;
            }
        }

        return people;
    }

    private static bool IsFar(SequentialTest first, SequentialTest second) =>
        Math.Abs(first.Difference - second.Difference) > MaxDeviation * Math.Sqrt(first.Variance + second.Variance);

    private HoldoutResult MarkCrashes(bool hasCrashes) => this with { HasCrashes = hasCrashes, Other = Other?.MarkCrashes(hasCrashes) };

    /// <summary>Returns the sign that the rated conversations do not represent all conversations, or null.</summary>
    private string? FindBias()
    {
        var all = Sample.Sum([With, Without]);
        var surplus = Without.Trials - Counts.Sum(count => count.Rated * count.Share);
        var variance = Counts.Sum(count => count.Rated * count.Share * (1 - count.Share));
        return all switch
        {
            { Trials: < SequentialTest.MinTrials } => null,
            { Rate: <= MaxComplaintReward } when Verdict == HoldoutVerdict.Unknown => HasCrashes
                ? "crashes count as failures, and few successes were rated"
                : "mostly failures were rated",
            { Rate: >= 1 } when Test is not null => "only successes were rated",
            _ when Math.Abs(surplus) > MaxDeviation * Math.Sqrt(variance) => "one group was rated far more often",
            _ => null,
        };
    }

    private string DescribeKind()
    {
        if (Finished is { } finished)
        {
            return string.Create(
                CultureInfo.InvariantCulture,
                $"{100 * (1 - finished.Treated):0} % of conversations crashed with lessons, {100 * (1 - finished.Control):0} % without: "
                    + $"harm, so the lessons are suspended."
            );
        }

        if (Test is null && Verdict == HoldoutVerdict.Harm)
        {
            return "An earlier comparison found harm, so the lessons are suspended.";
        }

        var conclusion = Verdict switch
        {
            HoldoutVerdict.Gain => "a gain",
            HoldoutVerdict.Harm => "harm, so the lessons are suspended",
            _ when Deficit >= DoubtDeviation => "no difference is known yet, but the lessons look worse, so more conversations are held out",
            _ => "no difference is known yet",
        };
        var basis = $"{With.Trials} and {Without.Trials} conversations{(Counts is [{ IsReviewer: false }, ..] ? ", rated by end users" : "")}";
        if (FindBias() is { } bias)
        {
            return $"The ratings support no figure, because {bias} ({basis}): {conclusion}. Rate a random sample of runs, right or wrong.";
        }

        return Test is null || Interval is not var (low, high)
            ? $"No live result yet: {With.Trials} rated conversations with lessons, and {Without.Trials} without. "
                + $"The comparison starts after {RunLogLimits.TrialConversations} conversations with a lesson from feedback or practice. "
                + "Practice cases do not count: rate your agent's runs."
            : string.Create(
                CultureInfo.InvariantCulture,
                $"{100 * Test.Treated:0} % with lessons, {100 * Test.Control:0} % without ({basis}): "
                    + $"{conclusion} (95 % interval: {100 * low:+0;-0;0} to {100 * high:+0;-0;0} points)."
            );
    }
}
