using Akka.Actor;
using Akka.Actor.Setup;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Runtime.Common;

/// <summary>Gives an actor system the peer's clock.</summary>
internal sealed class ClockSetup(TimeProvider time) : Setup
{
    public TimeProvider Time => time;
}

/// <summary>Extension methods that use an actor system's clock. Akka's own <c>Ask</c> always measures its timeout with the system clock.</summary>
public static class ActorClock
{
    /// <summary>Returns the peer's clock, or the system clock if the actor system does not belong to a peer.</summary>
    public static TimeProvider GetClock(this ActorSystem system) => GetClock(system.Settings);

    /// <summary>Sends a message and waits for the reply.</summary>
    /// <exception cref="AskTimeoutException">No reply arrived within the timeout.</exception>
    public static Task<T> AskAsync<T>(this ICanTell actor, object message, TimeSpan timeout, CancellationToken cancellationToken = default) =>
        actor.AskAsync<T>(_ => message, timeout, cancellationToken);

    /// <summary>Sends a message that contains its own reply address, and waits for the reply.</summary>
    /// <exception cref="AskTimeoutException">No reply arrived within the timeout.</exception>
    public static async Task<T> AskAsync<T>(
        this ICanTell actor,
        Func<IActorRef, object> create,
        TimeSpan timeout,
        CancellationToken cancellationToken = default
    )
    {
        var settings = ((IInternalActorRef)(actor is ActorSelection selection ? selection.Anchor : actor)).Provider.Settings;
        using var limit = new CancellationTokenSource(timeout, GetClock(settings));
        using var link = cancellationToken.UnsafeRegister(static source => ((CancellationTokenSource)source!).Cancel(), limit);
        try
        {
#pragma warning disable RS0030 // Without a timeout, Akka starts no timer.
            return await actor.Ask<T>(create, Timeout.InfiniteTimeSpan, limit.Token).ConfigureAwait(false);
#pragma warning restore RS0030
        }
        catch (OperationCanceledException) when (limit.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            throw new AskTimeoutException($"No reply arrived within {timeout.TotalSeconds:0.###} s.");
        }
    }

    private static TimeProvider GetClock(Settings settings) => settings.Setup.Get<ClockSetup>() is { HasValue: true } setup ? setup.Value.Time : RealTime.Clock;
}
