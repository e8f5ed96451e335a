using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Learning.Trajectories;

public class LocalRunTests
{
    [Fact]
    public void Stored_run_matches_its_signed_envelope()
    {
        var run = Make(Record(0.8, "yamux window"), [], out _)!;
        Assert.Equal(Trajectory.Parser.ParseFrom(run.Envelope.Payload.Span), run.Run.Parse());
        Assert.Equal((run.Envelope.Id, 0.8, 1U, 1U, true), (run.Run.Id, run.Run.Reward, run.Run.Tries, run.Run.Successes, run.Run.HasInput));
        Assert.Equal(Wording.GetKey("yamux window"), run.Run.Goal);
        Assert.Equal(run.Envelope.Author.ToString(), run.Run.Author);
    }

    [Fact]
    public void Attempt_count_continues_from_the_last_local_run_and_ignores_other_authors()
    {
        var first = Make(Record(0.0, "yamux window"), [], out _)!.Run;
        var second = Make(Record(1.0, "window, yamux"), [first], out _)!.Run;
        Assert.Equal((2U, 1U), (second.Tries, second.Successes));
        var third = Make(Record(0.5, "yamux window"), [second, first, Runs.Stored(2, 1.0, "yamux window")], out _)!.Run;
        Assert.Equal((3U, 1U), (third.Tries, third.Successes));
    }

    [Fact]
    public void Attempt_count_includes_runs_that_are_not_stored_and_excludes_repairs()
    {
        var attempts = GoalAttempts.Empty;
        var failed = Make(Record(0.0, "yamux"), [], out _)!.Run;
        attempts = attempts.With(failed.Goal, new Attempts(failed.Tries, failed.Successes));
        for (var i = 0; i < 2; i++)
        {
            // Simulates several runs that are recorded before the first of them is written.
            var run = Make(Record(0.1, "yamux"), [], out _, attempts)!.Run;
            attempts = attempts.With(run.Goal, new Attempts(run.Tries, run.Successes));
        }

        var repair = Make(Record(1.0, "yamux") with { Repairs = failed.Id }, [failed], out _, attempts)!.Run;
        Assert.Equal((0U, 0U), (repair.Tries, repair.Successes));
        var next = Make(Record(1.0, "yamux"), [failed, repair], out _, attempts)!.Run;
        Assert.Equal((4U, 1U), (next.Tries, next.Successes));
        Assert.Equal(new Attempts(2, 0), attempts.UndoAttempt(failed.Goal, success: true).Find(failed.Goal));

        // Without stored counts, attempts are derived from the runs. Counts that older versions wrote into repairs are ignored.
        Assert.Equal(2U, Make(Record(1.0, "yamux"), [failed, repair], out _)!.Run.Tries);
    }

    [Fact]
    public void Attempt_counts_are_retained_for_the_most_recent_goals()
    {
        var attempts = Enumerable
            .Range(0, 2 * GoalAttempts.MaxGoals)
            .Aggregate(GoalAttempts.Empty, (known, i) => known.With("often", new Attempts((uint)i, 0)).With($"{i}", new Attempts(1, 1)));
        Assert.Null(attempts.Find("0"));
        Assert.Equal(new Attempts((2 * GoalAttempts.MaxGoals) - 1, 0), attempts.Find("often"));
        Assert.InRange(
            Enumerable.Range(0, 2 * GoalAttempts.MaxGoals).Count(i => attempts.Find($"{i}") is not null),
            GoalAttempts.MaxGoals - 1,
            GoalAttempts.MaxGoals * 17 / 16
        );
    }

    [Fact]
    public void Repair_must_reference_a_failed_run_of_the_same_goal()
    {
        var (failed, other, fine) = (Runs.Stored(2, 0.1, "yamux"), Runs.Stored(2, 0.1, "noise"), Runs.Stored(2, 0.9, "yamux", 1));
        Assert.True(Make(Record(0.9, "yamux") with { Repairs = failed.Id }, [failed, other, fine], out _)!.Run.IsVerifiedRepair);
        foreach (var wrong in (string[])[other.Id, fine.Id, new string('0', 64)])
        {
            Assert.Null(Make(Record(0.9, "yamux") with { Repairs = wrong }, [failed, other, fine], out var refusal));
            Assert.Equal(ErrorCodes.InvalidParams, refusal!.Code);
        }
    }

    [Theory]
    [InlineData(1.0, true, true, "good")]
    [InlineData(1.0, false, true, "bad")]
    [InlineData(0.0, true, true, "bad")]
    [InlineData(0.5, true, true, "")]
    [InlineData(0.5, false, true, "bad")]
    [InlineData(1.0, true, false, "good")]
    [InlineData(0.0, true, false, "bad")]
    public void Failed_step_or_failed_run_is_a_negative_outcome_for_the_tool(double reward, bool ok, bool hasInput, string expected)
    {
        var run = Make(Record(reward, hasInput ? "yamux" : null, ok), [], out _)!;
        Assert.Equal(
            expected.Length == 0 ? [] : [("docs-search", Outcome.ResultOf(expected == "good"))],
            LocalRun.GetToolOutcomes(run.Run, run.Signed).Select(o => (o.Subject, o.Result))
        );
    }

    private static LocalRun? Make(
        TrajectoryCommands.Record command,
        IReadOnlyCollection<StoredTrajectory> kept,
        out Refusal? refusal,
        GoalAttempts? attempts = null
    ) =>
        LocalRun.Create(
            command,
            Audience.Public,
            kept,
            attempts ?? GoalAttempts.Empty,
            Runs.Author(1),
            new Hyperspace.Actors.Runtime.Identity.HybridTime((ulong)Runs.Now.ToUnixTimeMilliseconds(), 0),
            Runs.Now,
            out refusal
        );

    private static TrajectoryCommands.Record Record(double reward, string? input, bool ok = true) =>
        new(
            Runs.TaskType,
            input,
            [
                new("tool", "docs-search", null, "{}", null, default, TimeSpan.Zero, ok, null),
                new("note", "n", null, null, null, default, TimeSpan.Zero, true, null),
            ],
            "done",
            reward,
            null
        );
}
