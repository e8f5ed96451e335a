using System.Runtime.InteropServices;
using Hyperspace.Actors.Learning.Catalog;
using Hyperspace.Actors.Search;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Learning.Retrieval;

/// <summary>A full-text index of catalog entries, which selects the candidates for <see cref="RelevanceScorer"/>. This type is not thread-safe.</summary>
/// <param name="tokenizer">Splits texts into search terms.</param>
internal sealed class CatalogIndex(SearchTokenizer tokenizer)
{
    private const int MinRemovedForCompaction = 1024;

    private readonly TermPostings _postings = new();
    private readonly Bm25Accumulator _scores = new();
    private readonly Dictionary<string, int> _numbers = new(StringComparer.Ordinal);
    private readonly Dictionary<string, Topic> _topicsByName = new(StringComparer.Ordinal);
    private readonly Dictionary<string, HashSet<string>> _idsByLink = new(StringComparer.Ordinal);

    // These lists are indexed by entry number. A removed entry is null until the next compaction.
    private List<CatalogEntry?> _entries = [];
    private List<Topic?> _topics = [];
    private List<int> _lengths = [];
    private long _totalLength;

    /// <summary>The number of entries.</summary>
    public int Count => _numbers.Count;

    /// <summary>Adds an entry that is not in the index.</summary>
    public void Add(CatalogEntry entry)
    {
        if (!_topicsByName.TryGetValue(entry.TaskType, out var topic))
        {
            _topicsByName[entry.TaskType] = topic = new Topic(entry.TaskType == TaskTypes.Default ? [] : [.. tokenizer.GetQueryTerms(entry.TaskType)]);
        }

        var words = tokenizer.CountWords(entry.Text);
        var terms = new Dictionary<uint, int>(words.Terms);
        foreach (var term in topic.Terms)
        {
            terms.TryAdd(term, 1);
        }

        foreach (var link in GetLinks(entry))
        {
            (CollectionsMarshal.GetValueRefOrAddDefault(_idsByLink, link, out _) ??= new(StringComparer.Ordinal)).Add(entry.Id);
        }

        _postings.Add(_numbers[entry.Id] = _entries.Count, terms);
        _entries.Add(entry);
        _topics.Add(topic);
        _lengths.Add(words.Length);
        _totalLength += words.Length;
        topic.Size++;
    }

    /// <summary>Removes an entry if it is present.</summary>
    public void Remove(string id)
    {
        if (!_numbers.Remove(id, out var number))
        {
            return;
        }

        var entry = _entries[number]!;
        foreach (var link in GetLinks(entry))
        {
            if (_idsByLink[link].Remove(id) && _idsByLink[link].Count == 0)
            {
                _idsByLink.Remove(link);
            }
        }

        if (--_topics[number]!.Size == 0)
        {
            _topicsByName.Remove(entry.TaskType);
        }

        _totalLength -= _lengths[number];
        (_entries[number], _topics[number]) = (null, null);
        if (_entries.Count - Count > Math.Max(MinRemovedForCompaction, Count))
        {
            Compact();
        }
    }

    /// <summary>Returns the lessons that are about a tool, or that were learned from a run.</summary>
    /// <param name="link">A tool ID or a trajectory ID.</param>
    public IEnumerable<CatalogEntry> GetLinked(string link) => (_idsByLink.GetValueOrDefault(link) ?? []).Select(id => _entries[_numbers[id]]!);

    /// <summary>Returns the search terms of an indexed entry's tag.</summary>
    public uint[] GetTagTerms(CatalogEntry entry) => _topicsByName[entry.TaskType].Terms;

