namespace Hyperspace.Actors.Tools.Runners;

/// <summary>Selects the paragraphs of a document that best match a set of query words.</summary>
internal static class BestPassages
{
    private const int ShortestParagraph = 80;
    private const int LongestPassage = 700;

    /// <summary>Returns the best-matching paragraphs in document order, or an empty list if no word occurs.</summary>
    /// <param name="text">The document's text, with one paragraph per line.</param>
    /// <param name="words">The query words.</param>
    /// <param name="most">The maximum number of paragraphs to return.</param>
    public static IReadOnlyList<string> Of(string text, IReadOnlyList<string> words, int most)
    {
        var paragraphs = text.Split('\n').Where(line => line.Length >= ShortestParagraph).ToList();
        var met = paragraphs.ConvertAll(paragraph => words.Select(word => Speaks(paragraph, word)).ToList());

        // Weight words by rarity, because a common word does not distinguish paragraphs.
        var rarity = words.Select((_, i) => Math.Log(1 + ((double)paragraphs.Count / (1 + met.Count(hits => hits[i]))))).ToList();
        return
        [
            .. met.Select((hits, place) => (Place: place, Score: hits.Zip(rarity, (hit, worth) => hit ? worth : 0).Sum()))
                .Where(paragraph => paragraph.Score > 0)
                .OrderByDescending(paragraph => paragraph.Score)
                .ThenBy(paragraph => paragraph.Place)
                .Take(most)
                .OrderBy(paragraph => paragraph.Place)
                .Select(paragraph => Cut(paragraphs[paragraph.Place])),
        ];
    }

    private static bool Speaks(string paragraph, string word)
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

    private static string Cut(string paragraph)
    {
        if (paragraph.Length <= LongestPassage)
        {
            return paragraph;
        }

        var end = paragraph.LastIndexOf(". ", LongestPassage, StringComparison.Ordinal);
        return end > ShortestParagraph ? paragraph[..(end + 1)] : Actors.Common.Truncation.ToLength(paragraph, LongestPassage);
    }
}
