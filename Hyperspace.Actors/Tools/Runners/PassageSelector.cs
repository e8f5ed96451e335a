namespace Hyperspace.Actors.Tools.Runners;

/// <summary>Selects the paragraphs of a document that best match a set of query words.</summary>
internal static class PassageSelector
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
        var matches = paragraphs.ConvertAll(paragraph => words.Select(word => ContainsWord(paragraph, word)).ToList());

        // Weight words by rarity, because a common word does not distinguish paragraphs.
        var rarity = words.Select((_, i) => Math.Log(1 + ((double)paragraphs.Count / (1 + matches.Count(hits => hits[i]))))).ToList();
        return
        [
            .. matches
                .Select((hits, position) => (Place: position, Score: hits.Zip(rarity, (hit, weight) => hit ? weight : 0).Sum()))
                .Where(paragraph => paragraph.Score > 0)
                .OrderByDescending(paragraph => paragraph.Score)
                .ThenBy(paragraph => paragraph.Place)
                .Take(maxCount)
                .OrderBy(paragraph => paragraph.Place)
                .Select(paragraph => Truncate(paragraphs[paragraph.Place])),
        ];
    }

    private static bool ContainsWord(string paragraph, string word)
    {
        for (var at = 0; (at = paragraph.IndexOf(word, at, StringComparison.OrdinalIgnoreCase)) >= 0; at += word.Length)
        {
            if (at == 0 || !char.IsLetterOrDigit(paragraph[at - 1]))
            {
                return true;
            }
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
        return end > MinParagraphLength ? paragraph[..(end + 1)] : Actors.Common.Truncation.ToLength(paragraph, MaxPassageLength);
    }
}