    /// <summary>Returns the entries that match any window of a query best, each with the score of its tag.</summary>
    /// <param name="query">The query.</param>
    /// <param name="isVisible">Selects the entries that can be returned.</param>
    /// <param name="limit">The maximum number of entries.</param>
    /// <param name="documentFrequencies">For each query term, a count that is increased by the number of entries that contain the term.</param>
    public List<(CatalogEntry Entry, double TopicScore)> Search(
        RecallQuery query,
        Func<CatalogEntry, bool> isVisible,
        int limit,
        Dictionary<uint, long> documentFrequencies
    )
    {
        var (found, counted) = (new Dictionary<int, (double Score, double TopicScore)>(), new HashSet<uint>());
        foreach (var window in Count == 0 ? [] : query.Windows)
        {
            var terms = window.OrderBy(token => token.IsPart).DistinctBy(token => token.Term).ToArray();
            var counts = new DocumentCounts(Count, _totalLength, new long[terms.Length]);
            var topics = ScoreWindow(terms, counts);
            foreach (var (number, (score, _)) in SelectBest(isVisible, limit).UnorderedItems)
            {
                if (score > found.GetValueOrDefault(number).Score)
                {
                    found[number] = (score, _topics[number]!.Score);
                }
            }

            topics.ForEach(topic => topic.Score = 0);
            foreach (var (term, frequency) in terms.Select(token => token.Term).Zip(counts.DocumentFrequencies).Where(pair => counted.Add(pair.First)))
            {
                documentFrequencies[term] = documentFrequencies.GetValueOrDefault(term) + frequency;
            }
        }

        return [.. found.OrderByDescending(pair => pair.Value.Score).Take(limit).Select(pair => (_entries[pair.Key]!, pair.Value.TopicScore))];
    }

    private static IEnumerable<string> GetLinks(CatalogEntry entry) =>
        entry is LessonEntry { Lesson: var lesson } ? lesson.Tools.Select(tool => tool.Id).Union(lesson.Sources, StringComparer.Ordinal) : [];

    /// <summary>
    /// Computes the BM25 score of each entry and the score of each tag, and returns the tags that have a score. A tag scores if the query's terms are
    /// concentrated in its entries. This finds a lesson on the right subject that shares few words with the query.
    /// </summary>
    private List<Topic> ScoreWindow(SearchToken[] terms, DocumentCounts counts)
    {
        var (scored, matched) = (new List<Topic>(), new List<Topic>());
        var topics = CollectionsMarshal.AsSpan(_topics);
        _scores.Begin(_entries.Count);
        for (var term = 0; term < terms.Length; term++)
        {
            foreach (var segment in _postings.GetPostings(terms[term].Term))
            {
                foreach (var posting in segment.AsSpan())
                {
                    if (topics[TermPostings.GetItem(posting)] is { } topic)
                    {
                        _scores.Add(TermPostings.GetItem(posting), TermPostings.GetFrequency(posting));
                        if (topic.Matches++ == 0)
                        {
                            matched.Add(topic);
                        }
                    }
                }
            }

            var frequency = counts.DocumentFrequencies[term] = _scores.DocumentFrequency;
            _scores.EndTerm(counts, term, CollectionsMarshal.AsSpan(_lengths));
            var weight = counts.GetIdf(term) * RecallQuery.GetWeightFactor(terms[term]);
            foreach (var topic in matched)
            {
                topic.Score += weight * Math.Max(0, (topic.Matches / (frequency + 1.0)) - ((double)topic.Size / Count));
                topic.Matches = 0;
            }

            scored.AddRange(matched);
            matched.Clear();
        }

        return scored;
    }

    private PriorityQueue<int, (double Score, DateTimeOffset CreatedAt)> SelectBest(Func<CatalogEntry, bool> isVisible, int limit)
    {
        var (best, minScore) = (new PriorityQueue<int, (double Score, DateTimeOffset CreatedAt)>(limit + 1), 0.0);
        foreach (var number in _scores.Found)
        {
            var score = _scores[number] + _topics[number]!.Score;
            if (score >= minScore && isVisible(_entries[number]!))
            {
                best.Enqueue(number, (score, _entries[number]!.CreatedAt));
                if (best.Count > limit && best.TryDequeue(out _, out var worst))
                {
                    minScore = worst.Score;
                }
            }
        }

        return best;
    }

    private void Compact()
    {
        var count = 0;
        _postings.Renumber([.. _entries.Select(entry => entry is null ? -1 : _numbers[entry.Id] = count++)]);
        _lengths = [.. _lengths.Where((_, number) => _entries[number] is not null)];
        _topics = _topics.FindAll(topic => topic is not null);
        _entries = _entries.FindAll(entry => entry is not null);
    }

    /// <summary>The entries that have the same tag.</summary>
    private sealed class Topic(uint[] terms)
    {
        public uint[] Terms { get; } = terms;

        public int Size { get; set; }

        /// <summary>During a search, the number of entries that contain the current term.</summary>
        public int Matches { get; set; }

        /// <summary>During a search, the score for the current window.</summary>
        public double Score { get; set; }
    }
}
