namespace Hyperspace.Actors.Tools.Runners;

/// <summary>Finds the paragraphs of a text that speak of some words; pure.</summary>
internal static class BestPassages
{
    private const int ShortestParagraph = 80;
    private const int LongestPassage = 700;

    /// <summary>The best paragraphs in their order on the page; none when no word occurs.</summary>
    /// <param name="text">Paragraphs by line.</param>
    /// <param name="words">What they are to speak of.</param>
    /// <param name="most">Most paragraphs.</param>
    public static IReadOnlyList<string> Of(string text, IReadOnlyList<string> words, int most)
    {
        var paragraphs = text.Split('\n').Where(line => line.Length >= ShortestParagraph).ToList();
        var met = paragraphs.ConvertAll(paragraph => words.Select(word => Speaks(paragraph, word)).ToList());

        // A word that is everywhere tells nothing of a paragraph.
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
        return end > ShortestParagraph ? paragraph[..(end + 1)] : Actors.Common.CutText.ToLength(paragraph, LongestPassage);
    }
}
