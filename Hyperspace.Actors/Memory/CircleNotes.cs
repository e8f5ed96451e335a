using Hyperspace.Actors.Access;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Actors.Search;

namespace Hyperspace.Actors.Memory;

/// <summary>
/// The search index of the notes that other members have shared with this peer's circles. It is rebuilt from <see cref="ICircleRecords"/> at startup. This type
/// is not thread-safe and does no I/O.
/// </summary>
/// <param name="words">Splits notes into search terms.</param>
/// <param name="directory">The directory that decides which notes are visible.</param>
/// <param name="maxBytes">The maximum total size of the records. The records that arrived first are evicted first.</param>
internal sealed class CircleNotes(SearchTokenizer words, IPeerDirectory directory, long maxBytes = MemoryLimits.MaxCircleBytes)
{
    private readonly MemorySet _set = new(words, item => item.Item.Open, new MemoryIndex());
    private readonly Dictionary<string, ItemRecord> _notes = new(StringComparer.Ordinal);
    private readonly Queue<(string Id, int Bytes)> _arrivals = new();
    private long _bytes;

    /// <summary>The visible notes, in no particular order.</summary>
    public IEnumerable<NoteInfo> Notes => _set.Notes.Where(IsVisible);

    /// <summary>Adds a record. A record that is already present is ignored.</summary>
    public void Add(MemoryRecord record)
    {
        if (_set.Add(record) is not { IsNew: true } result)
        {
            return;
        }

        if (record is ItemRecord item)
        {
            _notes[item.Id] = item;
        }

        foreach (var note in result.Removed)
        {
            _notes.Remove(note.Id);
        }

        _arrivals.Enqueue((record.Id, record.Envelope.Bytes.Length));
        _bytes += record.Envelope.Bytes.Length;
        while (_bytes > maxBytes)
        {
            var (id, bytes) = _arrivals.Dequeue();
            _bytes -= bytes;
            _set.Remove(id);
            _notes.Remove(id);
        }
    }

    /// <summary>Returns a visible note and, if it was replaced, the id of the newer note. Returns null if there is no such note.</summary>
    public (ItemRecord Note, string? ReplacedBy)? Find(string id) =>
        _set.Find(id) is { } note && IsVisible(note) ? (_notes[id], _set.GetReplacementId(note)) : null;

    /// <summary>Searches the visible notes.</summary>
    public RecallResult Search(IReadOnlyList<uint> terms, NoteFilter filter, DateTimeOffset now, int limit) =>
        _set.Search(terms, filter, now, limit, IsVisible);

    private bool IsVisible(NoteInfo note) => directory.FindCircle(note.Audience) is not null && directory.IsTrusted(note.Scope.Author, note.Audience);
}
