using Akka.Actor;

namespace Hyperspace.Actors.Common;

/// <summary>What actors share and is closed after the last of them.</summary>
internal static class Termination
{
    /// <summary>
    /// Runs <paramref name="close"/> when all actors have stopped, beside the others of its kind; the peer has stopped only when all have ended. Of Akka's
    /// own callbacks for this only one is waited for (findings/akka-has-terminated-before-its-callbacks-ran.sh).
    /// </summary>
    public static void CloseAtEnd(this ActorSystem system, Action close) =>
        CoordinatedShutdown
            .Get(system)
            .AddTask(CoordinatedShutdown.PhaseActorSystemTerminate, "close", async () =>
            {
                await system.WhenTerminated.ConfigureAwait(false);
                await Task.Factory.StartNew(close, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default).ConfigureAwait(false);
                return Akka.Done.Instance;
            });
}
