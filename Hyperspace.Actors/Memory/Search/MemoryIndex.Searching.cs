using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Runtime.Search;

namespace Hyperspace.Actors.Memory.Search;

/// <summary>Searches the indexed notes.</summary>
internal sealed partial class MemoryIndex
{
    // The weight of a word in the previous note, in the previous note if that is a question, in the next note, and in the note two before.
    private const float PreviousNoteWeight = 0.5f;
    private const float PreviousQuestionWeight = 1;
    private const float NextNoteWeight = 0.4f;
    private const float SecondPreviousNoteWeight = 0.4f;

    // Notes this close to the cutoff are still scored, to allow for rounding errors.
    private const float CutoffTolerance = 0.999f;

    // The number of postings whose notes are prefetched together.
    private const int PrefetchBatchSize = 32;

    // The maximum buffer capacity for posting counts that is retained between queries.
    private const int MaxRetainedCapacity = 1 << 18;

    // Among equal scores, the newer note wins.
    private static readonly Comparer<(float Score, NoteInfo Note)> RankComparer = Comparer<(float Score, NoteInfo Note)>.Create(
        (a, b) =>
        {
            var order = (a.Score, a.Note.WallMs, a.Note.Seq).CompareTo((b.Score, b.Note.WallMs, b.Note.Seq));
            return order != 0 ? order : string.CompareOrdinal(b.Note.Id, a.Note.Id);
        }
    );

    private readonly Bm25Accumulator _noteScores = new();
    private readonly Bm25Accumulator _scopeScores = new();

    // One entry for each posting counted in the current query.
    private readonly List<(int Scope, int Term, int Count)> _scopeTermCounts = [];

    /// <summary>Searches all partitions (vnodes) of the index for notes that contain any of the query's terms.</summary>
    /// <param name="terms">The query's terms.</param>
    /// <param name="filter">Selects the notes that can be candidates. Other notes contribute only to the counts.</param>
    /// <param name="limit">The maximum number of candidates.</param>
    public RecallResult Search(IReadOnlyList<uint> terms, Func<NoteInfo, bool> filter, int limit) =>
        Search(terms, QueriedVnodes.All, filter, limit, CancellationToken.None);

