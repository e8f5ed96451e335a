using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Learning;

/// <summary>Simulates holdouts that are evaluated again and again while their runs arrive.</summary>
public class HoldoutTests
{
    private const int Day = 739_000;
    private const int RunsComparedForCrashes = 2000;

    [Fact]
    public void Year_without_an_effect_gives_at_most_five_percent_of_playbooks_a_verdict()
    {
        var playbooks = Thorough.Of(100, 2);
        var years =
            from seed in Enumerable.Range(0, playbooks)
            let rate = 0.2 + (0.75 * seed / playbooks)
            let crashRate = seed % 4 * 0.1
            select Simulate(seed, _ => rate, rate, members: seed % 10 == 9 ? 4 : 1, share: seed % 7 == 6 ? 0.5 : 0.1, hasUsers: true, crashRate)
                .Take(365)
                .Select(day => day.Verdict);

        Assert.InRange(years.Count(year => year.Any(verdict => verdict != HoldoutVerdict.Unknown)), 0, playbooks / 20);
    }

    [Fact]
    public void Harm_after_eight_good_weeks_is_found_within_two_weeks()
    {
        var playbooks = Enumerable
            .Range(0, 100)
            .Select(seed => Simulate(seed, day => day < 56 ? 0.9 : 0.2, without: 0.5).Take(70).Select(day => day.Verdict).ToList());

        Assert.InRange(playbooks.Count(days => days[55] == HoldoutVerdict.Gain && days.Contains(HoldoutVerdict.Harm)), 95, 100);
    }

    [Fact]
    public void Gain_that_has_vanished_is_no_longer_reported() =>
        Assert.Equal(HoldoutVerdict.Unknown, EvaluateOne([.. Counts(9000, 8100, 1000, 500), .. Counts(900, 450, 100, 50, Day + 14)]).Verdict);

    [Theory]
    [InlineData(35, 0, 0.1)]
    [InlineData(1000, 0, 0.02)]
    [InlineData(1000, 7, 0.1)]
    public void Share_shrinks_only_while_enough_controls_remain(uint controls, int idleDays, double expected) =>
        Assert.Equal(expected, EvaluateOne(Counts(9 * controls, 9 * controls, controls, 0)).GetShare(0.1, ToTime(Day + idleDays)));

    [Theory]
    [InlineData(800, 0.1, 0.1)]
    [InlineData(750, 0.1, 0.1)]
    [InlineData(720, 0.1, 0.5)]
    [InlineData(670, 0.1, 0.9)]
    [InlineData(670, 0, 0)]
    public void Share_grows_with_the_evidence_of_harm(uint acceptedWith, double configured, double expected) =>
        Assert.Equal(expected, EvaluateOne(Counts(900, acceptedWith, 100, 85)).GetShare(configured, ToTime(Day)));

    [Fact]
    public void Share_stays_without_ratings() => Assert.Equal(0.1, HoldoutResult.Empty.WithCrashes(Counts(900, 800, 100, 97)).GetShare(0.1, ToTime(Day)));

    [Theory]
    [InlineData(0.795, 0.87, 0.835)]
    [InlineData(0.345, 0.425, 0.38)]
    [InlineData(0.8, 0.77, 0.793)]
    [InlineData(0.685, 0.44, 0.655)]
    public void Two_thousand_conversations_mostly_get_the_better_treatment(double with, double without, double minRate)
    {
        var shares = Enumerable.Range(0, 200).SelectMany(seed => SimulateShares(seed, with, without).Take(40));

        Assert.InRange(shares.Average(share => (share * without) + ((1 - share) * with)), minRate, 1);
    }

    [Fact]
    public void Mild_harm_withholds_the_lessons_from_most_conversations_after_900() =>
        Assert.InRange(Enumerable.Range(0, 200).Average(seed => SimulateShares(seed, with: 0.795, without: 0.87).ElementAt(18)), 0.6, 1);

    [Theory]
    [InlineData(900, 0, 100, 0, "mostly failures")]
    [InlineData(20, 1, 4, 0, "mostly failures")]
    [InlineData(900, 900, 100, 100, "only successes")]
    [InlineData(170, 80, 55, 5, "far more often")]
    public void Selected_ratings_give_no_figure(uint with, uint acceptedWith, uint without, uint acceptedWithout, string reason)
    {
        var result = EvaluateOne(Counts(with, acceptedWith, without, acceptedWithout));

        Assert.Null(result.Interval);
        Assert.Matches($"^[^%]*{reason}[^%]*$", result.Describe());
    }

    [Theory]
    [InlineData(0.88, 0.54, HoldoutVerdict.Gain)]
    [InlineData(0.5, 0.8, HoldoutVerdict.Harm)]
    public void Large_effect_is_found(double with, double without, HoldoutVerdict expected) =>
        Assert.All(Enumerable.Range(0, 20), seed => Assert.Equal(expected, Simulate(seed, _ => with, without, members: 4).ElementAt(40).Verdict));

