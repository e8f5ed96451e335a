using Akka.Hosting;

namespace Hyperspace.Actors.Persistence;

/// <summary>An entity that has written no event during the retention period.</summary>
/// <param name="Id">The entity's persistence id without the rule's prefix.</param>
/// <param name="SequenceNr">The sequence number of the entity's last event.</param>
/// <param name="IsEarly">Whether the entity is within the configured period, which the disk limit has shortened.</param>
/// <param name="DeleteAsync">Deletes the entity's events and snapshots.</param>
internal sealed record IdleEntity(string Id, long SequenceNr, bool IsEarly, Func<Task> DeleteAsync);

/// <summary>
/// Declares how the old events of some persistent actors are removed. The rule with the longest matching prefix applies. Under every rule, an old event is
/// deleted once a snapshot includes it, so a rule without further properties suits an actor that saves its own snapshots.
/// </summary>
/// <param name="Journal">The journal's plugin id.</param>
/// <param name="Prefix">The prefix of the persistence ids.</param>
internal sealed record RetentionRule(string Journal, string Prefix)
{
    /// <summary>
    /// A function that lets a reader of the whole journal save its state up to a position. It returns the position up to which events can be deleted.
    /// </summary>
    public Func<IReadOnlyActorRegistry, long, CancellationToken, Task<long>>? CheckpointAsync { get; init; }

    /// <summary>A function that deletes an idle entity if its actor agrees, and returns whether it did. If null, the entities are never deleted.</summary>
    public Func<IReadOnlyActorRegistry, IdleEntity, CancellationToken, Task<bool>>? ExpireAsync { get; init; }

    /// <summary>A function that returns the persistence id of an entity's owner under this rule, or null. No entity is deleted before its owner.</summary>
    public Func<string, string?>? GetOwner { get; init; }

    /// <summary>
    /// A function that applies an event to a snapshot, so that a snapshot can be saved without starting the actor. Its arguments are the persistence id without
    /// the prefix, the snapshot or null, and the event.
    /// </summary>
    public Func<string, object?, object, object>? Apply { get; init; }

    /// <summary>The number of old events from which a snapshot is worth saving.</summary>
    public int MinEvents { get; init; } = 50;

    /// <summary>
    /// Removes old items from a snapshot that <see cref="Apply"/> produced. <c>Count</c> returns the number of items that an event adds. <c>KeepNewest</c>
    /// receives the number of items that were added during the retention period.
    /// </summary>
    public (Func<object, int> Count, Func<object, int, object> KeepNewest)? Trim { get; init; }
}
