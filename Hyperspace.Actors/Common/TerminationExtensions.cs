using Akka.Actor;

namespace Hyperspace.Actors.Common;

/// <summary>Extension methods that close shared resources after the last actor has stopped.</summary>
internal static class TerminationExtensions
{
    /// <summary>
    /// Runs <paramref name="close"/> after all actors have stopped, in parallel with the other registered actions. The peer's shutdown completes only when all
    /// of them have finished. Akka's own termination callbacks are not used because Akka waits for only one of them
    /// (findings/akka-has-terminated-before-its-callbacks-ran.sh).
    /// </summary>
    public static void CloseAfterTermination(this ActorSystem system, Action close) =>
        CoordinatedShutdown
            .Get(system)
            .AddTask(CoordinatedShutdown.PhaseActorSystemTerminate, "close", async () =>
            {
                await system.WhenTerminated.ConfigureAwait(false);
                await Task.Factory.StartNew(close, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default).ConfigureAwait(false);
                return Akka.Done.Instance;
            });
}
