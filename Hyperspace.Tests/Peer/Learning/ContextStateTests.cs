using FsCheck.Xunit;
using Hyperspace.Actors.Learning.Delivery.Contexts;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;
using Hyperspace.Tests.Learning.Trajectories;

namespace Hyperspace.Tests.Learning;

public class ContextStateTests
{
    private static readonly StoredTrajectory Shown = Runs.Stored(2, 1.0, "shown");

    [Fact]
    public void Context_is_used_only_once()
    {
        var state = Issue(ContextState.Empty, "ctx_1", Shown.Id);
        Assert.Null(state.ValidateContextId("ctx_1"));
        Assert.NotNull(state.ValidateContextId("ctx_2"));

        state = state.Apply(End(state, Runs.Stored(1, 1.0, "a"), CreateOrigin("ctx_1"))!);
        Assert.Contains("already used for another run", state.ValidateContextId("ctx_1")!.Message, StringComparison.Ordinal);

        Assert.Null(End(state, Runs.Stored(1, 1.0, "b"), CreateOrigin("ctx_1")));
    }

    [Fact]
    public void Run_with_a_context_id_leaves_the_other_contexts_of_its_session_open()
    {
        var state = Issue(Issue(ContextState.Empty, "ctx_1", "ses_1", Runs.Now), "ctx_2", "ses_1", Runs.Now);
        var named = End(state, CreateRun("a"), CreateOrigin("ctx_1", "ses_1"))!;
        Assert.Equal(["ctx_1"], named.ContextIds);
        state = state.Apply(named);
        Assert.Null(state.ValidateContextId("ctx_2"));
        Assert.Equal(["ctx_2"], End(state, CreateRun("b"), CreateOrigin(null, "ses_1"))!.ContextIds);
    }

    [Fact]
    public void Run_does_not_close_contexts_issued_to_its_session_later()
    {
        var state = Issue(ContextState.Empty, "ctx_1", "ses_1", Runs.Now);
        state = Issue(state, "ctx_2", "ses_1", Runs.Now.AddMilliseconds(1));
        state = ContextState.FromSnapshot(state.ToSnapshot());
        var run = CreateRun("a");
        Assert.Equal(["ctx_1"], End(state, run, CreateOrigin(null, "ses_1"))!.ContextIds);
        state = state.Apply(End(state, run, CreateOrigin(null, "ses_1"))!);
        Assert.Null(End(state, run, CreateOrigin(null, "ses_1")));
        Assert.Null(state.ValidateContextId("ctx_2"));
        Assert.Null(End(state, CreateRun("b"), CreateOrigin(null, "ses_2")));
        Assert.Null(End(Issue(state, "ctx_3"), CreateRun("c"), CreateOrigin(null)));
    }

    [Fact]
    public void Session_id_can_be_passed_in_the_run_origin()
    {
        var state = Issue(ContextState.Empty, "ctx_1", "ses_1", Runs.Now);
        Assert.Equal(["ctx_1"], End(state, CreateRun("a"), CreateOrigin(null, "ses_1"))!.ContextIds);
        Assert.Null(End(state, CreateRun("a"), CreateOrigin(null, "ses_2")));
    }

    [Fact]
    public void Failed_run_counts_against_an_exemplar_and_a_repair_is_not_counted()
    {
        var state = Issue(Issue(ContextState.Empty, "ctx_1", Shown.Id), "ctx_2", Shown.Id);
        var failed = Runs.Stored(1, 0, "a");
        var outcome = Assert.Single(ContextState.GetOutcomes(failed, state.FindUsedBy(failed, CreateOrigin("ctx_1"))));
        Assert.Equal((Shown.Id, OutcomeResult.Failed), (outcome.Subject, outcome.Result));
        Assert.Empty(ContextState.GetOutcomes(Runs.Repair(1, 1, "a", failed), state.Open));
    }

    [Fact]
    public void Oldest_context_is_evicted_at_the_limit()
    {
        var state = Enumerable.Range(0, ContextState.MaxContexts + 1).Aggregate(ContextState.Empty, (s, i) => Issue(s, $"ctx_{i}"));
        Assert.NotNull(state.ValidateContextId("ctx_0"));
        Assert.Null(state.ValidateContextId("ctx_1"));
    }

    [Fact]
    public void Budget_is_filled_with_the_best_bullets_then_the_best_exemplars_that_fit()
    {
        BulletView Bullet(string text) => new(text, "insights", text, 1, 0, 0.5, [], 1);
        StoredTrajectory[] runs = [Runs.Stored(1, 1, "a long input of many words and more"), Runs.Stored(1, 1, "b")];
        var exemplars = runs.Select(run => new Exemplar(run, 1)).ToList();
        FittedContext Fit(int? budget) =>
            ContextTokenBudget.Fit([Bullet("one two"), Bullet("three four five six seven"), Bullet("eight")], exemplars, 8, budget, text =>
                text.Split(' ', StringSplitOptions.RemoveEmptyEntries).Length
            );

        Assert.Equal((3, 2, Fit(null).Tokens), (Fit(null).Bullets.Count, Fit(null).Exemplars.Count, Fit(1_000).Tokens));
        var small = Fit(6);
        Assert.Equal(["one two", "eight"], small.Bullets.Select(bullet => bullet.Text));
        Assert.Equal([runs[1]], small.Exemplars);
        Assert.Equal(6, small.Tokens);
        Assert.Empty(Fit(1).Bullets);
    }

    [Fact]
    public void Token_count_matches_the_o200k_encoding()
    {
        Assert.Equal(2, TokenCounter.Count("hello world"));
        Assert.Equal(0, TokenCounter.Count(""));
    }

    private static RunEnded? End(ContextState state, StoredTrajectory run, RunOrigin origin) =>
        state.FindUsedBy(run, origin) is { IsEmpty: false } used ? new() { ContextIds = { used.Select(context => context.ContextId) } } : null;

    private static RunOrigin CreateOrigin(string? contextId, string? sessionId = null) => new(contextId, SessionId.FromNullable(sessionId));

    private static StoredTrajectory CreateRun(string input) =>
        Runs.Stored(
            Runs.Seal(
                1,
                Contracts.EnvelopeTypes.Trajectory,
                new Contracts.Wire.Trajectory
                {
                    TaskType = Runs.TaskType,
                    Input = input,
                    Reward = 1,
                    RecordedMs = (ulong)Runs.Now.ToUnixTimeMilliseconds(),
                }
            )
        );

    private static ContextState Issue(ContextState state, string id, string session, DateTimeOffset at) =>
        state.Apply(
            new ContextHanded
            {
                ContextId = id,
                SessionId = session,
                HandedMs = (ulong)at.ToUnixTimeMilliseconds(),
            }
        );

    private static ContextState Issue(ContextState state, string id, params string[] exemplars) =>
        state.Apply(new ContextHanded { ContextId = id, Exemplars = { exemplars.ToDictionary(run => run, _ => "private") } });
}
