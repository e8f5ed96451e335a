using System.Runtime.InteropServices;
using Hyperspace.Actors.Learning.Catalog;
using Hyperspace.Actors.Search;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Learning.Retrieval;

/// <summary>Measures how well a query matches the subject of a tag.</summary>
/// <param name="Affinity">The log-likelihood ratio of the query's words in the tag's entries compared with all entries.</param>
/// <param name="UnknownWords">The number of query words that no entry contains.</param>
internal readonly record struct TopicMatch(double Affinity, double UnknownWords)
{
    /// <summary>The amount that is added to the score of the tag's entries.</summary>
    public double Bonus => 2 * Math.Max(0, Affinity);

    /// <summary>The evidence that the query is about the tag's subject. Unknown words suggest a subject that no entry covers.</summary>
    public double Evidence => 4 * (Affinity - (0.6 * UnknownWords));
}

/// <summary>A full-text index of catalog entries, which selects the candidates for <see cref="RelevanceScorer"/>. This type is not thread-safe.</summary>
/// <param name="tokenizer">Splits texts into search terms.</param>
internal sealed class CatalogIndex(SearchTokenizer tokenizer)
{
    private const int MinRemovedForCompaction = 1024;

    // A word's share of a tag's entries is smoothed, so that one occurrence in a small tag proves little.
    private const double TopicPriorEntries = 10;
    private const double TopicPriorWeight = 0.25;
    private const double MinWordShare = 0.001;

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

    /// <summary>Returns the entries that best match any window of a query. Each entry is paired with how well its tag matches the query.</summary>
    /// <param name="query">The query.</param>
    /// <param name="isVisible">Selects the entries that can be returned.</param>
    /// <param name="limit">The maximum number of entries.</param>
    /// <param name="documentFrequencies">One count per query term. The method adds the number of entries that contain the term.</param>
    public List<(CatalogEntry Entry, TopicMatch Topic)> Search(
        RecallQuery query,
        Func<CatalogEntry, bool> isVisible,
        int limit,
        Dictionary<uint, long> documentFrequencies
    )
    {
        var (found, counted) = (new Dictionary<int, (double Score, TopicMatch Topic)>(), new HashSet<uint>());
        foreach (var window in Count == 0 ? [] : query.Windows)
        {
            var terms = window.OrderBy(token => token.IsPart).DistinctBy(token => token.Term).ToArray();
            var counts = new DocumentCounts(Count, _totalLength, new long[terms.Length]);
            var (topics, baseline) = ScoreWindow(terms, counts);
            foreach (var (number, (score, _)) in SelectBest(isVisible, limit, baseline).UnorderedItems)
            {
                if (score > found.GetValueOrDefault(number).Score)
                {
                    found[number] = (score, _topics[number]!.GetMatch(baseline));
                }
            }

            topics.ForEach(topic => topic.Score = 0);
            foreach (var (term, frequency) in terms.Select(token => token.Term).Zip(counts.DocumentFrequencies).Where(pair => counted.Add(pair.First)))
            {
                documentFrequencies[term] = documentFrequencies.GetValueOrDefault(term) + frequency;
            }
        }

        return [.. found.OrderByDescending(pair => pair.Value.Score).Take(limit).Select(pair => (_entries[pair.Key]!, pair.Value.Topic))];
    }

    private static IEnumerable<string> GetLinks(CatalogEntry entry) =>
        entry is LessonEntry { Lesson: var lesson } ? lesson.Tools.Select(tool => tool.Id).Union(lesson.Sources, StringComparer.Ordinal) : [];

    /// <summary>
    /// Computes the BM25 score of each entry and the score of each tag. Only the tags that contain a query term are visited. The returned baseline is the
    /// <see cref="TopicMatch.Affinity"/> of a tag that contains no query term. For any other tag, the affinity is the baseline plus the tag's score.
    /// </summary>
    private (List<Topic> Scored, TopicMatch Baseline) ScoreWindow(SearchToken[] terms, DocumentCounts counts)
    {
        var (scored, matched) = (new List<Topic>(), new List<Topic>());
        var (baseline, unknown) = (0.0, 0.0);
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
            var (weight, share) = (RecallQuery.GetWeightFactor(terms[term]), (double)frequency / Count);

            // Both models are mixed with the share in all entries, because a query also has words that belong to no subject.
            var prior = ((1 + TopicPriorWeight) * share) + MinWordShare;
            baseline += weight * Math.Log(prior / ((2 * share) + MinWordShare));
            unknown += frequency == 0 ? weight : 0;
            foreach (var topic in matched)
            {
                topic.Score += weight * Math.Log(1 + (topic.Matches / (topic.Size + TopicPriorEntries) / prior));
                topic.Matches = 0;
            }

            scored.AddRange(matched);
            matched.Clear();
        }

        return (scored, new TopicMatch(baseline, unknown));
    }

    private PriorityQueue<int, (double Score, DateTimeOffset CreatedAt)> SelectBest(Func<CatalogEntry, bool> isVisible, int limit, TopicMatch baseline)
    {
        var (best, minScore) = (new PriorityQueue<int, (double Score, DateTimeOffset CreatedAt)>(limit + 1), 0.0);
        foreach (var number in _scores.Found)
        {
            var score = _scores[number] + _topics[number]!.GetMatch(baseline).Bonus;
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

        /// <summary>Returns how well the tag matches the current window. Untagged entries share no subject, so their affinity is 0.</summary>
        public TopicMatch GetMatch(TopicMatch baseline) => baseline with { Affinity = Terms.Length == 0 ? 0 : baseline.Affinity + Score };
    }
}
