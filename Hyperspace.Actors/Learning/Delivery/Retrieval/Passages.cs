using System.Buffers;
using Hyperspace.Actors.Runtime.Search;

namespace Hyperspace.Actors.Learning.Delivery.Retrieval;

/// <summary>Divides a long text into overlapping passages.</summary>
internal static class Passages
{
    private const int MaxLength = RecallLimits.MaxPassageLength;

    private static readonly SearchValues<char> SentenceEnds = SearchValues.Create("\n。！？");

    /// <summary>Returns the passage of each text whose words match a query best.</summary>
    public static List<(string Passage, TextMatch Match)> FindBest(SearchQuery query, IEnumerable<string> texts)
    {
        var passages = texts.Index().SelectMany(text => Split(text.Item), (text, passage) => (text.Index, Text: passage)).ToList();
        var matches = query.Match(passages.Select(passage => SearchTokenizer.GetQueryTerms(passage.Text, int.MaxValue)));
        var scored = passages.Zip(matches, (passage, match) => (passage.Index, passage.Text, Match: match));
        var byText = scored.GroupBy(passage => passage.Index, passage => (passage.Text, passage.Match));
        return [.. byText.Select(text => text.MaxBy(passage => passage.Match.Score))];
    }

    /// <summary>Splits a text into one or more passages. Passages end at sentence boundaries where possible, and an ellipsis marks omitted text.</summary>
    public static List<string> Split(string text)
    {
        var passages = new List<string>();
        for (var start = 0; ; start = FindBreak(text, start, MaxLength / 2))
        {
            var end = text.Length - start <= MaxLength ? text.Length : FindBreak(text, start, MaxLength);
            var prefix = start > 0 ? "… " : "";
            var suffix = end < text.Length ? " …" : "";
            passages.Add($"{prefix}{text.AsSpan(start..end).Trim()}{suffix}");
            if (end == text.Length)
            {
                return passages;
            }
        }
    }

    // Searches only the second half of the range, so that every step makes progress.
    private static int FindBreak(string text, int start, int length)
    {
        var from = start + (length / 2);
        var range = text.AsSpan(from, length / 2);
        var at = Math.Max(range.LastIndexOfAny(SentenceEnds), range.LastIndexOf(". "));
        if (at < 0)
        {
            at = range.LastIndexOf(' ');
        }

        if (at >= 0)
        {
            return from + at + 1;
        }

        var end = start + length;
        return char.IsHighSurrogate(range[^1]) ? end - 1 : end;
    }
}
