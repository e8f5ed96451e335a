using Akka.Actor;
using Hyperspace.Actors.Runtime.Engine;

namespace Hyperspace.Tests.Engine;

[ThoroughClass]
public class SupervisionTests
{
    [Fact]
    public async Task Actor_that_fails_on_every_start_is_restarted_with_backoff()
    {
        await using var engine = await EngineFixture.StartAsync(_ => { });
        var starts = 0;
        var failing = ActorProps.Create(() => new Failing(() => Interlocked.Increment(ref starts) <= 10));
        var supervisor = engine.System.ActorOf(Supervision.RestartAfterStop(engine.System, failing, "failing", "paused"));
        var answers = new List<object>();
        await Eventually.TrueAsync(async () =>
        {
            try
            {
                answers.Add(await supervisor.Ask<object>("there?", TimeSpan.FromMilliseconds(200)));
            }
            catch (AskTimeoutException)
            {
                // The request arrived while the actor was failing.
            }

            return answers is [.., "well"];
        });
        Assert.Contains("paused", answers);
    }

    /// <summary>An actor that fails right after it starts, like an actor that reads a corrupt file in the background.</summary>
    private sealed class Failing(Func<bool> fails) : UntypedActor
    {
        private readonly bool _fails = fails();

        protected override void PreStart() => Self.Tell(0);

        protected override void OnReceive(object message)
        {
            if (_fails)
            {
                throw new IOException("The file is corrupt.");
            }

            if (message is string)
            {
                Sender.Tell("well");
            }
        }
    }
}
