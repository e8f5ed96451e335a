using Akka.Actor;

namespace Hyperspace.Actors.Runtime.Common;

/// <summary>Extension methods that close shared resources after the last actor has stopped.</summary>
internal static class TerminationExtensions
{
    /// <summary>
    /// Registers <paramref name="close"/> to run after all actors have stopped. All registered actions run in parallel, and the peer's shutdown waits for every
    /// one of them. Akka's own termination callbacks are not used, because Akka waits for only one of them to finish (see
    /// Hyperspace.Tests/workarounds/akka-terminate-completes-before-callbacks-finish.sh).
    /// </summary>
    public static void CloseAfterTermination(this ActorSystem system, Action close) =>
        CoordinatedShutdown
            .Get(system)
            .AddTask(CoordinatedShutdown.PhaseActorSystemTerminate, "close", async () =>
            {
                await system.WhenTerminated.ConfigureAwait(false);
                await DiskWork.RunAsync(close).ConfigureAwait(false);
                return Akka.Done.Instance;
            });
}
