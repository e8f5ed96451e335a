using FsCheck.Xunit;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests which lessons the members' checks make active. A check "3/1" would change three failed runs and one accepted run.</summary>
public class PlaybookSelectionTests
{
    [Theory]
    [InlineData(5, "2/0", StageKind.Active)]
    [InlineData(5, "3/4", StageKind.Candidate)]
    [InlineData(5, "3/9", StageKind.Retired)]
    [InlineData(70, "14/0", StageKind.Active)]
    [InlineData(70, "14/6", StageKind.Candidate)]
    [InlineData(100, "40/0", StageKind.Candidate)]
    [InlineData(46, "2/0", StageKind.Candidate)]
    [InlineData(46, "2/0 2/0 1/0 2/0", StageKind.Active)]
    [InlineData(46, "3/0 3/0 3/0 0/100", StageKind.Active)]
    [InlineData(46, "3/0 3/0 3/0 60/60", StageKind.Active)]
    [InlineData(46, "0/2 1/3 0/1 100/0", StageKind.Retired)]
    public void Lesson_must_address_more_failures_than_it_breaks_and_than_chance_would(uint failedPercent, string checks, StageKind expected) =>
        Assert.Equal(expected, Select(Lesson("a", checks, failedPercent))["a"].Kind);

    [Theory]
    [InlineData(5)]
    [InlineData(46)]
    [InlineData(70)]
    public void Lessons_that_change_runs_at_random_rarely_pass(uint failedPercent)
    {
        var random = new Random(1);
        var passed = Enumerable
            .Range(0, 1000)
            .Count(_ => Select(Lesson("a", string.Join(' ', Draw(), Draw(), Draw(), Draw()), failedPercent))["a"].Kind == StageKind.Active);

        // The test of chance has a level of 10 %.
        Assert.InRange(passed, 0, 100);

        string Draw()
        {
            var runs = random.Next(1, 6);
            var failed = Enumerable.Range(0, runs).Count(_ => random.Next(100) < failedPercent);
            return $"{failed}/{runs - failed}";
        }
    }

    [Fact]
    public void Duplicate_is_retired_and_does_not_return_when_its_original_is_replaced()
    {
        Contender[] lessons = [Lesson("a", "9/0"), Lesson("b", "8/0")];
        Assert.Equal([StageKind.Active, StageKind.Retired], Select(lessons).Values.Select(stage => stage.Kind));

        var stages = Select([.. lessons, Lesson("c", "6/0", firstRun: 50) with { Replaces = ["a"] }]);
        Assert.Equal([StageReasons.Replaced, StageReasons.FailedCheck, StageReasons.None], stages.Values.Select(stage => stage.Reason));
    }

    [Fact]
    public void No_count_releases_a_held_lesson_or_the_rewording_of_a_rejected_one()
    {
        var stages = Select(
            Lesson("a", "40/0", firstRun: 50) with
            {
                HeldReason = "it spends",
            },
            Lesson("b", "9/0") with
            {
                IsRejected = true,
            },
            Lesson("c", "20/0")
        );

        Assert.Equal([StageKind.Held, StageKind.Retired, StageKind.Held], stages.Values.Select(stage => stage.Kind));
    }

    [Property]
    public void Selection_stays_within_its_budget_and_ignores_the_order_of_its_input(int seed)
    {
        var random = new Random(seed);
        var lessons = Enumerable
            .Range(0, 40)
            .Select(i =>
                Lesson($"{i}", $"{random.Next(9)}/{random.Next(3)} {random.Next(9)}/0", firstRun: random.Next(400)) with
                {
                    Tokens = 150,
                    Replaces = [$"{random.Next(90)}"],
                }
            )
            .ToArray();
        var stages = Select(lessons);
        random.Shuffle(lessons);

        Assert.Equal(stages, Select(lessons));
        Assert.InRange(150 * stages.Values.Count(stage => stage.Kind == StageKind.Active), 150, CheckLimits.PlaybookTokens);
    }

    private static SortedDictionary<string, LessonStage> Select(params Contender[] lessons) =>
        new(PlaybookSelection.Select(lessons).ToDictionary(pair => pair.Key, pair => pair.Value.Stage));

    private static Contender Lesson(string id, string checks, uint failedPercent = 30, int firstRun = 0)
    {
        var peers =
            from peer in checks.Split(' ').Index()
            let counts = Array.ConvertAll(peer.Item.Split('/'), int.Parse)
            let check = new LessonCheck
            {
                FailedChecked = 2 * failedPercent,
                AcceptedChecked = 2 * (100 - failedPercent),
                Failed = { Enumerable.Range(firstRun, counts[0]).Select(run => (long)run) },
                Accepted = { Enumerable.Range(1000 + firstRun, counts[1]).Select(run => (long)run) },
            }
            select new PeerCheck($"peer{peer.Index}", $"peer{peer.Index}", check);
        return new Contender(id, Tokens: 20, new CheckEvidence(peers));
    }
}
