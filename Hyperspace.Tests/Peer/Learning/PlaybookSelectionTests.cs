using FsCheck.Xunit;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests which lessons the members' counts make active. "++- +" lists two members' runs for and against a lesson, oldest first.</summary>
public class PlaybookSelectionTests
{
    [Theory]
    [InlineData("+", StageKind.Active)]
    [InlineData("+-", StageKind.Candidate)]
    [InlineData("+++++++++----", StageKind.Active)]
    [InlineData("+++++++++-----", StageKind.Candidate)]
    [InlineData("+---------+++++", StageKind.Active)]
    [InlineData("+ + ---------", StageKind.Active)]
    [InlineData("+++++ ++++- ---------", StageKind.Active)]
    [InlineData("- - +++++++++", StageKind.Candidate)]
    [InlineData("++++- ++++- ++++- ++++- ++++-", StageKind.Candidate)]
    public void Latest_runs_decide_and_one_member_cannot_outweigh_several(string runs, StageKind expected) =>
        Assert.Equal(expected, Select(Lesson(1, runs))[0].Kind);

    [Theory]
    [InlineData("+++", "+", StageKind.Retired, StageKind.Active)]
    [InlineData("+++", "+--", StageKind.Active, StageKind.Candidate)]
    [InlineData("- +++ +++", "+++++", StageKind.Active, StageKind.Candidate)]
    [InlineData("--- +-- +++", "+++ ++", StageKind.Retired, StageKind.Active)]
    public void Replacement_needs_support_and_more_than_one_member_against_several(string older, string newer, StageKind first, StageKind second) =>
        Assert.Equal([first, second], Select(Lesson(1, older), Lesson(2, newer) with { Replaces = [Id(1)] }).Select(stage => stage.Kind));

    [Fact]
    public void No_count_releases_a_held_lesson_or_the_rewording_of_a_rejected_one()
    {
        var stages = Select(Lesson(1, "+++++++++") with { HeldReason = "it spends" }, Lesson(2, "+++") with { IsRejected = true }, Lesson(3, "+++"));

        Assert.Equal([StageKind.Held, StageKind.Retired, StageKind.Held], stages.Select(stage => stage.Kind));
    }

    [Property]
    public void Selection_ignores_the_order_of_its_input(int seed)
    {
        var random = new Random(seed);
        var lessons = Enumerable
            .Range(0, 40)
            .Select(i => Lesson(i, new string(random.GetItems<char>("+++- ", 12))) with { StatedMs = random.Next(9), Replaces = [Id(random.Next(60))] })
            .ToArray();
        var stages = Select(lessons);

        random.Shuffle(lessons);

        Assert.Equal(stages, Select([.. lessons.Select(lesson => lesson with { Evidence = new(lesson.Evidence.Checks.Reverse(), DateTimeOffset.MaxValue) })]));
    }

    [Fact]
    public void Held_lesson_replaces_only_held_lessons_that_are_no_more_trusted()
    {
        var first = Lesson(1, "+") with { HeldReason = "risky" };
        var second = Lesson(2, "+") with { HeldReason = "risky", Replaces = [Id(1)] };
        var third = Lesson(3, "+") with { HeldReason = "risky", Replaces = [Id(2)] };

        Assert.Equal([StageKind.Retired, StageKind.Retired, StageKind.Held], Select(first, second, third).Select(stage => stage.Kind));
        Assert.Equal(StageKind.Active, Select(first with { HeldReason = null }, second)[0].Kind);
        Assert.Equal(StageKind.Active, Select(first with { IsApproved = true }, second)[0].Kind);
        Assert.Equal(StageKind.Held, Select(first, second with { IsUntrusted = true })[0].Kind);
        Assert.Equal(StageKind.Held, Select(first, second with { IsRejected = true })[0].Kind);
    }

    private static string Id(int number) => $"{number:x32}";

    private static List<LessonStage> Select(params Contender[] lessons) =>
        [.. PlaybookSelection.Select(lessons).OrderBy(pair => pair.Key).Select(pair => pair.Value.Stage)];

    private static Contender Lesson(int number, string members)
    {
        var peers =
            from peer in members.Split(' ').Index()
            let runs = peer.Item.Select(
                (sign, i) =>
                    new CountedRun
                    {
                        Number = i + 1,
                        RecordedMs = i,
                        Side = sign == '+' ? CountedRun.Types.Side.For : default,
                    }
            )
            let check = new LessonCheck { Runs = { runs }, Failed = { runs.Where(run => run.Side != default).Select(run => run.Number) } }
            select new PeerCheck($"peer{peer.Index}", $"peer{peer.Index}", check);
        return new Contender(Id(number), "peer0", number, new CheckEvidence(peers, DateTimeOffset.MaxValue));
    }
}
