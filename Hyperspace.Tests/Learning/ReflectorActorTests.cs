using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Actors.Learning.Reflectors;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Transport;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Learning.Trajectories;

namespace Hyperspace.Tests.Learning;

public class ReflectorActorTests : LongTimeoutTestKit
{
    [Theory]
    [InlineData(1.0, "Helpful")]
    [InlineData(0.5, "Neutral")]
    [InlineData(0.0, "Harmful")]
    public void Without_a_model_the_outcome_is_credited_to_the_used_bullets(double reward, string expected)
    {
        var reflector = Sys.ActorOf(Props.Create(() => new ReflectorActor(new OutcomeReflector())));
        var finished = ChatReflectorTests.CreateFinishedRun(reward);
        reflector.Tell(finished, TestActor);
        var reflected = ExpectMsg<PlaybookMessages.ReflectionCompleted>();
        Assert.Equal(finished.Run.Id, reflected.TrajectoryId);
        Assert.Equal(["id1", "id2", "id3"], reflected.Reflection.Tags.Select(tag => tag.BulletId));
        Assert.All(reflected.Reflection.Tags, tag => Assert.Equal(expected, tag.Effect.ToString()));
    }

    [Fact]
    public void Model_failure_still_credits_bullets_and_the_warning_omits_the_exception_message()
    {
        var model = new FakeReflector(_ => throw new InvalidOperationException("sk-secret"));
        var reflector = Sys.ActorOf(Props.Create(() => new ReflectorActor(model)));
        Sys.EventStream.Subscribe(TestActor, typeof(Warning));
        reflector.Tell(ChatReflectorTests.CreateFinishedRun(1.0), TestActor);
        var messages = new[] { ExpectMsg<object>(), ExpectMsg<object>() };
        Assert.Equal(BulletEffect.Helpful, messages.OfType<PlaybookMessages.ReflectionCompleted>().Single().Reflection.Tags[0].Effect);
        var warning = messages.OfType<Warning>().Single().ToString();
        Assert.Contains("InvalidOperationException", warning, StringComparison.Ordinal);
        Assert.DoesNotContain("sk-secret", warning, StringComparison.Ordinal);
    }

    [Fact]
    public void Queue_overflow_rates_the_oldest_runs_by_outcome_and_loses_no_run()
    {
        var answers = new BlockingCollection<Reflection>();
        var model = new FakeReflector(_ => answers.Take());
        var reflector = Sys.ActorOf(Props.Create(() => new ReflectorActor(model)));
        var runs = Enumerable
            .Range(0, ReflectorActor.MaxQueueLength + 4)
            .Select(i => new FinishedRun(Runs.TaskType, Runs.Stored(1, 1.0, $"goal {i}", i), ChatReflectorTests.Bullets))
            .ToList();
        runs.ForEach(run => reflector.Tell(run, TestActor));

        // The first run is in flight at the model. Only the newest of the remaining runs stay queued.
        var dropped = ReceiveN(3).Cast<PlaybookMessages.ReflectionCompleted>().Select(reflected => reflected.TrajectoryId);
        Assert.Equal(runs.Skip(1).Take(3).Select(run => run.Run.Id), dropped);
        answers.Add(Reflection.Empty);
        var first = ExpectMsg<PlaybookMessages.ReflectionCompleted>();
        Assert.Equal((runs[0].Run.Id, 0), (first.TrajectoryId, first.Reflection.Tags.Count));

        // Stopping the actor flushes the credits of the queued runs.
        Watch(reflector);
        reflector.Tell(StopEntity.Instance);
        var rest = ReceiveN(ReflectorActor.MaxQueueLength).Cast<PlaybookMessages.ReflectionCompleted>().ToList();
        Assert.Equal(runs.Skip(4).Select(run => run.Run.Id), rest.Select(reflected => reflected.TrajectoryId));
        Assert.All(rest, reflected => Assert.Equal(3, reflected.Reflection.Tags.Count));
        ExpectTerminated(reflector);
        answers.CompleteAdding();
    }

    [Fact]
    public async Task Model_insight_from_a_local_run_is_signed_gossiped_and_added_to_the_playbook()
    {
        await using var stub = await StubModel.StartAsync();
        stub.ResponseText = _ => """{"tags":[],"insights":[{"section":"strategies","text":"Ask for one page at a time."}]}""";
        await using var peer = await LearningPeer.StartAsync(
            1,
            options: new LearningOptions { Reflector = new ModelEndpoint(ModelWire.Ollama, stub.Url, "m", null) }
        );
        await peer.Ask<TrajectoryRecorded>(
            new TrajectoryCommands.Record(
                Runs.TaskType,
                "yamux",
                [new("tool", "12D3KooWProvider/docs-search", null, "{}", "…", Amount.MicroUsdc(1), TimeSpan.Zero, true, null)],
                "done",
                1.0,
                null
            )
        );

        SignedEnvelope envelope;
        do
        {
            envelope = SignedEnvelope.Open((await peer.Sent<GossipCommands.Publish>()).Data, Runs.Now, out _)!;
        } while (envelope.Type != EnvelopeTypes.PlaybookDelta);
        var count = Assert.Single(PlaybookDelta.Parser.ParseFrom(envelope.Payload.Span).Bullets);
        Assert.Equal(("strategies", "Ask for one page at a time.", 0UL, 0UL), (count.Section, count.Text, count.Helpful, count.Harmful));
        Assert.Contains((await peer.Ask<PlaybookView>(new TrajectoryCommands.GetPlaybook(Runs.TaskType))).Bullets, bullet =>
            bullet is { Section: "strategies", Score: 0.5, Authors: 1 }
        );
    }

    private sealed class FakeReflector(Func<FinishedRun, Reflection> reflect) : IRunReflector
    {
        public Task<Reflection> ReflectAsync(FinishedRun finished, CancellationToken cancellationToken) => Task.FromResult(reflect(finished));
    }
}
