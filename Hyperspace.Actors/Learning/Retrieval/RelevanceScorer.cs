using System.Runtime.InteropServices;
using Hyperspace.Actors.Learning.Contexts;
using Hyperspace.Actors.Search;

namespace Hyperspace.Actors.Learning.Retrieval;

/// <summary>The best match between a query and a text.</summary>
/// <param name="Passage">The part of the text that matches best.</param>
/// <param name="Score">The weight of the shared words and phrases.</param>
/// <param name="Significance">The strength of the match relative to chance. A value of 1 or more is significant.</param>
/// <param name="Threshold">The score threshold for significance. Chance matches rarely reach it.</param>
internal readonly record struct PassageMatch(string Passage, double Score, double Significance, double Threshold);

/// <summary>
/// Scores lessons, runs and notes against a query on one absolute scale. The weight of a shared word is the logarithm of its rarity. The threshold for a
/// significant match grows with the logarithm of the number of comparisons, because more texts and longer queries produce better matches by chance. The
/// constants were tuned on the development queries of the <c>lessons</c> benchmark (docs/benchmarks.md).
/// </summary>
internal sealed class RelevanceScorer
{
    private const double BaseThreshold = 8;
    private const double ThresholdPerLogItem = 1.4;

    // A short query cannot reach the threshold in a large collection, so a text also matches if it contains this share of the query.
    // Such a match is only just significant, so a hook ignores it for a prompt such as "continue".
    private const double MinCoverage = 0.6;

    // The score is divided by (query weight / typical weight) ^ exponent.
    private const double TypicalQueryWeight = 80;
    private const double MinQueryWeight = 30;
    private const double QueryLengthExponent = 0.25;

    private const double TypicalTextLength = 17;
    private const int MinTextLength = 12;
    private const double LengthNormalization = 0.25;

    // A word of the tag counts twice in the score, but once in the significance: it shows the subject, not that this text applies.
    private const double TagWeight = 2;

    // By Zipf's law, a word of rank r occurs in about ZipfConstant / r of all short texts.
    private const double ZipfConstant = 20;
    private const double MaxWordShare = 0.3;
    private const int UnknownWordRank = 400_000;

    // The general frequency of a word counts as much as this many texts of the collection.
    private const double PriorTexts = 300;

    private readonly SearchTokenizer _tokenizer;
    private readonly List<Window> _windows = [];

    /// <param name="query">The query.</param>
    /// <param name="tokenizer">Splits texts into search terms.</param>
    /// <param name="count">The number of searched texts.</param>
    /// <param name="documentFrequencies">For each query term, the number of texts that contain it.</param>
    public RelevanceScorer(RecallQuery query, SearchTokenizer tokenizer, long count, IReadOnlyDictionary<uint, long> documentFrequencies)
    {
        _tokenizer = tokenizer;
        var rarities = new Dictionary<string, double>(StringComparer.Ordinal);
        foreach (var tokens in query.Windows)
        {
            var terms = new Dictionary<uint, (double Weight, uint Parent)>();
            foreach (var token in tokens.OrderBy(token => token.IsPart))
            {
                ref var rarity = ref CollectionsMarshal.GetValueRefOrAddDefault(rarities, token.Word, out var isKnown);
                rarity = isKnown ? rarity : GetRarity(token.Word, count, documentFrequencies.GetValueOrDefault(token.Term));
                terms.TryAdd(token.Term, (rarity * RecallQuery.GetWeightFactor(token), token.Parent));
            }

            var weight = terms.Values.Where(term => term.Parent == 0).Sum(term => term.Weight);
            _windows.Add(
                new Window(
                    [.. terms.Select(term => (term.Key, term.Value.Weight, term.Value.Parent))],
                    [.. GetPairs(tokens).Select(pair => (pair, Math.Min(terms[pair.First].Weight, terms[pair.Second].Weight)))],
                    weight,
                    Math.Pow(Math.Max(MinQueryWeight, terms.Values.Sum(term => term.Weight)) / TypicalQueryWeight, QueryLengthExponent)
                )
            );
        }
    }

    /// <summary>Returns the best match between any window of the query and any passage of a text.</summary>
    /// <param name="text">The text.</param>
    /// <param name="tagTerms">The terms of the text's tag.</param>
    /// <param name="competitors">The number of searched texts of the same kind.</param>
    public PassageMatch Match(string text, uint[] tagTerms, long competitors)
    {
        var passages = Passages.Split(text);
        var threshold = BaseThreshold + (ThresholdPerLogItem * Math.Log(Math.Max(1, (competitors + passages.Count - 1) * _windows.Count)));
        var best = new PassageMatch(passages[0], 0, 0, threshold);
        foreach (var passage in passages)
        {
            var tokens = _tokenizer.Tokenize(passage);
            var (terms, pairs) = (tokens.Select(token => token.Term).ToHashSet(), GetPairs(tokens));
            var lengthNorm = 1 - LengthNormalization + (LengthNormalization * Math.Max(MinTextLength, tokens.Count) / TypicalTextLength);
            foreach (var window in _windows)
            {
                var (words, covered) = MatchWords(window, terms, tagTerms);
                var phrases = words == 0 ? 0 : window.Pairs.Sum(pair => pairs.Contains(pair.Terms) ? pair.Weight : 0);
                var score = (words + phrases) / lengthNorm / window.Norm;
                if (score > best.Score)
                {
                    var coverage = _windows.Count == 1 ? covered / window.Weight : 0;
                    var significance = (covered + phrases) / lengthNorm / window.Norm / threshold;
                    best = new PassageMatch(passage, score, Math.Max(significance, Math.Min(1, coverage / MinCoverage)), threshold);
                }
            }
        }

        return best;
    }

    private static (double Score, double Covered) MatchWords(Window window, HashSet<uint> terms, uint[] tagTerms)
    {
        var (score, covered) = (0.0, 0.0);
        foreach (var (term, weight, parent) in window.Terms)
        {
            // The parts of a name add nothing if the whole name matches.
            if (Contains(term) && (parent == 0 || !Contains(parent)))
            {
                score += terms.Contains(term) ? weight : TagWeight * weight;
                covered += weight;
            }
        }

        return (score, covered);

        bool Contains(uint term) => terms.Contains(term) || tagTerms.AsSpan().Contains(term);
    }

    private static HashSet<(uint First, uint Second)> GetPairs(IEnumerable<SearchToken> tokens)
    {
        var words = tokens.Where(token => !token.IsPart).Select(token => token.Term).ToList();
        return [.. words.Zip(words.Skip(1)).Where(pair => pair.First != pair.Second)];
    }

    /// <summary>
    /// Returns a word's rarity: the negative logarithm of the fraction of texts that contain it. A small set of lessons is not enough to show that "file"
    /// is common and "zstd" is rare. The fraction is therefore averaged with an estimate based on the word's rank in the token counter's vocabulary.
    /// </summary>
    private static double GetRarity(string word, long count, long frequency)
    {
        var rank = word.All(char.IsAsciiDigit)
            ? 100 * Math.Pow(8, Math.Min(word.Length, 4))
            : TokenCounter.GetRank(" " + word) ?? (char.IsAscii(word[0]) ? null : TokenCounter.GetRank(word)) ?? UnknownWordRank;
        var general = Math.Min(MaxWordShare, ZipfConstant / rank);
        var local = (frequency + (PriorTexts * general)) / (count + PriorTexts);
        return -Math.Log(general * local) / 2;
    }

    private sealed record Window((uint Term, double Weight, uint Parent)[] Terms, ((uint, uint) Terms, double Weight)[] Pairs, double Weight, double Norm);
}
