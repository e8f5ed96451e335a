using Akka.Actor;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning;
using Hyperspace.Actors.Learning.Contexts;
using Hyperspace.Actors.Learning.Retrieval;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Actors.Records;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Transport;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Clusters;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Learning.Trajectories;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Learning;

public class ContextActorTests
{
    private static readonly string Topic = Topics.Trajectories(Runs.TaskType);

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
        var credits = await Credits(peer);
        Assert.Equal((Runs.TaskType, 1), (credits.TaskType, credits.Credits.Count));
        Assert.Equal(
            (exemplar, 1UL, 1UL),
            (Convert.ToHexStringLower(credits.Credits[0].TrajectoryId.Span), credits.Credits[0].Retrieved, credits.Credits[0].Succeeded)
        );
        Assert.Equal(0UL, (await Insight(peer)).Helpful);

        var again = await peer.Ask<Refusal>(Record(1.0, "yamux") with { ContextId = context.ContextId });
        Assert.Contains("already used for another run", again.Message, StringComparison.Ordinal);
        Assert.Equal(ErrorCodes.InvalidParams, (await peer.Ask<Refusal>(Record(1.0, "yamux") with { ContextId = "ctx_unknown" })).Code);
    }

    [ThoroughFact]
    public async Task Credit_is_signed_when_its_exemplar_is_loaded_after_the_first_attempt()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        var kit = new Akka.TestKit.Xunit2.TestKit(peer.Engine.System);
        var (parent, playbook) = (kit.CreateTestProbe(), kit.CreateTestProbe());
        using var directories = new TemporaryDirectories();
        var exchange = peer.Engine.Services.GetRequiredService<PublicExchange>();
        using var store = new TrajectoryStore(directories.Next(), RunFiles.Self, exchange.Records, new(), peer.Directory);
        var trajectories = new TrajectoryServices(peer.Identity, new HybridClock(peer.Time), peer.Time, exchange, store, null!, peer.Access);
        using var ranker = new BulletRanker();
        var services = new LearningServices(trajectories, new LearningOptions(), null!, null!, ActorRefs.Nobody, null, ranker);
        var contexts = parent.ChildActorOf(Props.Create(() => new ContextActor(Runs.TaskType, services, ActorRefs.Nobody, playbook.Ref)));
        var (early, late) = (Runs.Stored(1, 1.0, "yamux window"), Runs.Stored(1, 1.0, "noise handshake", 1));
        contexts.Tell(new TrajectoryMessages.WorkingSetChanged([early, late], 0));
        var issuing = contexts.Ask<LearningContext>(new TrajectoryCommands.GetContext(Runs.TaskType, null, 0), EngineFixture.Timeout);
        await playbook.ExpectMsgAsync<TrajectoryCommands.GetPlaybook>(EngineFixture.Timeout);
        playbook.Reply(new PlaybookView(Runs.TaskType, []));
        var context = await issuing;
        Assert.Equal(2, context.Exemplars.Count);

        contexts.Tell(new TrajectoryMessages.WorkingSetChanged([early], 0));
        contexts.Tell(new TrajectoryMessages.LocalRunRecorded(Runs.Stored(1, 0.0, "run", 2), new RunOrigin(context.ContextId, null)));
        Assert.Equal(early.Id, await NextCreditedAsync());
        contexts.Tell(new TrajectoryMessages.WorkingSetChanged([early, late], 0));
        Assert.Equal(late.Id, await NextCreditedAsync());

        async Task<string> NextCreditedAsync() => Convert.ToHexStringLower((await Credits(peer)).Credits[0].TrajectoryId.Span);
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

        Task<BulletView> AddAsync(LessonCommands.Add add) => peer.Ask<BulletView>(add);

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
    public async Task Credits_from_other_peers_break_exemplar_ties_and_survive_a_restart()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        await peer.Ask<TaskTypeFollowed>(new TrajectoryCommands.Follow(Runs.TaskType));
        await peer.Sent<GossipCommands.Subscribe>();
        var (good, bad) = (Runs.Sealed(2, 1.0, "yamux window"), Runs.Sealed(3, 1.0, "window of yamux", 1));
        peer.Deliver(Topic, good.Bytes);
        peer.Deliver(Topic, bad.Bytes);
        foreach (var (run, succeeded) in new[] { (good, 0UL), (bad, 9UL) })
        {
            var credits = new ExemplarCredits { TaskType = Runs.TaskType };
            credits.Credits.Add(
                new ExemplarCredit
                {
                    TrajectoryId = Google.Protobuf.ByteString.CopyFrom(Convert.FromHexString(run.Id)),
                    Retrieved = 9,
                    Succeeded = succeeded,
                }
            );
            peer.Deliver(Topic, Runs.Seal(4, EnvelopeTypes.ExemplarCredits, credits, (int)succeeded).Bytes);
        }

        await Until(peer, async () => (await Context(peer)).Exemplars.Select(run => run.TrajectoryId).SequenceEqual([bad.Id, good.Id]));
        await peer.Engine.RestartAsync();
        await Until(peer, async () => (await Context(peer)).Exemplars.Select(run => run.TrajectoryId).SequenceEqual([bad.Id, good.Id]));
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
    public async Task Ten_local_exemplars_without_contexts_create_a_version_that_survives_a_restart()
    {
        await using var peer = await LearningPeer.StartAsync(1);
        for (var i = 0; i < 10; i++)
        {
            await peer.Ask<TrajectoryRecorded>(Record(1.0, $"noise {i}"));
        }

        await peer.Engine.RestartAsync();
        var newest = (await peer.Ask<TrajectoryRecorded>(Record(1.0, "yamux window"))).TrajectoryId;
        var shown = new bool[4];
        for (var i = 0; i < shown.Length; i++)
        {
            shown[i] = (await Context(peer)).Exemplars.Any(run => run.TrajectoryId == newest);
        }

        // Every fourth context comes from the stable version, which excludes runs recorded after it.
        Assert.Equal([true, true, true, false], shown);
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

    private static async Task<BulletView> Insight(LearningPeer peer) =>
        (await peer.Ask<PlaybookView>(new TrajectoryCommands.GetPlaybook(Runs.TaskType))).Bullets.Single(bullet => bullet.Text == "Use few words.");

    private static async Task<ExemplarCredits> Credits(LearningPeer peer)
    {
        while (true)
        {
            var envelope = SignedEnvelope.Open((await peer.Sent<GossipCommands.Publish>()).Data, Runs.Now.AddMinutes(1), out _)!;
            if (envelope.Type == EnvelopeTypes.ExemplarCredits)
            {
                return ExemplarCredits.Parser.ParseFrom(envelope.Payload.Span);
            }
        }
    }

    /// <summary>Polls until the condition holds. Polling is necessary because gossip messages are not acknowledged.</summary>
    private static async Task Until(LearningPeer peer, Func<Task<bool>> condition)
    {
        using var timeout = new CancellationTokenSource(Engine.EngineFixture.Timeout);
        while (!await condition())
        {
            Assert.False(timeout.IsCancellationRequested, $"{peer.Identity.PeerId} never met the condition.");
        }
    }
}
