using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Learning;

/// <summary>Simulates holdouts that are evaluated again and again while their runs arrive.</summary>
public class HoldoutTests
{
    private const int Day = 739_000;

    [Theory]
    [InlineData(0.5, 1, 0.1)]
    [InlineData(0.95, 1, 0.1)]
    [InlineData(0.8, 4, 0.1)]
    [InlineData(0.3, 4, 0.5)]
    public void Playbook_without_an_effect_gets_at_most_five_percent_false_verdicts(double rate, int members, double share)
    {
        var trials = Thorough.Of(1000, 100);
        var verdicts = Enumerable.Range(0, trials).Count(seed => Simulate(seed, rate, rate, members, share) != HoldoutVerdict.Unknown);

        Assert.InRange(verdicts, 0, trials / 20);
    }

    [Theory]
    [InlineData(0.88, 0.54, HoldoutVerdict.Gain)]
    [InlineData(0.5, 0.8, HoldoutVerdict.Harm)]
    public void Large_effect_is_found(double with, double without, HoldoutVerdict expected) =>
        Assert.All(Enumerable.Range(0, 20), seed => Assert.Equal(expected, Simulate(seed, with, without, members: 4, share: 0.1)));

    [Theory]
    [InlineData(900, 50, 0, 100_000, HoldoutVerdict.Gain)]
    [InlineData(900, 50, 500_000, 50_000, HoldoutVerdict.Gain)]
    [InlineData(500, 80, 1_000_000, 0, HoldoutVerdict.Harm)]
    [InlineData(800, 80, 0, 100_000, HoldoutVerdict.Unknown)]
    public void One_members_false_counts_do_not_outweigh_three_others(uint with, uint without, uint claimedWith, uint claimedWithout, HoldoutVerdict expected)
    {
        var honest = Enumerable.Repeat(Counts(1000, with, 100, without), 3);

        Assert.Equal(expected, HoldoutResult.Evaluate([.. honest, Counts(1_000_000, claimedWith, 100_000, claimedWithout, Day - 30)]).Verdict);
    }

    [Fact]
    public void Runs_under_different_shares_are_not_compared_with_each_other()
    {
        // Pooled, the easier later runs would look like a gain, because fewer of them were held out.
        var result = HoldoutResult.Evaluate([
            [.. Counts(1000, 500, 1000, 500, share: 0.5), .. Counts(5000, 4500, 100, 90, Day + 1, share: 0.02)],
        ]);

        Assert.Equal(0, result.Test!.Difference, 9);
    }

    [Fact]
    public void Earlier_gains_do_not_hide_a_harmful_week() =>
        Assert.Equal(
            HoldoutVerdict.Harm,
            HoldoutResult
                .Evaluate([
                    [.. Counts(90_000, 81_000, 9000, 4500), .. Counts(900, 180, 100, 55, Day + 14)],
                ])
                .Verdict
        );

    [Fact]
    public void End_users_cannot_overrule_reviewers()
    {
        var users = Counts(9000, 0, 1000, 1000).Select(count => new HoldoutCount(count) { IsReviewer = false });

        Assert.Equal(
            HoldoutVerdict.Gain,
            HoldoutResult
                .Evaluate([
                    [.. Counts(900, 810, 100, 50), .. users],
                ])
                .Verdict
        );
    }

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

    // 2,000 runs in four weeks.
    private static HoldoutVerdict Simulate(int seed, double with, double without, int members, double share)
    {
        var random = new Random(seed);
        var counts = Enumerable
            .Range(0, members)
            .Select(_ => Enumerable.Range(0, 4).SelectMany(week => Counts(0, 0, 0, 0, Day + (7 * week), share)).ToList())
            .ToList();
        for (var run = 0; run < 2000; run++)
        {
            var isHeldOut = random.NextDouble() < share;
            var count = counts[run % members][(2 * (run / 500)) + (isHeldOut ? 1 : 0)];
            count.Rated++;
            count.Accepted += random.NextDouble() < (isHeldOut ? without : with) ? 1U : 0;
            if (run % 20 == 19 && HoldoutResult.Evaluate(counts).Verdict is not HoldoutVerdict.Unknown and var verdict)
            {
                return verdict;
            }
        }

        return HoldoutVerdict.Unknown;
    }
}
