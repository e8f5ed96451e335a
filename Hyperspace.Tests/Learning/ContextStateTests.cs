using FsCheck.Xunit;
using Hyperspace.Actors.Learning.Contexts;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;
using Hyperspace.Tests.Learning.Trajectories;

namespace Hyperspace.Tests.Learning;

public class ContextStateTests
{
    private static readonly StoredTrajectory Shown = Runs.Stored(2, 1.0, "shown");

    [Fact]
    public void Context_is_credited_once_and_only_for_its_contents()
    {
        var state = Issue(ContextState.Empty(Runs.TaskType), "ctx_1", Shown.Id);
        Assert.Null(state.ValidateContextId("ctx_1"));
        Assert.NotNull(state.ValidateContextId("ctx_2"));

        state = state.Apply(state.CreateRunEndedEvent(Runs.Stored(1, 1.0, "a"), CreateOrigin("ctx_1"))!);
        Assert.Equal([KeyValuePair.Create(Shown.Id, new ExemplarTally(1, 1))], state.Counters);
        Assert.Contains("already used for another run", state.ValidateContextId("ctx_1")!.Message, StringComparison.Ordinal);

        Assert.Null(state.CreateRunEndedEvent(Runs.Stored(1, 1.0, "b"), CreateOrigin("ctx_1")));
    }

    [Fact]
    public void Run_with_a_context_id_leaves_the_other_contexts_of_its_session_open()
    {
        var state = Issue(Issue(ContextState.Empty(Runs.TaskType), "ctx_1", "ses_1", Runs.Now), "ctx_2", "ses_1", Runs.Now);
        var named = state.CreateRunEndedEvent(CreateRun("a"), CreateOrigin("ctx_1", "ses_1"))!;
        Assert.Equal(["ctx_1"], named.ContextIds);
        state = state.Apply(named);
        Assert.Null(state.ValidateContextId("ctx_2"));
        Assert.Equal(["ctx_2"], state.CreateRunEndedEvent(CreateRun("b"), CreateOrigin(null, "ses_1"))!.ContextIds);
    }

    [Fact]
    public void Run_does_not_close_contexts_issued_to_its_session_later()
    {
        var state = Issue(ContextState.Empty(Runs.TaskType), "ctx_1", "ses_1", Runs.Now);
        state = Issue(state, "ctx_2", "ses_1", Runs.Now.AddMilliseconds(1));
        state = ContextState.FromSnapshot(state.ToSnapshot(), Runs.TaskType);
        var run = CreateRun("a");
        Assert.Equal(["ctx_1"], state.CreateRunEndedEvent(run, CreateOrigin(null, "ses_1"))!.ContextIds);
        state = state.Apply(state.CreateRunEndedEvent(run, CreateOrigin(null, "ses_1"))!);
        Assert.Null(state.CreateRunEndedEvent(run, CreateOrigin(null, "ses_1")));
        Assert.Null(state.ValidateContextId("ctx_2"));
        Assert.Null(state.CreateRunEndedEvent(CreateRun("b"), CreateOrigin(null, "ses_2")));
        Assert.Null(Issue(state, "ctx_3").CreateRunEndedEvent(CreateRun("c"), CreateOrigin(null)));
    }

    [Fact]
    public void Session_id_can_be_passed_in_the_run_origin()
    {
        var state = Issue(ContextState.Empty(Runs.TaskType), "ctx_1", "ses_1", Runs.Now);
        Assert.Equal(["ctx_1"], state.CreateRunEndedEvent(CreateRun("a"), CreateOrigin(null, "ses_1"))!.ContextIds);
        Assert.Null(state.CreateRunEndedEvent(CreateRun("a"), CreateOrigin(null, "ses_2")));
    }

    [Fact]
    public void Bullets_issued_to_a_run_are_retained_until_the_run_is_reflected_on()
    {
        var (first, second) = (Runs.Stored(1, 1.0, "a"), Runs.Stored(1, 1.0, "b"));
        var state = Issue(Issue(ContextState.Empty(Runs.TaskType), "ctx_1", Shown.Id), "ctx_2", Shown.Id);
        Assert.Null(state.FindIssuedBullets(first.Id));
        state = state.Apply(state.CreateRunEndedEvent(first, CreateOrigin("ctx_1"))!);
        Assert.Empty(state.FindIssuedBullets(first.Id)!);
        state = ContextState.FromSnapshot(state.ToSnapshot(), Runs.TaskType);
        Assert.NotNull(state.FindIssuedBullets(first.Id));

        var ended = state.CreateRunEndedEvent(second, CreateOrigin("ctx_2"))!;
        ended.Reflected.Add(ContextState.ToBytes(first.Id));
        state = state.Apply(ended);
        Assert.Null(state.FindIssuedBullets(first.Id));
        Assert.NotNull(state.FindIssuedBullets(second.Id));
    }

