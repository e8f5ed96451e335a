namespace Hyperspace.Actors.Persistence.Journal;

/// <summary>An event as it lies in a journal.</summary>
/// <param name="Ordering">Its place among all events of the file; grows, with gaps.</param>
/// <param name="PersistenceId">Whose it is.</param>
/// <param name="SequenceNr">Its number among those, from 1.</param>
/// <param name="Time">When it was written.</param>
/// <param name="SerializerId">Out of <see cref="SerializerIds"/>.</param>
/// <param name="Manifest">Its kind.</param>
/// <param name="Payload">Its bytes.</param>
internal sealed record JournalRow(long Ordering, string PersistenceId, long SequenceNr, DateTimeOffset Time, int SerializerId, string Manifest, byte[] Payload);

/// <summary>Reads all events of a journal in the order in which they were written. For one thread at a time.</summary>
internal interface IJournalReader : IDisposable
{
    /// <summary>At most <paramref name="limit"/> events after <paramref name="ordering"/> and up to <paramref name="last"/>, in order.</summary>
    IReadOnlyList<JournalRow> Read(long ordering, int limit, long last = long.MaxValue);

    /// <summary>The actors whose persistence ids begin with <paramref name="prefix"/>, the one that was written last for the first time first.</summary>
    IReadOnlyList<string> Newest(string prefix, int limit);

    /// <summary>The event of that very place, or null.</summary>
    JournalRow? Find(long ordering);
}
