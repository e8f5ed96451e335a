using System.Numerics.Tensors;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Models.Embedding;
using Hyperspace.Contracts.Memory;

namespace Hyperspace.Actors.Memory.Search;

/// <summary>Computes the embedding similarity between notes and a query, and combines it with keyword scores.</summary>
internal static partial class NoteSimilarity
{
    // The maximum number of vectors per note.
    private const int MaxParts = 8;

    // The bonus for the most similar note and for each note in the most similar session, relative to the best keyword score. Halving or doubling these weights
    // gives nearly the same results (measured with LoCoMo, docs/benchmarks.md).
    private const double NoteShare = 0.6;
    private const double SessionShare = 0.4;

    // A name that occurs in more than this fraction of all notes is treated as a common word.
    private const double Frequent = 0.08;

    /// <summary>
    /// Splits a note into the chunks that are embedded: single sentences, or groups of sentences in a long note. A note's similarity is that of its most
    /// similar chunk.
    /// </summary>
    public static IReadOnlyList<string> PartsOf(string text)
    {
        var sentences = SentenceEnd().Split(text).Where(sentence => sentence.Any(char.IsLetterOrDigit)).ToList();
        var together = Math.Max(1, (sentences.Count + MaxParts - 1) / MaxParts);
        return [.. sentences.Chunk(together).Select(some => ModelEmbedder.Cut(string.Join(' ', some)))];
    }

    /// <summary>
    /// Removes names that occur in many notes from a query before it is embedded. A model would otherwise treat such a name as the topic and match every note
    /// that contains it.
    /// </summary>
    /// <param name="question">The query text.</param>
    /// <param name="words">Splits the query into terms.</param>
    /// <param name="terms">The query's terms.</param>
    /// <param name="items">The number of notes that contain each term.</param>
    public static string WithoutNames(string question, NoteWords words, IReadOnlyList<uint> terms, DocumentCounts items)
    {
        var frequent = terms.Where((_, i) => items.WithTerm[i] > Frequent * items.Count).ToHashSet();
        var rest = Capitalised().Replace(question, word => words.OfQuestion(word.Value) is [var term] && frequent.Contains(term) ? "" : word.Value);
        return words.OfQuestion(rest).Count == 0 ? question : rest;
    }

    /// <summary>Returns the highest cosine similarity between a query and a note's chunks, or null if the note has no comparable vectors.</summary>
    public static double? Of(float[] question, IEnumerable<float[]> parts) =>
        parts.Where(part => part.Length == question.Length).Select(part => (double?)TensorPrimitives.Dot<float>(question, part)).Max();

    /// <summary>
    /// Reranks notes by keyword score and semantic similarity. The top score remains the best keyword score. A note with no query word (score 0) is dropped
    /// unless it is among the most similar.
    /// </summary>
    /// <param name="notes">The notes with their keyword scores.</param>
    /// <param name="near">The similarity of each note, or null if it is unknown. The mean is used for unknown values.</param>
    public static IReadOnlyList<MemoryNote> Order(IReadOnlyList<MemoryNote> notes, IReadOnlyList<double?> near)
    {
        var (mean, nearest) = (Math.Max(0, near.Average() ?? 0), Math.Max(0, near.Max() ?? 0));
        var found = notes
            .Zip(near, (note, one) => (Note: note, Near: Math.Max(0, one ?? mean) / Math.Max(nearest, double.Epsilon)))
            .Where(one => one.Note.Score > 0 || (nearest > 0 && one.Near >= (mean + nearest) / (2 * nearest)))
            .ToList();
        if (found.Count == 0)
        {
            return [];
        }

        var sessions = found
            .GroupBy(one => (one.Note.Author, one.Note.SessionId))
            .ToDictionary(session => session.Key, session => session.Max(one => one.Near));
        var best = found.Max(one => one.Note.Score);
        var scored = found
            .Select(one => (one.Note, Score: (one.Note.Score / Math.Max(best, double.Epsilon)) + (WeightOf(one.Note) * NearnessOf(one.Note, one.Near))))
            .OrderByDescending(one => one.Score)
            .ToList();
        return [.. scored.Select(one => one.Note with { Score = Math.Round(best * one.Score / Math.Max(scored[0].Score, double.Epsilon), 4) })];

        double NearnessOf(MemoryNote note, double own) => (NoteShare * own) + (SessionShare * sessions[(note.Author, note.SessionId)]);

        static double WeightOf(MemoryNote note) => NoteWords.IsQuestion(note.Content) ? RecallAnswer.QuestionWeight : 1;
    }

    [GeneratedRegex(@"(?<=[.!?…])\s+|(?<=[。！？])|\n+")]
    private static partial Regex SentenceEnd();

    [GeneratedRegex(@"\b\p{Lu}\w*(['’]s\b)?")]
    private static partial Regex Capitalised();
}
