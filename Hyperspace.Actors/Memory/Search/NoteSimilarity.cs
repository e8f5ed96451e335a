using System.Numerics.Tensors;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Models.Embedding;
using Hyperspace.Contracts.Memory;

namespace Hyperspace.Actors.Memory.Search;

/// <summary>How near notes are to a question by the vectors of a model, and what order that gives beside their words. Pure.</summary>
internal static partial class NoteSimilarity
{
    // Most vectors of a note.
    private const int MaxParts = 8;

    // What the nearest note has beside the best one by words, and what each note of the nearest session has. Weights of half to twice as much give nearly
    // the same (measured with LoCoMo, docs/benchmarks.md).
    private const double NoteShare = 0.6;
    private const double SessionShare = 0.4;

    // From this share of all notes on a name is a common word.
    private const double Frequent = 0.08;

    /// <summary>What a model reads of a note: its sentences, in a long one several together. A note is as near as its nearest part.</summary>
    public static IReadOnlyList<string> PartsOf(string text)
    {
        var sentences = SentenceEnd().Split(text).Where(sentence => sentence.Any(char.IsLetterOrDigit)).ToList();
        var together = Math.Max(1, (sentences.Count + MaxParts - 1) / MaxParts);
        return [.. sentences.Chunk(together).Select(some => ModelEmbedder.Cut(string.Join(' ', some)))];
    }

    /// <summary>
    /// A question as a model reads it: without names that many notes have. A model takes a name for what the question is about, and finds everything that
    /// has it.
    /// </summary>
    /// <param name="question">The question.</param>
    /// <param name="words">Cuts it into words.</param>
    /// <param name="terms">Its words.</param>
    /// <param name="items">How many notes have them.</param>
    public static string WithoutNames(string question, NoteWords words, IReadOnlyList<uint> terms, DocumentCounts items)
    {
        var frequent = terms.Where((_, i) => items.WithTerm[i] > Frequent * items.Count).ToHashSet();
        var rest = Capitalised().Replace(question, word => words.OfQuestion(word.Value) is [var term] && frequent.Contains(term) ? "" : word.Value);
        return words.OfQuestion(rest).Count == 0 ? question : rest;
    }

    /// <summary>How near a note is: the cosine of its nearest part; null when it has none.</summary>
    public static double? Of(float[] question, IEnumerable<float[]> parts) =>
        parts.Where(part => part.Length == question.Length).Select(part => (double?)TensorPrimitives.Dot<float>(question, part)).Max();

    /// <summary>
    /// Orders notes by their words and by how near they are. The best score stays what it is by words. A note without a word of the question (score 0) is
    /// left out unless it is one of the nearest.
    /// </summary>
    /// <param name="notes">The notes, with their scores by words.</param>
    /// <param name="near">How near each is; null where that is not known: then it is taken for one like the others.</param>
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
