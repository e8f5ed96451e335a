using Akka.Actor;
using Hyperspace.Actors.Persistence;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Engine;

/// <summary>A command that prepares an idle entity for deletion. The reply is <see cref="ExpiryDecision"/>.</summary>
internal interface IExpireCommand
{
    /// <summary>The sequence number of the last event that retention has seen. An entity with a later event is not idle.</summary>
    long SequenceNr { get; }
}

/// <summary>Deletes idle entities with the consent of their actors, so that no actor continues a journal whose beginning is gone.</summary>
internal static class EntityExpiry
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    /// <summary>Deletes an entity if its actor agrees, and returns whether it did.</summary>
    public static async Task<bool> TryDeleteAsync(this IdleEntity entity, IActorRef region, IExpireCommand expire, CancellationToken cancellationToken)
    {
        if (await region.Ask<object>(expire, Timeout, cancellationToken).ConfigureAwait(false) is not ExpiryDecision { IsExpired: true })
        {
            return false;
        }

        try
        {
            await entity.DeleteAsync().ConfigureAwait(false);
            return true;
        }
        finally
        {
            // The second command passivates the actor, so that the id can be used again.
            await region.Ask<object>(expire, Timeout, cancellationToken).ConfigureAwait(false);
        }
    }
}
