using Akka.Actor;
using Hyperspace.Actors.Learning;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Transport;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Clusters;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Learning.Trajectories;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Learning;

public class ContextTests
{
    [ThoroughFact]
    public async Task Outcome_credits_only_the_issued_exemplars_once_even_after_a_restart()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        var exemplar = (await peer.Ask<TrajectoryRecorded>(Record(1.0, "yamux window"))).TrajectoryId;
        await peer.Ask<BulletsReflected>(new TrajectoryCommands.Reflect(Runs.TaskType, null, ["Use few words."]));
        var context = await Context(peer);
        Assert.Equal([exemplar], context.Exemplars.Select(run => run.TrajectoryId));
        Assert.True(context.Tokens > 0);
        Assert.StartsWith("ctx_", context.ContextId, StringComparison.Ordinal);

        await peer.Engine.RestartAsync();
        await peer.Ask<TrajectoryRecorded>(Record(1.0, "yamux windows") with { ContextId = context.ContextId });
        await Context(peer);
        var credited = Assert.Single(peer.Engine.Services.GetRequiredService<OutcomeLog>().List(OutcomeKind.Exemplar));
        Assert.Equal((exemplar, 1), (credited.Subject, credited.Count(OutcomeResult.Succeeded)));
        Assert.Equal(0UL, (await Insight(peer)).Helpful);

