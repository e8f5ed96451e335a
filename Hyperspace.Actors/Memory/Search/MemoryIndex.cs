using System.Runtime.InteropServices;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Runtime.Search;

namespace Hyperspace.Actors.Memory.Search;

/// <summary>
/// A thread-safe full-text index of the notes in many storage partitions (vnodes). A note is scored mainly by its own words (BM25). The words of adjacent notes
/// in the same session count less, and those of the whole session count slightly. These surrounding notes supply context, such as what a pronoun refers to. If
/// a note follows a question, the words of the question count as if they were in the note. The weights were tuned on the LoCoMo benchmark.
/// </summary>
internal sealed partial class MemoryIndex
{
    private const int None = -1;
    private const int MinRemovedForCompaction = 1024;

    // A sentinel vnode for removed notes, which is never searched.
    private const short RemovedVnode = MemoryLimits.VnodeCount;

    private readonly Lock _gate = new();
    private readonly TermPostings _postings = new();
    private readonly List<Entry> _entries = [];

    // The vnode of each note. Most searches cover only some vnodes, so this list is separate from the entries and small enough for the CPU cache.
    private readonly List<short> _vnodes = [];

    // The word count of each note plus its adjacent notes.
    private readonly List<int> _contextLengths = [];
    private readonly List<NoteInfo?> _notes = [];
    private readonly Dictionary<string, int> _numbers = new(StringComparer.Ordinal);
    private readonly Dictionary<MemoryScope, Scope> _scopes = [];
    private readonly List<Scope> _scopesByNumber = [];
    private readonly List<int> _scopeLengths = [];
    private readonly Totals[] _totals = new Totals[MemoryLimits.VnodeCount];
    private int _removed;

    /// <summary>
    /// Adds the notes of one storage partition (vnode), sorted by session and position. Consecutive notes are then adjacent in memory, so searches are faster
    /// than if the notes were added individually.
    /// </summary>
    public void AddAll(IEnumerable<(NoteInfo Note, WordCounts Words)> notes)
    {
        lock (_gate)
        {
            foreach (var (note, words) in notes.OrderBy(one => one.Note.Scope.Key, StringComparer.Ordinal).ThenBy(one => one.Note.Seq))
            {
                Add(note, words);
            }
        }
    }

    /// <summary>Adds a note unless it is already indexed.</summary>
    public void Add(NoteInfo note, WordCounts words)
    {
        lock (_gate)
        {
            if (_entries.Count > TermPostings.MaxItem || !_numbers.TryAdd(note.Id, _entries.Count))
            {
                return;
            }

            var scope = GetOrAddScope(note.Scope);
            var number = _entries.Count;
            scope.Numbers.Add((note.Seq, note.Id), number);
            var at = scope.Numbers.IndexOfKey((note.Seq, note.Id));
            var previous = scope.At(at - 1);
            var next = scope.At(at + 1);
            _entries.Add(
                new Entry
                {
                    Scope = scope.Number,
                    Length = words.Length,
                    IsQuestion = words.IsQuestion,
                }
            );
            _vnodes.Add(scope.Vnode);
            _notes.Add(note);
            _contextLengths.Add(0);
            Link(previous, number);
            Link(number, next);
            UpdateContextLength(number);
            UpdateAdjacentContextLengths(previous, next);
            UpdateTotals(scope, 1, words.Length);
            _postings.Add(number, words.Terms);
        }
    }

    /// <summary>Removes a note if it is present. The note's words then no longer affect the search scores of the notes before and after it.</summary>
    public void Remove(string id)
    {
        lock (_gate)
        {
            if (!_numbers.Remove(id, out var number))
            {
                return;
            }

            var entry = _entries[number];
            var scope = _scopesByNumber[_entries[number].Scope];
            scope.Numbers.Remove((_notes[number]!.Seq, id));
            UpdateTotals(scope, -1, -entry.Length);
            _totals[scope.Vnode].ContextLength -= _contextLengths[number];
            _notes[number] = null;
            _vnodes[number] = RemovedVnode;
            Link(entry.Previous, entry.Next);
            UpdateAdjacentContextLengths(entry.Previous, entry.Next);
            _removed++;
            if (_removed > Math.Max(MinRemovedForCompaction, _numbers.Count))
            {
                Compact();
            }
        }
    }

    /// <summary>Removes all notes of a vnode.</summary>
    public void Clear(int vnode)
    {
        lock (_gate)
        {
            if (_totals[vnode].Notes > 0)
            {
                // Remove from the end, so that no other entries have to shift.
                var ids = _scopes.Values.Where(scope => scope.Vnode == vnode).SelectMany(scope => scope.Numbers.Keys.Reverse()).Select(key => key.Id);
                ids.ToList().ForEach(Remove);
            }
        }
    }

    private ref Entry GetEntry(int number) => ref CollectionsMarshal.AsSpan(_entries)[number];

    private Scope GetOrAddScope(MemoryScope key)
    {
        if (!_scopes.TryGetValue(key, out var scope))
        {
            scope = new Scope((short)key.Vnode) { Number = _scopesByNumber.Count };
            _scopes[key] = scope;
            _scopesByNumber.Add(scope);
            _scopeLengths.Add(0);
        }

        return scope;
    }

