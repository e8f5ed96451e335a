using Akka.Actor;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Runtime.Engine;

/// <summary>A command that prepares an idle entity for deletion. The reply is <see cref="ExpiryDecision"/>.</summary>
internal interface IExpireCommand
{
    /// <summary>
    /// The sequence number of the entity's last event when it was selected for deletion. If the entity has a later event, it is no longer idle.
    /// </summary>
    long SequenceNr { get; }
}

/// <summary>
/// Deletes the journals of idle entities. The entity's actor must agree first, so that it never appends to a journal whose earlier events were deleted.
/// </summary>
internal static class EntityExpiry
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    /// <summary>Deletes an entity if its actor agrees, and returns whether it did.</summary>
    public static async Task<bool> TryDeleteAsync(this IdleEntity entity, IActorRef region, IExpireCommand expire, CancellationToken cancellationToken)
    {
        if (await region.AskAsync<object>(expire, Timeout, cancellationToken).ConfigureAwait(false) is not ExpiryDecision { IsExpired: true })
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
            await region.AskAsync<object>(expire, Timeout, cancellationToken).ConfigureAwait(false);
        }
    }
}