    /// <summary>Searches the given partitions (vnodes) of the index for notes that contain any of the query's terms.</summary>
    /// <param name="terms">The query's terms.</param>
    /// <param name="vnodes">The vnodes to search.</param>
    /// <param name="filter">Selects the notes that can be candidates. Other notes contribute only to the counts.</param>
    /// <param name="limit">The maximum number of candidates.</param>
    /// <param name="cancellationToken">A token that is checked only before the search starts.</param>
    public RecallResult Search(IReadOnlyList<uint> terms, QueriedVnodes vnodes, Func<NoteInfo, bool> filter, int limit, CancellationToken cancellationToken)
    {
        lock (_gate)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var (notes, scopes) = GetCounts(vnodes.IsSearched, terms.Count);
            if (notes.Count == 0 || terms.Count == 0)
            {
                return RecallResult.None(terms.Count);
            }

            var counted = GetCounts(vnodes.IsCounted, terms.Count);
            _noteScores.Begin(_entries.Count);
            _scopeScores.Begin(_scopesByNumber.Count);
            _scopeTermCounts.Clear();
            var postings = terms.Select(_postings.GetPostings).ToArray();
            for (var term = 0; term < postings.Length; term++)
            {
                var matched = AddTerm(postings[term], term, vnodes);
                counted.Notes.DocumentFrequencies[term] = matched.Notes;
                counted.Scopes.DocumentFrequencies[term] = matched.Scopes;
                notes.DocumentFrequencies[term] = _noteScores.DocumentFrequency;
                scopes.DocumentFrequencies[term] = _scopeScores.DocumentFrequency;
                _noteScores.EndTerm(notes, term, CollectionsMarshal.AsSpan(_contextLengths));
                _scopeScores.EndTerm(scopes, term, CollectionsMarshal.AsSpan(_scopeLengths));
            }

            var best = SelectTopNotes(filter, limit);
            _noteScores.Clear();
            _scopeScores.Clear();
            var result = new RecallResult(counted.Notes, counted.Scopes, CreateCandidates(best, postings));
            if (_scopeTermCounts.Capacity > MaxRetainedCapacity)
            {
                // Release the memory after an occasional query with very common words.
                _scopeTermCounts.Clear();
                _scopeTermCounts.TrimExcess();
            }

            return result;
        }
    }

    /// <summary>Returns the notes that contain terms with the given hash prefixes. Notes with more and rarer prefixes come first, then shorter notes.</summary>
    public IReadOnlyList<NoteInfo> FindByPrefixes(IEnumerable<uint> prefixes, QueriedVnodes vnodes, Func<NoteInfo, bool> filter, int limit)
    {
        lock (_gate)
        {
            var scores = new Dictionary<int, double>();
            foreach (var (first, last) in prefixes.Select(PrefixSearch.GetTermRange))
            {
                var found = _postings.GetItems(first, last).Where(number => vnodes.IsSearched(_vnodes[number]) && filter(_notes[number]!)).ToList();
                var rarity = Math.Log(1 + ((double)_numbers.Count / Math.Max(1, found.Count)));
                foreach (var number in found)
                {
                    scores[number] = scores.GetValueOrDefault(number) + rarity;
                }
            }

            return [.. scores.OrderByDescending(note => note.Value).ThenBy(note => _entries[note.Key].Length).Take(limit).Select(note => _notes[note.Key]!)];
        }
    }

    private (DocumentCounts Notes, DocumentCounts Scopes) GetCounts(Func<int, bool> includeVnode, int terms)
    {
        var sum = new Totals();
        for (var vnode = 0; vnode < _totals.Length; vnode++)
        {
            if (includeVnode(vnode))
            {
                var totals = _totals[vnode];
                sum.Notes += totals.Notes;
                sum.ContextLength += totals.ContextLength;
                sum.Scopes += totals.Scopes;
                sum.Length += totals.Length;
            }
        }

        return (new DocumentCounts(sum.Notes, sum.ContextLength, new long[terms]), new DocumentCounts(sum.Scopes, sum.Length, new long[terms]));
    }

    /// <summary>
    /// Adds one query term's contribution to the scores. Returns how many notes and how many sessions contain the term. To avoid double counting, these numbers
    /// exclude the partitions (vnodes) that another peer counts for the same search.
    /// </summary>
    private (int Notes, int Scopes) AddTerm(List<ArraySegment<ulong>> postings, int term, QueriedVnodes vnodes)
    {
        var entries = CollectionsMarshal.AsSpan(_entries);
        var vnodeOf = CollectionsMarshal.AsSpan(_vnodes);
        var notes = 0;
        var scopes = 0;
        Span<ulong> selected = stackalloc ulong[PrefetchBatchSize];
        foreach (var part in postings)
        {
            for (var rest = part.AsSpan(); rest.Length > 0; rest = rest[Math.Min(PrefetchBatchSize, rest.Length)..])
            {
                // Prefetch the whole batch, so that the memory loads overlap.
                var count = 0;
                foreach (var posting in rest[..Math.Min(PrefetchBatchSize, rest.Length)])
                {
                    var number = TermPostings.GetItem(posting);
                    if (vnodes.IsSearched(vnodeOf[number]))
                    {
                        selected[count++] = posting;
                        CpuCache.Prefetch(ref entries[number]);
                        _noteScores.Prefetch(number);
                    }
                }

                foreach (var posting in selected[..count])
                {
                    var (newNotes, newScopes) = AddPosting(posting, term, entries);
                    if (vnodes.IsCounted(vnodeOf[TermPostings.GetItem(posting)]))
                    {
                        notes += newNotes;
                        scopes += newScopes;
                    }
                }
            }
        }

        return (notes, scopes);
    }

    /// <summary>
    /// Records that a search term occurs in one note. This raises the scores of the note, its adjacent notes and its session. Returns how many of those notes
    /// and sessions matched the term for the first time.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private (int Notes, int Scopes) AddPosting(ulong posting, int term, Span<Entry> entries)
    {
        var number = TermPostings.GetItem(posting);
        var count = TermPostings.GetFrequency(posting);
        ref readonly var entry = ref entries[number];
        var newNotes = _noteScores.Add(number, count);
        if (entry.Previous != None)
        {
            newNotes += _noteScores.Add(entry.Previous, NextNoteWeight * count);
        }

        if (entry.Next != None)
        {
            newNotes += _noteScores.Add(entry.Next, (entry.IsQuestion ? PreviousQuestionWeight : PreviousNoteWeight) * count);
            var second = entries[entry.Next].Next;
            newNotes += second == None ? 0 : _noteScores.Add(second, SecondPreviousNoteWeight * count);
        }

        _scopeTermCounts.Add((entry.Scope, term, count));
        return (newNotes, _scopeScores.Add(entry.Scope, count));
    }

    /// <summary>Returns the top notes, best first, scored with the term statistics of this index only.</summary>
    private List<int> SelectTopNotes(Func<NoteInfo, bool> filter, int limit)
    {
        var best = new PriorityQueue<int, (float Score, NoteInfo Note)>(Math.Min(limit, 2 * MemoryLimits.MaxResults) + 1, RankComparer);
        var bestNote = _noteScores.MaxScore;
        var bestScope = _scopeScores.MaxScore;
        var minScore = 0f;
        var minNoteScore = 0f;
        var entries = CollectionsMarshal.AsSpan(_entries);
        foreach (var number in _noteScores.Found)
        {
            if (_noteScores[number] < minNoteScore)
            {
                // The note cannot reach the cutoff even with the best scope score.
                continue;
            }

            ref readonly var entry = ref entries[number];
            var score = (float)RecallResult.CombineScores(_noteScores[number] / bestNote, _scopeScores[entry.Scope] / bestScope, entry.IsQuestion);
            if (score < minScore || !filter(_notes[number]!))
            {
                continue;
            }

            best.Enqueue(number, (score, _notes[number]!));
            if (best.Count > limit)
            {
                best.Dequeue();
                minScore = best.TryPeek(out _, out var last) ? last.Score : float.MaxValue;
                minNoteScore = CutoffTolerance * (float)RecallResult.GetMinItemScore(minScore) * bestNote;
            }
        }

        return [.. best.UnorderedItems.OrderByDescending(item => item.Priority, RankComparer).Select(item => item.Element)];
    }

    /// <summary>
    /// Builds the candidate results of a note search. Each candidate includes the data needed to score the note again, using the combined term statistics of
    /// all peers.
    /// </summary>
    private List<Candidate> CreateCandidates(IEnumerable<int> numbers, List<ArraySegment<ulong>>[] postings)
    {
        var candidates = new List<Candidate>();
        var frequenciesByScope = new Dictionary<int, float[]>();
        foreach (var number in numbers)
        {
            var entry = _entries[number];
            var note = _notes[number]!;
            if (!frequenciesByScope.TryGetValue(entry.Scope, out var scopeFrequencies))
            {
                scopeFrequencies = new float[postings.Length];
                frequenciesByScope[entry.Scope] = scopeFrequencies;
            }

            float[] frequencies = [.. postings.Select(termPostings => GetFrequency(termPostings, number))];
            candidates.Add(
                new Candidate(note.Id, frequencies, _contextLengths[number], scopeFrequencies, _scopeLengths[entry.Scope], entry.IsQuestion) { Note = note }
            );
        }

        foreach (var (scope, term, count) in CollectionsMarshal.AsSpan(_scopeTermCounts))
        {
            if (frequenciesByScope.TryGetValue(scope, out var scopeFrequencies))
            {
                scopeFrequencies[term] += count;
            }
        }

        return candidates;
    }

    /// <summary>Returns how often a term occurs in a note, plus a weighted count of its occurrences in nearby notes.</summary>
    private float GetFrequency(List<ArraySegment<ulong>> postings, int number)
    {
        var entry = _entries[number];
        float frequency = TermPostings.GetFrequency(postings, number);
        if (entry.Next != None)
        {
            frequency += NextNoteWeight * TermPostings.GetFrequency(postings, entry.Next);
        }

        if (entry.Previous != None)
        {
            var previous = _entries[entry.Previous];
            frequency += (previous.IsQuestion ? PreviousQuestionWeight : PreviousNoteWeight) * TermPostings.GetFrequency(postings, entry.Previous);
            frequency += previous.Previous == None ? 0 : SecondPreviousNoteWeight * TermPostings.GetFrequency(postings, previous.Previous);
        }

        return frequency;
    }
}