    [Theory]
    [InlineData(900, 50, 0, 100_000, HoldoutVerdict.Gain)]
    [InlineData(900, 50, 500_000, 50_000, HoldoutVerdict.Gain)]
    [InlineData(500, 80, 1_000_000, 0, HoldoutVerdict.Harm)]
    [InlineData(800, 80, 0, 100_000, HoldoutVerdict.Unknown)]
    public void One_members_false_counts_do_not_outweigh_three_others(uint with, uint without, uint claimedWith, uint claimedWithout, HoldoutVerdict expected)
    {
        var honest = Enumerable.Repeat(Counts(1000, with, 100, without), 3);

        Assert.Equal(expected, Evaluate([.. honest, Counts(1_000_000, claimedWith, 100_000, claimedWithout, Day - 30)]).Verdict);
    }

    [Fact]
    public void Runs_under_different_shares_are_not_compared_with_each_other()
    {
        // Pooled, the easier later runs would look like a gain, because fewer of them were held out.
        var result = Evaluate([
            [.. Counts(1000, 500, 1000, 500, share: 0.5), .. Counts(5000, 4500, 100, 90, Day + 1, share: 0.02)],
        ]);

        Assert.Equal(0, result.Test!.Difference, 9);
    }

    [Fact]
    public void Earlier_gains_do_not_hide_a_harmful_week() =>
        Assert.Equal(
            HoldoutVerdict.Harm,
            Evaluate([
                [.. Counts(90_000, 81_000, 9000, 4500), .. Counts(900, 180, 100, 55, Day + 14)],
            ]).Verdict
        );

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Neither_kind_of_rater_hides_the_harm_that_the_other_found(bool isReviewer)
    {
        var harm = Counts(900, 200, 100, 80).Select(count => new HoldoutCount(count) { IsReviewer = isReviewer });
        var gain = Counts(900, 810, 100, 50).Select(count => new HoldoutCount(count) { IsReviewer = !isReviewer });

        Assert.Matches("suspended.*a gain", EvaluateOne([.. gain, .. harm]).Describe());
    }

    private static DateTimeOffset ToTime(int day) => DateTimeOffset.MinValue.AddDays(day);

    private static HoldoutResult Evaluate(IEnumerable<IEnumerable<HoldoutCount>> members) => HoldoutResult.Evaluate(members, ToTime(Day + 365));

    private static HoldoutResult EvaluateOne(HoldoutCount[] counts) => Evaluate([counts]);

    private static HoldoutCount[] Counts(uint with, uint acceptedWith, uint without, uint acceptedWithout, int day = Day, double share = 0.1)
    {
        var count = new HoldoutCount
        {
            Day = day,
            Share = share,
            IsReviewer = true,
        };
        return
        [
            new(count) { Rated = with, Accepted = acceptedWith },
            new(count)
            {
                IsHeldOut = true,
                Rated = without,
                Accepted = acceptedWithout,
            },
        ];
    }

    // Returns each day's share of conversations without lessons. A suspension lasts, and withholds them from all.
    private static IEnumerable<double> SimulateShares(int seed, double with, double without)
    {
        var isSuspended = false;
        foreach (var (verdict, share) in Simulate(seed, _ => with, without))
        {
            yield return isSuspended ? 1 : share;
            isSuspended |= verdict == HoldoutVerdict.Harm;
        }
    }

    // Returns each day's verdict and share, with 50 ratings a day from each kind of rater.
    private static IEnumerable<(HoldoutVerdict Verdict, double Share)> Simulate(
        int seed,
        Func<int, double> with,
        double without,
        int members = 1,
        double share = 0.1,
        bool hasUsers = false,
        double crashRate = 0
    )
    {
        var random = new Random(seed);
        var counts = Enumerable.Range(0, members).Select(_ => new List<HoldoutCount>()).ToList();
        var result = HoldoutResult.Empty;
        var latest = new Queue<(double Share, bool IsHeldOut, bool HasCrashed)>();
        for (var day = 0; ; day++)
        {
            var current = result.GetShare(share, ToTime(Day + day));
            foreach (var isReviewer in (bool[])(hasUsers ? [true, false] : [true]))
            {
                counts.ForEach(own =>
                    own.AddRange(Counts(0, 0, 0, 0, Day + day, current).Select(count => new HoldoutCount(count) { IsReviewer = isReviewer }))
                );
                for (var run = 0; run < 50; run++)
                {
                    var count = counts[run % members][random.NextDouble() < current ? ^1 : ^2];
                    var rate = count.IsHeldOut ? without : with(day);
                    count.Rated++;
                    var hasCrashed = crashRate > 0 && random.NextDouble() < crashRate;
                    count.Accepted += !hasCrashed && random.NextDouble() < rate ? 1U : 0;
                    latest.Enqueue((current, count.IsHeldOut, hasCrashed));
                }
            }

            counts.ForEach(own => own.RemoveAll(count => count.Day <= Day + day - RunLogLimits.HistoryDays));
            latest = new(latest.TakeLast(crashRate > 0 ? RunsComparedForCrashes * members : 0));
            var finished = latest
                .CountBy(run => run)
                .Select(same => new HoldoutCount
                {
                    Share = same.Key.Share,
                    IsHeldOut = same.Key.IsHeldOut,
                    Rated = (uint)same.Value,
                    Accepted = same.Key.HasCrashed ? 0 : (uint)same.Value,
                });
            result = Evaluate(counts).WithCrashes([.. finished]);
            yield return (result.Verdict, current);
        }
    }
}
