namespace Hyperspace.Actors.Persistence.Journal;

/// <summary>A serialized event as stored in a journal.</summary>
/// <param name="Ordering">The position of the event among all events in the journal. Positions increase but may have gaps.</param>
/// <param name="PersistenceId">The persistence id of the actor that wrote the event.</param>
/// <param name="SequenceNr">The event's sequence number within its persistence id, starting at 1.</param>
/// <param name="Time">The time at which the event was written.</param>
/// <param name="SerializerId">The serializer's id from <see cref="SerializerIds"/>.</param>
/// <param name="Manifest">The manifest that identifies the event's type and version.</param>
/// <param name="Payload">The serialized event.</param>
internal sealed record JournalRow(long Ordering, string PersistenceId, long SequenceNr, DateTimeOffset Time, int SerializerId, string Manifest, byte[] Payload);

/// <summary>Reads all events of a journal in the order they were written. Implementations are not thread-safe.</summary>
internal interface IJournalReader : IDisposable
{
    /// <summary>
    /// Reads up to <paramref name="limit"/> events in order, starting after position <paramref name="ordering"/> and ending at <paramref name="last"/>
    /// inclusive.
    /// </summary>
    IReadOnlyList<JournalRow> Read(long ordering, int limit, long last = long.MaxValue);

    /// <summary>Returns the persistence ids that start with <paramref name="prefix"/>, ordered by their first event, newest first.</summary>
    IReadOnlyList<string> GetNewestPersistenceIds(string prefix, int limit);

    /// <summary>Returns the last sequence number of each persistence id that consists of a prefix, at least one character and a suffix.</summary>
    IReadOnlyDictionary<string, long> GetLastSequenceNumbers(string prefix, string suffix);

    /// <summary>Returns the event at the given position, or null if there is none.</summary>
    JournalRow? Find(long ordering);

    /// <summary>Returns the newest snapshot of a persistence id in serialized form, or null if there is none.</summary>
    (string Manifest, byte[] Payload)? ReadSnapshot(string persistenceId);
}
