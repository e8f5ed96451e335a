using System.Collections.Concurrent;
using Akka.Actor;

namespace Hyperspace.Actors.Persistence.Journal;

/// <summary>
/// Persistence ids that this process made up a moment ago: nothing can have been written under them, and their actors start without asking the journal.
/// Each counts once; whatever is not listed is looked up as ever.
/// </summary>
/// <param name="isOnlyWriter">False in a cluster: another process may write under an id, whose actor then moves here.</param>
internal sealed class UnwrittenJournals(bool isOnlyWriter) : IExtension
{
    // Ids whose actors never started; more than that are forgotten.
    private const int MaxIds = 10_000;
    private readonly ConcurrentDictionary<string, byte> _ids = new(StringComparer.Ordinal);

    public static UnwrittenJournals Of(ActorSystem system) => system.WithExtension<UnwrittenJournals, Provider>();

    /// <summary>Tells of an id that has just been made with enough randomness to be new.</summary>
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

    /// <summary>Whether nothing is written under this id.</summary>
    public bool Contains(string persistenceId) => _ids.ContainsKey(persistenceId);

    /// <summary>The same, once: from now on something may be.</summary>
    public bool Take(string persistenceId) => _ids.TryRemove(persistenceId, out _);

    private sealed class Provider : ExtensionIdProvider<UnwrittenJournals>
    {
        public override UnwrittenJournals CreateExtension(ExtendedActorSystem system) => new(!system.Settings.HasCluster);
    }
}
