using System.Globalization;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Evidence;

/// <summary>The conclusion of a holdout.</summary>
public enum HoldoutVerdict
{
    /// <summary>The counts show no difference yet.</summary>
    Unknown,

    /// <summary>Runs with the lessons are accepted more often.</summary>
    Gain,

    /// <summary>Runs with the lessons are accepted less often, so the lessons are suspended.</summary>
    Harm,
}

/// <summary>Compares a circle's rated conversations with and without a playbook's lessons from feedback (ADR-0097).</summary>
/// <param name="Verdict">The conclusion.</param>
/// <param name="Test">The rates behind the conclusion, or null if there are too few runs.</param>
/// <param name="Counts">The counts that were used.</param>
public sealed record HoldoutResult(HoldoutVerdict Verdict, SequentialTest? Test, IReadOnlyList<HoldoutCount> Counts)
{
    // The whole period and its 14 weeks share an error rate of 5 %.
    private const double Alpha = 0.035;
    private const double WeeklyAlpha = 0.001;

    // End users' ratings decide only until reviewers have rated this many conversations.
    private const int MinReviewed = 30;

    // In standard errors. Honest members practically never differ by this much.
    private const double MaxDeviation = 3;

    // The factor by which the share shrinks once a gain is established.
    private const int ShareDivisor = 5;

    /// <summary>The result without any counts.</summary>
    public static HoldoutResult Empty { get; } = new(HoldoutVerdict.Unknown, null, []);

    /// <summary>The rated and the accepted conversations that received the lessons.</summary>
    public Sample With => Sum(Counts, isHeldOut: false);

    /// <summary>The rated and the accepted conversations that were held out.</summary>
    public Sample Without => Sum(Counts, isHeldOut: true);

    /// <summary>The range of the difference between the rates, at 95 % confidence, or null if there are too few runs.</summary>
    public (double Low, double High)? Interval =>
        Test is null ? null : (Math.Max(-1, Test.Difference - Test.GetMargin(Alpha)), Math.Min(1, Test.Difference + Test.GetMargin(Alpha)));

    /// <summary>Evaluates the counts of each member.</summary>
    public static HoldoutResult Evaluate(IEnumerable<IEnumerable<HoldoutCount>> members)
    {
        var people = WithoutDissenter(SelectRaters([.. members.Select(counts => counts.ToList())]));
        var counts = people.SelectMany(own => own).ToList();

        // Months of gains must not hide a playbook that has just turned harmful.
        foreach (var week in counts.GroupBy(GetWeek))
        {
            var witnesses = people.Count(own => Leans(own.Where(count => GetWeek(count) == week.Key)) < 0);
            if (Compare(week) is { } weekly && weekly.Decide(WeeklyAlpha) < 0 && witnesses >= (people.Count > 2 ? 2 : 1))
            {
                return new(HoldoutVerdict.Harm, weekly, [.. week]);
            }
        }

        var test = Compare(counts);
        var verdict = test?.Decide(Alpha) switch
        {
            > 0 => HoldoutVerdict.Gain,
            < 0 => HoldoutVerdict.Harm,
            _ => HoldoutVerdict.Unknown,
        };
        return new(verdict, test, counts);
    }

    /// <summary>Adds up the counts of one group.</summary>
    public static Sample Sum(IEnumerable<HoldoutCount> counts, bool isHeldOut) =>
        Sample.Sum(counts.Where(count => count.IsHeldOut == isHeldOut).Select(count => new Sample(count.Rated, count.Accepted)));

    /// <summary>Returns the share of conversations to hold out, given the configured one.</summary>
    public double GetShare(double configured) => Verdict == HoldoutVerdict.Gain ? Math.Round(configured / ShareDivisor, 6) : configured;

    /// <summary>Returns the result as a sentence.</summary>
    public string Describe()
    {
        if (Test is null || Interval is not var (low, high))
        {
            return Verdict == HoldoutVerdict.Harm
                ? "An earlier comparison found harm, so the lessons are suspended."
                : $"Nothing is known yet: {With.Trials} rated conversations with lessons, and {Without.Trials} without. "
                    + "Conversations count once a lesson from feedback is active.";
        }

        var conclusion = Verdict switch
        {
            HoldoutVerdict.Gain => "a gain",
            HoldoutVerdict.Harm => "harm, so the lessons are suspended",
            _ => "no difference is known yet",
        };
        var raters = Counts[0].IsReviewer ? "" : ", rated by end users";
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{100 * Test.Treated:0} % with lessons, {100 * Test.Control:0} % without ({With.Trials} and {Without.Trials} conversations{raters}): "
                + $"{conclusion} (95 % interval: {100 * low:+0;-0;0} to {100 * high:+0;-0;0} points)."
        );
    }

    private static int GetWeek(HoldoutCount count) => count.Day / 7;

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

    // One member's claim to have reviewers must not discard the counts of several others.
    private static List<List<HoldoutCount>> SelectRaters(List<List<HoldoutCount>> people)
    {
        var reviewed = people.ConvertAll(own => own.FindAll(count => count.IsReviewer)).FindAll(own => own.Count > 0);
        var rated = people.ConvertAll(own => own.FindAll(count => !count.IsReviewer)).FindAll(own => own.Count > 0);
        var isLone = reviewed.Count == 1 && people.Count(own => own.Count > 0) > 2;
        var hasEnough = reviewed.Sum(own => own.Sum(count => count.Rated)) >= MinReviewed && !isLone;
        return hasEnough || rated.Count == 0 ? reviewed : rated;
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

        static bool IsFar(SequentialTest own, SequentialTest rest) =>
            Math.Abs(own.Difference - rest.Difference) > MaxDeviation * Math.Sqrt(own.Variance + rest.Variance);
    }
}
