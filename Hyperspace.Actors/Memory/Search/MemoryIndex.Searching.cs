using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Hyperspace.Actors.Memory.Records;

namespace Hyperspace.Actors.Memory.Search;

/// <summary>Searches the indexed notes.</summary>
internal sealed partial class MemoryIndex
{
    // The weight of a word in the previous note, in the previous note if that is a question, in the next note, and in the note two before.
    private const float Previous = 0.5f;
    private const float Asked = 1;
    private const float Next = 0.4f;
    private const float SecondPrevious = 0.4f;

    // Notes this close to the cutoff are still scored, to allow for rounding errors.
    private const float Rounding = 0.999f;

    // The number of postings whose notes are prefetched together.
    private const int Together = 32;

    // The maximum buffer capacity for posting counts that is retained between queries.
    private const int MaxKeptCounts = 1 << 18;

    private static readonly Comparer<(float Score, string Id)> Places = Comparer<(float Score, string Id)>.Create(
        (a, b) => a.Score != b.Score ? a.Score.CompareTo(b.Score) : string.CompareOrdinal(b.Id, a.Id)
    );

    private readonly ScoreSums _noteScores = new();
    private readonly ScoreSums _scopeScores = new();

    // One entry for each posting counted in the current query.
    private readonly List<(int Scope, int Term, int Count)> _ofScopes = [];

    /// <summary>Searches all vnodes for notes that contain any of the query's terms.</summary>
    /// <param name="terms">The query's terms.</param>
    /// <param name="isWanted">Selects the notes that can be candidates. Other notes contribute only to the counts.</param>
    /// <param name="limit">The maximum number of candidates.</param>
    public RecallAnswer Search(IReadOnlyList<uint> terms, Func<NoteInfo, bool> isWanted, int limit) =>
        Search(terms, QueriedVnodes.All, isWanted, limit, CancellationToken.None);