        var again = await peer.Ask<Refusal>(Record(1.0, "yamux") with { ContextId = context.ContextId });
        Assert.Contains("already used for another run", again.Message, StringComparison.Ordinal);
        Assert.Equal(ErrorCodes.InvalidParams, (await peer.Ask<Refusal>(Record(1.0, "yamux") with { ContextId = "ctx_unknown" })).Code);
    }

    [Fact]
    public async Task Recorded_run_reports_the_lessons_of_its_context()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        var seen = await peer.Ask<LessonInfo>(new LessonCommands.Add(Runs.TaskType, "Use few words."));
        var context = await Context(peer);
        await peer.Ask<LessonInfo>(new LessonCommands.Add(Runs.TaskType, "Name the yamux version."));

        await peer.Ask<TrajectoryRecorded>(Record(1.0, "yamux") with { ContextId = context.ContextId });
        await peer.Ask<TrajectoryRecorded>(Record(1.0, "noise"));

        var inventory = peer.Engine.Services.GetRequiredService<RunInventory>();
        var runs = await inventory.ListAsync(new(null, null, null, false), new(Contracts.Circles.ProjectScope.Unrestricted, IsReviewer: true), 0, 2);
        Assert.Equal(["", seen.Id], runs.Select(run => string.Concat(run.Exposure!.Lessons)));
    }

    [Fact]
    public async Task Context_selects_the_lessons_that_match_the_input_and_omits_replaced_lessons()
    {
        const string Linker = "Put -lzstd after the object files.";
        const string Proxy = "Unset HTTPS_PROXY when the gradle daemon hangs.";
        await using var peer = await LearningPeer.StartAsync(1, share: ShareMode.None);
        var replaced = await AddAsync(new(Runs.TaskType, "Put -lzstd before the object files."));
        await AddAsync(new(Runs.TaskType, Linker) { Replaces = replaced.Id });
        await AddAsync(new(Runs.TaskType, Proxy));
        peer.Time.Advance(TimeSpan.FromSeconds(1));
        var best = await AddAsync(new(Runs.TaskType, "Run the formatter first."));

        Assert.Equal([Linker, best.Text], await SelectAsync("cc -lzstd main.o fails with an undefined reference", 2));
        Assert.Equal([Proxy, best.Text], await SelectAsync("why does gradle hang?", 2));
        Assert.Equal([best.Text], await SelectAsync("translate a poem", 1));
        Assert.Equal([Linker, best.Text, Proxy], (await SelectAsync(null, 8)).Order(StringComparer.Ordinal));

        Task<LessonInfo> AddAsync(LessonCommands.Add add) => peer.Ask<LessonInfo>(add);

        async Task<IEnumerable<string>> SelectAsync(string? input, int limit) =>
            (await peer.Ask<LearningContext>(new TrajectoryCommands.GetContext(Runs.TaskType, input, limit))).Bullets.Select(bullet => bullet.Text);
    }

    [Fact]
    public async Task Token_budget_limits_the_context_size()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        await peer.Ask<TrajectoryRecorded>(Record(1.0, "yamux window"));
        var whole = await Context(peer);
        var half = await peer.Ask<LearningContext>(new TrajectoryCommands.GetContext(Runs.TaskType, "yamux", 8) { TokenBudget = whole.Tokens - 1 });
        Assert.InRange(half.Tokens, 0, whole.Tokens - 1);
        Assert.True(half.Bullets.Count + half.Exemplars.Count < whole.Bullets.Count + whole.Exemplars.Count);
        Assert.NotEqual(whole.ContextId, half.ContextId);
    }

    [Fact]
    public async Task Repair_must_reference_a_failed_run_with_the_same_input_and_is_marked_as_a_repair()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        var failed = (await peer.Ask<TrajectoryRecorded>(Record(0.0, "yamux window"))).TrajectoryId;
        Assert.Equal(ErrorCodes.InvalidParams, (await peer.Ask<Refusal>(Record(1.0, "noise") with { Repairs = failed })).Code);
        Assert.Equal(ErrorCodes.InvalidParams, (await peer.Ask<Refusal>(Record(1.0, "yamux window") with { Repairs = "not an id" })).Code);
        var repair = (await peer.Ask<TrajectoryRecorded>(Record(1.0, "yamux window") with { Repairs = failed })).TrajectoryId;
        var runs = (await peer.Ask<TrajectoryMatches>(new TrajectoryCommands.Query(Runs.TaskType, null, 10))).Trajectories;
        Assert.Equal(failed, runs.Single(run => run.TrajectoryId == repair).Repairs);
        Assert.Empty((await peer.Ask<CurriculumView>(new TrajectoryCommands.Curriculum(Runs.TaskType, 10))).Goals);
    }

    [Fact]
    public async Task Curriculum_lists_goals_with_mixed_outcomes()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        await peer.Ask<TrajectoryRecorded>(Record(0.0, "yamux window"));
        await peer.Ask<TrajectoryRecorded>(Record(1.0, "yamux window"));
        await peer.Ask<TrajectoryRecorded>(Record(1.0, "noise"));
        var goal = Assert.Single((await peer.Ask<CurriculumView>(new TrajectoryCommands.Curriculum(Runs.TaskType, 10))).Goals);
        Assert.Equal(("yamux window", 0.5, 2L, 1.0), (goal.Input, goal.SuccessRate, goal.Attempts, goal.Value));
    }

    [Fact]
    public async Task Preview_returns_the_redacted_run_and_records_nothing()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        var preview = await peer.Ask<TrajectoryPreview>(new TrajectoryCommands.Preview(Record(1.0, "mail jane@example.org and joe@example.org")));
        Assert.Equal("mail [redacted:email] and [redacted:email]", preview.Run.Input);
        Assert.Equal([new Replacement("input", "email", 2)], preview.Replacements);
        Assert.True(preview.Bytes > 0);
        Assert.Empty((await peer.Ask<TrajectoryMatches>(new TrajectoryCommands.Query(Runs.TaskType, null, 10))).Trajectories);
        Assert.Equal(ErrorCodes.InvalidParams, (await peer.Ask<Refusal>(new TrajectoryCommands.Preview(Record(double.NaN, "x")))).Code);
    }

    private static TrajectoryCommands.Record Record(double reward, string input) =>
        new(
            Runs.TaskType,
            input,
            [new("tool", "peer/docs-search", null, """{"mode":"any"}""", "found", default, TimeSpan.Zero, true, null)],
            "done",
            reward,
            null
        );

    private static Task<LearningContext> Context(LearningPeer peer) => peer.Ask<LearningContext>(new TrajectoryCommands.GetContext(Runs.TaskType, "yamux", 8));

    private static async Task<LessonInfo> Insight(LearningPeer peer) =>
        (await peer.Ask<LearningContext>(new TrajectoryCommands.GetContext(Runs.TaskType, null, null))).Bullets.Single(bullet =>
            bullet.Text == "Use few words."
        );
}