    [Fact]
    public void Failed_run_counts_against_an_exemplar_and_a_repair_is_not_counted()
    {
        var state = Issue(Issue(ContextState.Empty(Runs.TaskType), "ctx_1", Shown.Id), "ctx_2", Shown.Id);
        state = state.Apply(state.CreateRunEndedEvent(Runs.Stored(1, 0, "a"), CreateOrigin("ctx_1"))!);
        state = state.Apply(state.CreateRunEndedEvent(Runs.Repair(1, 1, "a", Runs.Stored(1, 0, "a")), CreateOrigin("ctx_2"))!);
        Assert.Equal(new ExemplarTally(1, 0), state.Counters[Shown.Id]);
        Assert.Equal(new SegmentTally(1, 0), state.Versions.GrowingTally);
        Assert.NotNull(state.ValidateContextId("ctx_2"));
    }

    [Property(MaxTest = 50)]
    public bool Snapshot_round_trips_after_random_operations(int seed)
    {
        var random = new Random(seed);
        var state = ContextState.Empty(Runs.TaskType);
        for (var i = 0; i < 60; i++)
        {
            state = random.Next(3) switch
            {
                0 => Issue(state, $"ctx_{i}", Shown.Id),
                1 => state.CreateRunEndedEvent(Runs.Stored(1, random.Next(2), "a", i), CreateOrigin($"ctx_{random.Next(60)}")) is { } ended
                    ? state.Apply(ended)
                    : state,
                _ => state.Apply(state.CreateCountEvent(random.Next(1, 4), () => [Shown.Id])),
            };
        }

        var snapshot = state.ToSnapshot();
        var back = ContextState.FromSnapshot(ContextSnapshot.Parser.ParseFrom(Google.Protobuf.MessageExtensions.ToByteArray(snapshot)), Runs.TaskType);
        return back.ToSnapshot().Equals(snapshot);
    }

    [Property(MaxTest = 100)]
    public bool Version_is_created_each_time_local_exemplars_double_with_or_without_contexts(int seed)
    {
        var random = new Random(seed);
        var (state, own, taken) = (ContextState.Empty(Runs.TaskType), 0, new List<int>());
        var (shown, ended) = (0, 0);
        while (own < 170)
        {
            if (random.Next(3) == 0)
            {
                state = Issue(state, $"ctx_{shown++}", Shown.Id);
            }

            // Only exemplars are counted, whether or not they closed a context. Several may be counted in one event.
            var run = Runs.Stored(1, random.Next(4) > 0 ? 1 : 0, "a");
            var before = state.Versions;
            if (random.Next(2) == 0 && state.CreateRunEndedEvent(run, CreateOrigin($"ctx_{shown - 1}")) is { } end)
            {
                (state, ended) = (state.Apply(end), ended + 1);
            }

            if (before.Version != state.Versions.Version || before.LocalExemplarCount != state.Versions.LocalExemplarCount)
            {
                return false;
            }

            var more = run.IsExemplar ? random.Next(1, 3) : 0;
            if (more > 0)
            {
                more = state.ReachesCheckpoint(1) ? 1 : more;
                own += more;
                state = state.Apply(state.CreateCountEvent(more, () => [Shown.Id]));
            }

            if (state.Versions.Version > before.Version)
            {
                taken.Add(own);
                ended = 0;
            }

            if (state.Versions.GrowingTally.Runs + state.Versions.StableTally.Runs > ended)
            {
                return false;
            }
        }

        return taken.SequenceEqual([10, 20, 40, 80, 160]) && state.Versions.LocalExemplarCount == own;
    }

    [Fact]
    public void No_version_is_created_until_an_exemplar_exists()
    {
        var state = ContextState.Empty(Runs.TaskType);
        state = state.Apply(state.CreateCountEvent(12, () => []));
        Assert.Equal((0, 12L, true), (state.Versions.Version, state.Versions.LocalExemplarCount, state.ReachesCheckpoint(1)));
        Assert.Equal(1, state.Apply(state.CreateCountEvent(1, () => [Shown.Id])).Versions.Version);
    }

    [Fact]
    public void Oldest_context_is_evicted_at_the_limit()
    {
        var state = Enumerable.Range(0, ContextState.MaxContexts + 1).Aggregate(ContextState.Empty(Runs.TaskType), (s, i) => Issue(s, $"ctx_{i}"));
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
        state.Apply(
            new ContextHanded
            {
                ContextId = id,
                Version = state.Versions.Version,
                Exemplars = { exemplars.Select(ContextState.ToBytes) },
            }
        );
}
