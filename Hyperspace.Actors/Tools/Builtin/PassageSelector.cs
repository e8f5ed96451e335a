using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Tools.Builtin;

/// <summary>Selects the paragraphs of a document that best match a set of query words.</summary>
internal static partial class PassageSelector
{
    private const int MinParagraphLength = 80;
    private const int MaxPassageLength = 700;

    /// <summary>Returns the best-matching paragraphs in document order, or an empty list if the document contains none of the query words.</summary>
    /// <param name="text">The document's text, with one paragraph per line.</param>
    /// <param name="words">The query words.</param>
    /// <param name="maxCount">The maximum number of paragraphs to return.</param>
    public static IReadOnlyList<string> SelectBest(string text, IReadOnlyList<string> words, int maxCount)
    {
        var paragraphs = text.Split('\n').Where(line => line.Length >= MinParagraphLength).ToList();
        var scores = Score(paragraphs, words);
        var matching = Enumerable.Range(0, paragraphs.Count).Where(index => scores[index] > 0);
        var best = matching.OrderByDescending(index => scores[index]).ThenBy(index => index).Take(maxCount);
        return [.. best.Order().Select(index => Truncate(paragraphs[index]))];
    }

    private static double[] Score(List<string> paragraphs, IReadOnlyList<string> words)
    {
        var scores = new double[paragraphs.Count];
        foreach (var word in words.SelectMany(SplitUnspaced).Distinct(StringComparer.OrdinalIgnoreCase))
        {
            var hits = Enumerable.Range(0, paragraphs.Count).Where(index => ContainsWord(paragraphs[index], word)).ToList();

            // Weight words by rarity, because a common word does not distinguish paragraphs.
            var rarity = Math.Log(1 + ((double)paragraphs.Count / (1 + hits.Count)));
            foreach (var index in hits)
            {
                scores[index] += rarity;
            }
        }

        return scores;
    }

    // In a script without spaces, a "word" is a whole clause that no page repeats, so its pairs of letters are matched instead.
    private static IEnumerable<string> SplitUnspaced(string word)
    {
        int[] starts = UnspacedScript().IsMatch(word) ? [.. StringInfo.ParseCombiningCharacters(word), word.Length] : [];
        return starts.Length > 2 ? starts.Zip(starts.Skip(2), (start, end) => word[start..end]) : [word];
    }

    [GeneratedRegex(@"[\p{IsThai}\p{IsLao}\p{IsKhmer}\p{IsMyanmar}\p{IsCJKUnifiedIdeographs}\p{IsHiragana}\p{IsKatakana}]")]
    private static partial Regex UnspacedScript();

    private static bool IsInsideWord(string paragraph, int at) =>
        at > 0 && Rune.TryCreate(paragraph[at - 1], out var previous) && (Rune.IsLetterOrDigit(previous) || DocumentText.IsMark(previous));

    private static bool ContainsWord(string paragraph, string word)
    {
        var at = paragraph.IndexOf(word, StringComparison.OrdinalIgnoreCase);
        while (at >= 0)
        {
            if (!IsInsideWord(paragraph, at) || UnspacedScript().IsMatch(word))
            {
                return true;
            }

            at = paragraph.IndexOf(word, at + word.Length, StringComparison.OrdinalIgnoreCase);
        }

        return false;
    }

    private static string Truncate(string paragraph)
    {
        if (paragraph.Length <= MaxPassageLength)
        {
            return paragraph;
        }

        var end = paragraph.LastIndexOf(". ", MaxPassageLength, StringComparison.Ordinal);
        return end > MinParagraphLength ? paragraph[..(end + 1)] : Actors.Runtime.Common.Truncation.ToLength(paragraph, MaxPassageLength);
    }
}
