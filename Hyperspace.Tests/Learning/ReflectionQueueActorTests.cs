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

public class ReflectionQueueActorTests : LongTimeoutTestKit
{
    [Theory]
    [InlineData(1.0)]
    [InlineData(0.0)]
    public void Without_a_model_a_run_rates_no_lessons(double reward)
    {
        var reflector = Sys.ActorOf(Props.Create(() => new ReflectionQueueActor(null)));
        var finished = ChatReflectorTests.CreateFinishedRun(reward);
        reflector.Tell(finished, TestActor);
        var reflected = ExpectMsg<PlaybookMessages.ReflectionCompleted>();
        Assert.Equal(finished.Run.Id, reflected.TrajectoryId);
        Assert.Empty(reflected.Reflection.Tags);
    }

    [Fact]
    public void Model_failure_rates_no_lessons_and_the_warning_omits_the_exception_message()
    {
        var model = new FakeReflector(_ => throw new InvalidOperationException("sk-secret"));
        var reflector = Sys.ActorOf(Props.Create(() => new ReflectionQueueActor(model)));
        Sys.EventStream.Subscribe(TestActor, typeof(Warning));
        reflector.Tell(ChatReflectorTests.CreateFinishedRun(1.0), TestActor);
        var messages = new[] { ExpectMsg<object>(), ExpectMsg<object>() };
        Assert.Empty(messages.OfType<PlaybookMessages.ReflectionCompleted>().Single().Reflection.Tags);
        var warning = messages.OfType<Warning>().Single().ToString();
        Assert.Contains("InvalidOperationException", warning, StringComparison.Ordinal);
        Assert.DoesNotContain("sk-secret", warning, StringComparison.Ordinal);
    }

    [Fact]
    public void Queue_overflow_skips_the_oldest_runs_and_completes_every_run()
    {
        var answers = new BlockingCollection<Reflection>();
        var model = new FakeReflector(_ => answers.Take());
        var reflector = Sys.ActorOf(Props.Create(() => new ReflectionQueueActor(model)));
        var runs = Enumerable
            .Range(0, ReflectionQueueActor.MaxQueueLength + 4)
            .Select(i => new FinishedRun(Runs.TaskType, Runs.Stored(1, 1.0, $"goal {i}", i), ChatReflectorTests.Bullets))
            .ToList();
        runs.ForEach(run => reflector.Tell(run, TestActor));

        // The first run is in flight at the model. Only the newest of the remaining runs stay queued.
        var dropped = ReceiveN(3).Cast<PlaybookMessages.ReflectionCompleted>().Select(reflected => reflected.TrajectoryId);
        Assert.Equal(runs.Skip(1).Take(3).Select(run => run.Run.Id), dropped);
        answers.Add(new Reflection([new("id1", BulletEffect.Helpful)], []));
        var first = ExpectMsg<PlaybookMessages.ReflectionCompleted>();
        Assert.Equal((runs[0].Run.Id, 1), (first.TrajectoryId, first.Reflection.Tags.Count));

        // Stopping the actor completes the queued runs.
        Watch(reflector);
        reflector.Tell(StopEntity.Instance);
        var rest = ReceiveN(ReflectionQueueActor.MaxQueueLength).Cast<PlaybookMessages.ReflectionCompleted>().ToList();
        Assert.Equal(runs.Skip(4).Select(run => run.Run.Id), rest.Select(reflected => reflected.TrajectoryId));
        Assert.All(rest, reflected => Assert.Empty(reflected.Reflection.Tags));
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
        } while (envelope.Type != EnvelopeTypes.Lesson);
        Assert.True(envelope.TryParse(LessonRecord.Parser) is { Section: "strategies", Text: "Ask for one page at a time.", IsAutomatic: true });
        Assert.Contains((await peer.Ask<PlaybookView>(new TrajectoryCommands.GetPlaybook(Runs.TaskType))).Bullets, bullet =>
            bullet is { Section: "strategies", Score: 0.5, Authors: 1 }
        );
    }

    internal sealed class FakeReflector(Func<FinishedRun, Reflection> reflect) : IRunReflector
    {
        public Task<Reflection> ReflectAsync(FinishedRun finished, CancellationToken cancellationToken) => Task.FromResult(reflect(finished));
    }
}
