using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Akka.Pattern;
using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Runtime.Engine;

/// <summary>Helpers for supervising and restarting actors.</summary>
internal static class Supervision
{
    private static readonly TimeSpan MinBackoff = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan RecoveryTimeout = TimeSpan.FromSeconds(20);
    private const double Jitter = 0.2;
    private const int MaxImmediateRestarts = 3;
    private const int UnlimitedRetries = -1;

    /// <summary>
    /// Wraps an actor in a backoff supervisor that restarts it whenever it stops. This is needed because, by default, Akka does not restart a persistent actor
    /// after a journal failure.
    /// </summary>
    /// <param name="system">The actor system in which the actor will run.</param>
    /// <param name="actor">The props of the supervised actor.</param>
    /// <param name="name">The name of the actor under its supervisor.</param>
    /// <param name="replyWhileStopped">The reply to messages that arrive while the actor is stopped, or null for none.</param>
    public static Props RestartAfterStop(ActorSystem system, Props actor, string name, object? replyWhileStopped) =>
        BackoffSupervisor.Props(
            Backoff
                .OnStop(actor, name, MinBackoff, MaxBackoff, Jitter, UnlimitedRetries)
                .WithReplyWhileStopped(replyWhileStopped)
                .WithSupervisorStrategy(CreateRestartStrategy(system.GetClock()))
        );

    /// <summary>
    /// Creates a supervisor strategy that restarts a failed actor immediately. After repeated failures, the strategy stops the actor instead, and the backoff
    /// supervisor starts a new one after a delay. This keeps a lasting fault, such as a corrupt file, from flooding the log. Akka's own restart limit is not
    /// used, because it would also keep the backoff supervisor from starting a new actor.
    /// </summary>
    private static ReportingStrategy CreateRestartStrategy(TimeProvider time)
    {
        var last = 0L;
        var consecutiveFailures = 0;
        return new ReportingStrategy(exception =>
        {
            consecutiveFailures = time.GetElapsedTime(last) < MinBackoff ? consecutiveFailures + 1 : 1;
            last = time.GetTimestamp();
            return consecutiveFailures > MaxImmediateRestarts ? Directive.Stop : SupervisorStrategy.DefaultDecider.Decide(exception);
        });
    }

    /// <summary>Delays the peer's startup until an actor has recovered, so that no request is served from an empty state.</summary>
    /// <param name="builder">The actor system's configuration builder.</param>
    /// <param name="probe">A message that the actor replies to after recovery.</param>
    /// <param name="consequence">A clause that describes the peer's behavior until the actor has recovered. It is logged if recovery times out.</param>
    public static AkkaConfigurationBuilder WaitForRecovery<TKey>(this AkkaConfigurationBuilder builder, object probe, string consequence) =>
        builder.AddStartup((system, registry) => WaitForRecoveryAsync<TKey>(system, registry, probe, consequence));

    /// <summary>
    /// Waits until an actor has recovered, like <see cref="WaitForRecovery{TKey}"/>. Use this method to wait before registering further actors.
    /// </summary>
    public static async Task WaitForRecoveryAsync<TKey>(ActorSystem system, IActorRegistry registry, object probe, string consequence)
    {
        try
        {
            await registry.Get<TKey>().AskAsync<object>(probe, RecoveryTimeout).ConfigureAwait(false);
        }
        catch (AskTimeoutException)
        {
            system.Log.Warning(
                "Recovery of {0} from its journal did not complete within {1} s. Until the recovery completes, {2}.",
                typeof(TKey).Name,
                RecoveryTimeout.TotalSeconds,
                consequence
            );
        }
    }
}
