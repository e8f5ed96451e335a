using System.Collections.Immutable;
using Akka.Persistence;
using Akka.Persistence.Journal;
using Akka.Persistence.Snapshot;
using Hyperspace.Actors.Runtime.Persistence.Journal;

namespace Hyperspace.Tests.Engine;

/// <summary>
/// An in-memory journal that fails on demand. Events that start with <c>rejected</c> are rejected, events that start with <c>failed</c> fail the write, and
/// deletion fails for persistence IDs that start with <c>stuck</c>.
/// </summary>
public sealed class UnreliableJournal : MemoryJournal
{
    /// <summary>The actor system settings that replace the peer's journals and snapshot stores with the unreliable versions.</summary>
    public static string Settings { get; } =
        string.Concat(
            new[] { Journals.Default, Journals.Payments }.Select(journal =>
                $$"""
                    {{journal}} { class = "{{typeof(UnreliableJournal).AssemblyQualifiedName}}", plugin-dispatcher = "akka.actor.default-dispatcher" }
                    {{Journals.GetSnapshotPluginId(
                        journal
                    )}} { class = "{{typeof(UnreliableSnapshots).AssemblyQualifiedName}}", plugin-dispatcher = "akka.actor.default-dispatcher" }

                    """
            )
        );

    protected override async Task<IImmutableList<Exception>> WriteMessagesAsync(IEnumerable<AtomicWrite> messages, CancellationToken cancellationToken)
    {
        var writes = messages.ToList();
        if (writes.Any(write => Has(write, "failed")))
        {
            throw new IOException("Simulated disk failure.");
        }

        await base.WriteMessagesAsync(writes.Where(write => !Has(write, "rejected")), cancellationToken);
        return [.. writes.Select(write => Has(write, "rejected") ? new NotSupportedException("Simulated event rejection.") : null!)];
    }

    protected override Task DeleteMessagesToAsync(string persistenceId, long toSequenceNr, CancellationToken cancellationToken) =>
        persistenceId.StartsWith("stuck", StringComparison.Ordinal)
            ? throw new IOException("Simulated failure to delete events.")
            : base.DeleteMessagesToAsync(persistenceId, toSequenceNr, cancellationToken);

    private static bool Has(AtomicWrite write, string what) =>
        ((IImmutableList<IPersistentRepresentation>)write.Payload).Any(e => e.Payload is string text && text.StartsWith(what, StringComparison.Ordinal));
}

/// <summary>
/// An in-memory snapshot store that fails on demand. Saving fails for snapshots that end with <c>unsaved</c>, and deletion fails for persistence IDs that start
/// with <c>stuck</c>.
/// </summary>
public sealed class UnreliableSnapshots : MemorySnapshotStore
{
    protected override Task SaveAsync(SnapshotMetadata metadata, object snapshot, CancellationToken cancellationToken) =>
        snapshot is string text && text.EndsWith("unsaved", StringComparison.Ordinal)
            ? throw new IOException("Simulated failure to save a snapshot.")
            : base.SaveAsync(metadata, snapshot, cancellationToken);

    protected override Task DeleteAsync(string persistenceId, SnapshotSelectionCriteria criteria, CancellationToken cancellationToken) =>
        persistenceId.StartsWith("stuck", StringComparison.Ordinal)
            ? throw new IOException("Simulated failure to delete snapshots.")
            : base.DeleteAsync(persistenceId, criteria, cancellationToken);
}