    private void UpdateTotals(Scope scope, int notes, int length)
    {
        ref var totals = ref _totals[scope.Vnode];
        totals.Notes += notes;
        totals.Length += length;
        _scopeLengths[scope.Number] += length;

        // A scope counts only while it has notes.
        if (notes > 0 && scope.Numbers.Count == notes)
        {
            totals.Scopes++;
        }
        else if (scope.Numbers.Count == 0)
        {
            totals.Scopes--;
        }
    }

    private void Link(int previous, int next)
    {
        if (previous != None)
        {
            GetEntry(previous).Next = next;
        }

        if (next != None)
        {
            GetEntry(next).Previous = previous;
        }
    }

    /// <summary>
    /// Updates the context lengths of nearby notes after a note is inserted or removed. A context length is the number of words in a note and its neighbors.
    /// </summary>
    private void UpdateAdjacentContextLengths(int previous, int next)
    {
        UpdateContextLength(previous);
        UpdateContextLength(next);
        UpdateContextLength(next == None ? None : _entries[next].Next);
    }

    private void UpdateContextLength(int number)
    {
        if (number == None)
        {
            return;
        }

        var entry = _entries[number];
        var previous = entry.Previous;
        var length = entry.Length + GetWordCount(previous) + GetWordCount(entry.Next) + (previous == None ? 0 : GetWordCount(_entries[previous].Previous));
        _totals[_vnodes[number]].ContextLength += length - _contextLengths[number];
        _contextLengths[number] = length;
    }

    private int GetWordCount(int number) => number == None ? 0 : _entries[number].Length;

    /// <summary>Renumbers the remaining notes to reclaim the space of removed notes.</summary>
    private void Compact()
    {
        var numbers = new int[_entries.Count];
        var count = 0;
        for (var old = 0; old < numbers.Length; old++)
        {
            numbers[old] = _notes[old] is null ? None : count++;
        }

        _postings.Renumber(numbers);
        CompactNotes(numbers, count);
        CompactScopes(numbers);
        _removed = 0;
    }

    private void CompactNotes(int[] numbers, int count)
    {
        for (var old = 0; old < numbers.Length; old++)
        {
            if (_notes[old] is { } note)
            {
                var entry = _entries[old];
                entry.Previous = entry.Previous == None ? None : numbers[entry.Previous];
                entry.Next = entry.Next == None ? None : numbers[entry.Next];
                _entries[numbers[old]] = entry;
                _notes[numbers[old]] = note;
                _numbers[note.Id] = numbers[old];
                _contextLengths[numbers[old]] = _contextLengths[old];
                _vnodes[numbers[old]] = _vnodes[old];
            }
        }

        _entries.RemoveRange(count, numbers.Length - count);
        _vnodes.RemoveRange(count, numbers.Length - count);
        _notes.RemoveRange(count, numbers.Length - count);
        _contextLengths.RemoveRange(count, numbers.Length - count);
    }

    private void CompactScopes(int[] numbers)
    {
        int[] lengths = [.. _scopeLengths];
        _scopesByNumber.Clear();
        _scopeLengths.Clear();
        foreach (var (key, scope) in _scopes.ToList())
        {
            if (scope.Numbers.Count == 0)
            {
                _scopes.Remove(key);
                continue;
            }

            _scopeLengths.Add(lengths[scope.Number]);
            scope.Number = _scopesByNumber.Count;
            _scopesByNumber.Add(scope);
            for (var i = 0; i < scope.Numbers.Count; i++)
            {
                scope.Numbers.SetValueAtIndex(i, numbers[scope.Numbers.GetValueAtIndex(i)]);
                GetEntry(scope.Numbers.GetValueAtIndex(i)).Scope = scope.Number;
            }
        }
    }

    /// <summary>The per-note data that a search needs.</summary>
    private struct Entry()
    {
        public int Scope;
        public int Previous = None;
        public int Next = None;
        public int Length;
        public bool IsQuestion;
    }

    /// <summary>The note and word totals of one vnode.</summary>
    private struct Totals
    {
        public int Notes;
        public long Length;
        public long ContextLength;
        public int Scopes;
    }

    private sealed class Scope(short vnode)
    {
        private static readonly Comparer<(ulong Seq, string Id)> SequenceComparer = Comparer<(ulong Seq, string Id)>.Create(
            (a, b) => a.Seq != b.Seq ? a.Seq.CompareTo(b.Seq) : string.CompareOrdinal(a.Id, b.Id)
        );

        public short Vnode { get; } = vnode;

        public int Number { get; set; }

        /// <summary>
        /// The internal numbers that the index assigned to the session's notes. The entries are ordered by each note's position in the session (its sequence
        /// number), and then by note id. The id breaks ties, because an author that lost its stored data can reuse a sequence number.
        /// </summary>
        public SortedList<(ulong Seq, string Id), int> Numbers { get; } = new(SequenceComparer);

        public int At(int index) => index >= 0 && index < Numbers.Count ? Numbers.Values[index] : None;
    }
}