    /// <summary>Searches the given vnodes for notes that contain any of the query's terms.</summary>
    /// <param name="terms">The query's terms.</param>
    /// <param name="vnodes">The vnodes to search.</param>
    /// <param name="isWanted">Selects the notes that can be candidates. Other notes contribute only to the counts.</param>
    /// <param name="limit">The maximum number of candidates.</param>
    /// <param name="cancellationToken">A token that is checked only before the search starts.</param>
    public RecallAnswer Search(IReadOnlyList<uint> terms, QueriedVnodes vnodes, Func<NoteInfo, bool> isWanted, int limit, CancellationToken cancellationToken)
    {
        lock (_gate)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var (notes, scopes) = CountsOf(vnodes.IsAsked, terms.Count);
            if (notes.Count == 0 || terms.Count == 0)
            {
                return RecallAnswer.None(terms.Count);
            }

            var counted = CountsOf(vnodes.IsCounted, terms.Count);
            _noteScores.Begin(_entries.Count);
            _scopeScores.Begin(_scopesByNumber.Count);
            _ofScopes.Clear();
            var postings = terms.Select(_postings.Of).ToArray();
            for (var term = 0; term < postings.Length; term++)
            {
                (counted.Notes.WithTerm[term], counted.Scopes.WithTerm[term]) = AddTerm(postings[term], term, vnodes);
                (notes.WithTerm[term], scopes.WithTerm[term]) = (_noteScores.WithTerm, _scopeScores.WithTerm);
                _noteScores.EndTerm(notes, term, CollectionsMarshal.AsSpan(_lengthsAround));
                _scopeScores.EndTerm(scopes, term, CollectionsMarshal.AsSpan(_scopeLengths));
            }

            var best = Best(isWanted, limit);
            _noteScores.Clear();
            _scopeScores.Clear();
            var answer = new RecallAnswer(counted.Notes, counted.Scopes, Candidates(best, postings));
            if (_ofScopes.Capacity > MaxKeptCounts)
            {
                // Release the memory after an occasional query with very common words.
                _ofScopes.Clear();
                _ofScopes.TrimExcess();
            }

            return answer;
        }
    }

    private (DocumentCounts Notes, DocumentCounts Scopes) CountsOf(Func<int, bool> isMeant, int terms)
    {
        var sum = new Totals();
        for (var vnode = 0; vnode < _totals.Length; vnode++)
        {
            if (isMeant(vnode))
            {
                var totals = _totals[vnode];
                sum.Notes += totals.Notes;
                sum.LengthAround += totals.LengthAround;
                sum.Scopes += totals.Scopes;
                sum.Length += totals.Length;
            }
        }

        return (new DocumentCounts(sum.Notes, sum.LengthAround, new long[terms]), new DocumentCounts(sum.Scopes, sum.Length, new long[terms]));
    }

    /// <summary>Adds a term to the scores. Returns the number of notes and scopes in the counted vnodes that contain the term.</summary>
    private (int Notes, int Scopes) AddTerm(List<ArraySegment<ulong>> postings, int term, QueriedVnodes vnodes)
    {
        var entries = CollectionsMarshal.AsSpan(_entries);
        var vnodeOf = CollectionsMarshal.AsSpan(_vnodes);
        var (notes, scopes) = (0, 0);
        Span<ulong> asked = stackalloc ulong[Together];
        foreach (var part in postings)
        {
            for (var rest = part.AsSpan(); rest.Length > 0; rest = rest[Math.Min(Together, rest.Length)..])
            {
                // Prefetch the whole batch, so that the memory loads overlap.
                var count = 0;
                foreach (var posting in rest[..Math.Min(Together, rest.Length)])
                {
                    var number = TermPostings.ItemOf(posting);
                    if (vnodes.IsAsked(vnodeOf[number]))
                    {
                        asked[count++] = posting;
                        ProcessorCache.Fetch(ref entries[number]);
                        _noteScores.Fetch(number);
                    }
                }

                foreach (var posting in asked[..count])
                {
                    var (more, moreScopes) = AddPosting(posting, term, entries);
                    if (vnodes.IsCounted(vnodeOf[TermPostings.ItemOf(posting)]))
                    {
                        (notes, scopes) = (notes + more, scopes + moreScopes);
                    }
                }
            }
        }

        return (notes, scopes);
    }

    /// <summary>
    /// Adds a posting to the scores of its note, the adjacent notes and its scope. Returns the number of notes and scopes that did not have the term before.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private (int Notes, int Scopes) AddPosting(ulong posting, int term, Span<Entry> entries)
    {
        var (number, count) = (TermPostings.ItemOf(posting), TermPostings.CountOf(posting));
        ref readonly var entry = ref entries[number];
        var more = _noteScores.Add(number, count);
        if (entry.Previous != None)
        {
            more += _noteScores.Add(entry.Previous, Next * count);
        }

        if (entry.Next != None)
        {
            more += _noteScores.Add(entry.Next, (entry.Asks ? Asked : Previous) * count);
            var second = entries[entry.Next].Next;
            more += second == None ? 0 : _noteScores.Add(second, SecondPrevious * count);
        }

        _ofScopes.Add((entry.Scope, term, count));
        return (more, _scopeScores.Add(entry.Scope, count));
    }

    /// <summary>Returns the top notes according to this index's own counts, best first.</summary>
    private List<int> Best(Func<NoteInfo, bool> isWanted, int limit)
    {
        var best = new PriorityQueue<int, (float Score, string Id)>(Math.Min(limit, 2 * MemoryLimits.MaxFound) + 1, Places);
        var (bestNote, bestScope, least, leastOfNote) = (_noteScores.Best, _scopeScores.Best, 0f, 0f);
        var entries = CollectionsMarshal.AsSpan(_entries);
        foreach (var number in _noteScores.Found)
        {
            if (_noteScores[number] < leastOfNote)
            {
                // The note cannot reach the cutoff even with the best scope score.
                continue;
            }

            ref readonly var entry = ref entries[number];
            var score = (float)RecallAnswer.ScoreOf(_noteScores[number] / bestNote, _scopeScores[entry.Scope] / bestScope, entry.Asks);
            if (score < least || !isWanted(_notes[number]!))
            {
                continue;
            }

            best.Enqueue(number, (score, _notes[number]!.Id));
            if (best.Count > limit)
            {
                best.Dequeue();
                least = best.TryPeek(out _, out var last) ? last.Score : float.MaxValue;
                leastOfNote = Rounding * (float)RecallAnswer.LeastItem(least) * bestNote;
            }
        }

        return [.. best.UnorderedItems.OrderByDescending(item => item.Priority, Places).Select(item => item.Element)];
    }

    /// <summary>Builds candidates with the data that the caller needs to rescore the notes against the counts of all peers.</summary>
    private List<Candidate> Candidates(IEnumerable<int> numbers, List<ArraySegment<ulong>>[] postings)
    {
        var (candidates, ofScopes) = (new List<Candidate>(), new Dictionary<int, float[]>());
        foreach (var number in numbers)
        {
            var (entry, note) = (_entries[number], _notes[number]!);
            if (!ofScopes.TryGetValue(entry.Scope, out var ofScope))
            {
                ofScopes[entry.Scope] = ofScope = new float[postings.Length];
            }

            float[] frequencies = [.. postings.Select(ofTerm => FrequencyOf(ofTerm, number))];
            candidates.Add(new Candidate(note.Id, frequencies, _lengthsAround[number], ofScope, _scopeLengths[entry.Scope], entry.Asks) { Note = note });
        }

        foreach (var (scope, term, count) in CollectionsMarshal.AsSpan(_ofScopes))
        {
            if (ofScopes.TryGetValue(scope, out var ofScope))
            {
                ofScope[term] += count;
            }
        }

        return candidates;
    }

    /// <summary>Returns a term's frequency in a note, including the weighted contribution of adjacent notes.</summary>
    private float FrequencyOf(List<ArraySegment<ulong>> postings, int number)
    {
        var entry = _entries[number];
        var frequency = TermPostings.CountOf(postings, number) + (entry.Next == None ? 0 : Next * TermPostings.CountOf(postings, entry.Next));
        if (entry.Previous != None)
        {
            var previous = _entries[entry.Previous];
            frequency += (previous.Asks ? Asked : Previous) * TermPostings.CountOf(postings, entry.Previous);
            frequency += previous.Previous == None ? 0 : SecondPrevious * TermPostings.CountOf(postings, previous.Previous);
        }

        return frequency;
    }
}
