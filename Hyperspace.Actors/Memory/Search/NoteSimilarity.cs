using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.Memory;

namespace Hyperspace.Actors.Memory.Search;

/// <summary>Computes the embedding similarity between notes and a query, and combines it with keyword scores.</summary>
internal static partial class NoteSimilarity
{
    /// <summary>The number of keyword matches that are reranked per query.</summary>
    public const int CandidateCount = 50;

    /// <summary>The similarity that a note without any query word needs.</summary>
    public const double MinCosine = 0.35;

    // The maximum number of vectors per note.
    private const int MaxChunks = 8;

    // The bonus for the most similar note and for each note in the most similar session, relative to the best keyword score. Halving or doubling these weights
    // gives nearly the same results (measured with LoCoMo).
    private const double NoteWeight = 0.6;
    private const double SessionWeight = 0.4;

    // A name that occurs in more than this fraction of all notes is treated as a common word.
    private const double CommonNameThreshold = 0.08;

    /// <summary>
    /// Splits a note into chunks, which are embedded separately. A chunk is one sentence, or a group of sentences if the note is long. A note is scored by the
    /// chunk that is most similar to the query.
    /// </summary>
    public static IReadOnlyList<string> SplitIntoChunks(string text)
    {
        var sentences = SentenceEnd().Split(text).Where(sentence => sentence.Any(char.IsLetterOrDigit)).ToList();
        var sentencesPerChunk = Math.Max(1, (sentences.Count + MaxChunks - 1) / MaxChunks);
        return [.. sentences.Chunk(sentencesPerChunk).Select(chunk => Truncation.ToBytes(string.Join(' ', chunk), TextEmbedder.MaxTextLength))];
    }

    /// <summary>
    /// Prepares a query for embedding by removing names that occur in many notes. The model would otherwise treat such a name as the topic and match every note
    /// that contains it.
    /// </summary>
    /// <param name="query">The query text.</param>
    /// <param name="terms">The query's terms.</param>
    /// <param name="items">The number of notes that contain each term.</param>
    public static string RemoveCommonNames(string query, IReadOnlyList<uint> terms, DocumentCounts items)
    {
        var frequent = terms.Where((_, i) => items.DocumentFrequencies[i] > CommonNameThreshold * items.Count).ToHashSet();
        var rest = Capitalized().Replace(query, word => SearchTokenizer.GetQueryTerms(word.Value) is [var term] && frequent.Contains(term) ? "" : word.Value);
        return SearchTokenizer.GetQueryTerms(rest).Count == 0 ? query : rest;
    }

    /// <summary>
    /// Reranks notes by keyword score and semantic similarity. Scores are scaled so that the highest one equals the best keyword score. A note that contains no
    /// query word is kept only if it is among the most semantically similar.
    /// </summary>
    /// <param name="notes">The notes with their keyword scores.</param>
    /// <param name="similarities">The similarity of each note, or null if it is unknown. The mean is used for unknown values.</param>
    public static IReadOnlyList<MemoryNote> Rerank(IReadOnlyList<MemoryNote> notes, IReadOnlyList<double?> similarities)
    {
        var found = SelectRelevant(notes, similarities);
        if (found.Count == 0)
        {
            return [];
        }

        var sessions = found
            .GroupBy(match => (match.Note.Author, match.Note.SessionId))
            .ToDictionary(session => session.Key, session => session.Max(match => match.Nearness));
        var bestKeywordScore = found.Max(match => match.Note.Score);
        var scored = found.Select(match => (match.Note, Score: GetScore(match))).OrderByDescending(result => result.Score).ToList();

        var scale = bestKeywordScore > 0 ? bestKeywordScore : GetNearest(similarities);
        var topScore = Math.Max(scored[0].Score, double.Epsilon);
        return [.. scored.Select(result => result.Note with { Score = Math.Round(scale * result.Score / topScore, digits: 4) })];

        double GetScore(NoteMatch match)
        {
            var note = match.Note;
            var keywordScore = note.Score / Math.Max(bestKeywordScore, double.Epsilon);
            var semanticScore = (NoteWeight * match.Nearness) + (SessionWeight * sessions[(note.Author, note.SessionId)]);
            double weight = SearchTokenizer.IsQuestion(note.Content) ? RecallResult.QuestionWeight : 1;
            return keywordScore + (weight * semanticScore);
        }
    }

    private static double GetNearest(IReadOnlyList<double?> similarities) => Math.Max(0, similarities.Max() ?? 0);

    private static List<NoteMatch> SelectRelevant(IReadOnlyList<MemoryNote> notes, IReadOnlyList<double?> similarities)
    {
        var mean = Math.Max(0, similarities.Average() ?? 0);
        var nearest = GetNearest(similarities);
        var relevant = new List<NoteMatch>();
        foreach (var (note, similarity) in notes.Zip(similarities))
        {
            var nearness = Math.Max(0, similarity ?? mean) / Math.Max(nearest, double.Epsilon);
            var isAmongNearest = nearest > 0 && nearness >= (mean + nearest) / (2 * nearest);
            if (note.Score > 0 || isAmongNearest)
            {
                relevant.Add(new NoteMatch(note, nearness));
            }
        }

        return relevant;
    }

    [GeneratedRegex(@"(?<=[.!?…])\s+|(?<=[。！？])|\n+")]
    private static partial Regex SentenceEnd();

    [GeneratedRegex(@"\b\p{Lu}\w*(['’]s\b)?")]
    private static partial Regex Capitalized();

    /// <summary>A note and its similarity to the query, relative to the most similar note.</summary>
    private readonly record struct NoteMatch(MemoryNote Note, double Nearness);
}
