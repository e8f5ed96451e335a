using System.Collections.Concurrent;
using Akka.Actor;

namespace Hyperspace.Actors.Runtime.Persistence.Journal;

/// <summary>
/// Tracks persistence ids that this process has just generated. Such an id cannot have any events yet, so its actor can skip recovery. Recovery is skipped only
/// once per id. Actors with any other id recover normally.
/// </summary>
/// <param name="isOnlyWriter">
/// Whether this process is the only journal writer. False in a cluster, where another process may write events for an id before the id's actor moves to
/// this process.
/// </param>
internal sealed class NewPersistenceIds(bool isOnlyWriter) : IExtension
{
    // Bounds the ids whose actors never started. The set is cleared when it reaches this size.
    private const int MaxIds = 10_000;
    private readonly ConcurrentDictionary<string, byte> _ids = new(StringComparer.Ordinal);

    public static NewPersistenceIds For(ActorSystem system) => system.WithExtension<NewPersistenceIds, Provider>();

    /// <summary>Registers an id that was just generated. The id must contain enough randomness to be unique.</summary>
    public void Add(string persistenceId)
    {
        if (!isOnlyWriter)
        {
            return;
        }

        if (_ids.Count >= MaxIds)
        {
            _ids.Clear();
        }

        _ids[persistenceId] = 0;
    }

    /// <summary>Returns whether a persistence id is known to be new (no events).</summary>
    public bool Contains(string persistenceId) => _ids.ContainsKey(persistenceId);

    /// <summary>
    /// Stops tracking a persistence id as new, because events may be written under it from now on. Returns true if the id was still tracked, which means that
    /// it has no events yet.
    /// </summary>
    public bool TryRemove(string persistenceId) => _ids.TryRemove(persistenceId, out _);

    private sealed class Provider : ExtensionIdProvider<NewPersistenceIds>
    {
        public override NewPersistenceIds CreateExtension(ExtendedActorSystem system) => new(!system.Settings.HasCluster);
    }
}
