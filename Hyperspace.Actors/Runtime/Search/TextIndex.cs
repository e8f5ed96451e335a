namespace Hyperspace.Actors.Runtime.Search;

/// <summary>An in-memory full-text index that ranks texts by <see cref="TextMatch.Score"/>. This type is not thread-safe.</summary>
internal sealed class TextIndex<TKey>
    where TKey : notnull
{
    private const int MinRemovedForCompaction = 1024;
    private const int Removed = -1;
    private const double GuessWeight = 0.5;

    // Chance matches grow in proportion to the length of a query, so beyond this weight the divisor does too.
    private const double LongQueryWeight = 32;

    private readonly TermPostings _postings = new();
    private readonly Dictionary<TKey, int> _numbers = [];
    private readonly List<(TKey Key, int Length)> _texts = [];
    private (float Score, int Terms)[] _sums = [];
    private long _totalLength;

    /// <summary>The number of texts.</summary>
    public int Count => _numbers.Count;

    /// <summary>Adds or replaces a text.</summary>
    public void Put(TKey key, WordCounts words)
    {
        Remove(key);
        var number = _texts.Count;
        _numbers[key] = number;
        _postings.Add(number, words.Terms);
        _texts.Add((key, words.Length));
        _totalLength += words.Length;
    }

    /// <summary>Removes a text if it is present.</summary>
    public void Remove(TKey key)
    {
        if (!_numbers.Remove(key, out var number))
        {
            return;
        }

        _totalLength -= _texts[number].Length;
        _texts[number] = (key, Removed);
        if (_texts.Count - Count > Math.Max(MinRemovedForCompaction, Count))
        {
            Compact();
        }
    }

    /// <summary>Returns the weight of a term in this collection, from 0 to 1.</summary>
    public double GetWeight(uint term) => SearchQuery.GetWeight(term, CountTexts(term), Count);

    /// <summary>Returns the texts with a positive score, best first. Of equal texts, the later one wins.</summary>
    /// <param name="query">The query.</param>
    /// <param name="limit">The maximum number of texts.</param>
    /// <param name="cosines">The similarity of each text that has an embedding.</param>
    /// <param name="isVisible">Selects the texts that may be returned.</param>
    public List<(TKey Key, TextMatch Match)> Search(SearchQuery query, int limit, Dictionary<TKey, double>? cosines = null, Func<TKey, bool>? isVisible = null)
    {
        var queryWeight = SumScores(query);
        var scale = 1 / Math.Sqrt((queryWeight + 2) * Math.Max(1, queryWeight / LongQueryWeight));
        var best = new PriorityQueue<(TKey, TextMatch), (double Score, int Number)>();
        var minScore = 0.0;
        for (var number = _texts.Count - 1; number >= 0; number--)
        {
            if (cosines is null && _sums[number].Terms == 0)
            {
                continue;
            }

            var (key, length) = _texts[number];
            var match = new TextMatch(scale * _sums[number].Score, _sums[number].Terms).With(cosines, key);
            var isCandidate = length != Removed && match.Score > minScore;
            if (!isCandidate || (isVisible is not null && !isVisible(key)))
            {
                continue;
            }

            best.Enqueue((key, match), (match.Score, number));
            if (best.Count > limit)
            {
                var (_, worst) = best.Dequeue();
                minScore = worst.Score;
            }
        }

        return [.. best.UnorderedItems.OrderByDescending(hit => hit.Priority).Select(hit => hit.Element)];
    }

    private void Compact()
    {
        var newNumbers = new int[_texts.Count];
        Array.Fill(newNumbers, Removed);
        _texts.RemoveAll(text => text.Length == Removed);
        for (var number = 0; number < _texts.Count; number++)
        {
            var key = _texts[number].Key;
            newNumbers[_numbers[key]] = number;
            _numbers[key] = number;
        }

        _postings.Renumber(newNumbers);
    }

    /// <summary>Computes each text's sum for a query. Returns the total weight of the query's terms.</summary>
    private double SumScores(SearchQuery query)
    {
        if (_sums.Length < _texts.Count)
        {
            _sums = new (float, int)[2 * _texts.Count];
        }

        Array.Clear(_sums);
        var norm = new LengthNorm((double)Count / Math.Max(1, _totalLength));
        var queryWeight = 0.0;
        foreach (var (index, term) in query.Terms.Union(query.Guesses).Index())
        {
            var weight = GetWeight(term) * (index < query.Terms.Count ? 1 : GuessWeight);
            queryWeight += weight;
            AddScores(term, weight, norm);
        }

        return queryWeight;
    }

    private void AddScores(uint term, double weight, LengthNorm norm)
    {
        foreach (var segment in _postings.GetPostings(term))
        {
            foreach (var posting in segment.AsSpan())
            {
                var number = TermPostings.GetItem(posting);
                var length = _texts[number].Length;
                if (length != Removed)
                {
                    _sums[number].Score += (float)(weight * norm.Saturate(TermPostings.GetFrequency(posting), length));
                    _sums[number].Terms++;
                }
            }
        }
    }

    private int CountTexts(uint term)
    {
        var hasRemoved = _texts.Count > Count;
        return _postings.GetPostings(term).Sum(segment => hasRemoved ? segment.Count(IsCurrent) : segment.Count);

        bool IsCurrent(ulong posting) => _texts[TermPostings.GetItem(posting)].Length != Removed;
    }
}
