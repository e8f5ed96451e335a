using Akka.Hosting;

namespace Hyperspace.Actors.Runtime.Persistence;

/// <summary>An entity that has written no event during the retention period.</summary>
/// <param name="Id">The entity's persistence id without the rule's prefix.</param>
/// <param name="SequenceNr">The sequence number of the entity's last event.</param>
/// <param name="IsEarly">Whether the entity expired early because the disk limit shortened the configured retention period.</param>
/// <param name="DeleteAsync">Deletes the entity's events and snapshots.</param>
internal sealed record IdleEntity(string Id, long SequenceNr, bool IsEarly, Func<Task> DeleteAsync);

/// <summary>
/// Declares how the old events of a group of persistent actors are removed. The rule with the longest matching prefix applies. Every rule deletes an old
/// event once a snapshot includes it. An actor that saves its own snapshots therefore needs none of the optional properties.
/// </summary>
/// <param name="Journal">The journal's plugin id.</param>
/// <param name="Prefix">The prefix of the persistence ids.</param>
internal sealed record RetentionRule(string Journal, string Prefix)
{
    /// <summary>
    /// A function that lets a component that reads the whole journal save a checkpoint at a position. It returns the position up to which events can be
    /// deleted.
    /// </summary>
    public Func<IReadOnlyActorRegistry, long, CancellationToken, Task<long>>? CheckpointAsync { get; init; }

    /// <summary>
    /// A function that deletes an idle entity if its actor allows it, and returns whether the entity was deleted. If null, the entities are never deleted.
    /// </summary>
    public Func<IReadOnlyActorRegistry, IdleEntity, CancellationToken, Task<bool>>? ExpireAsync { get; init; }

    /// <summary>
    /// A function that maps any persistence id to the persistence id of its owner, or to null if no entity of this rule owns it. An entity is never deleted
    /// before its owner.
    /// </summary>
    public Func<string, string?>? GetOwner { get; init; }

    /// <summary>
    /// A function that applies an event to a snapshot, so that a snapshot can be saved without starting the actor. Its arguments are the persistence id without
    /// the prefix, the snapshot or null, and the event.
    /// </summary>
    public Func<string, object?, object, object>? Apply { get; init; }

    /// <summary>The minimum number of old events for which retention saves a snapshot.</summary>
    public int MinEvents { get; init; } = 50;

    /// <summary>
    /// The functions that remove old items from a snapshot that <see cref="Apply"/> produced. <c>Count</c> returns the number of items that an event adds.
    /// <c>KeepNewest</c> trims the snapshot to a number of items, which is the number added during the retention period.
    /// </summary>
    public (Func<object, int> Count, Func<object, int, object> KeepNewest)? Trim { get; init; }
}
