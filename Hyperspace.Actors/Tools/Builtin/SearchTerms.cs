using System.Globalization;

namespace Hyperspace.Actors.Tools.Builtin;

/// <summary>Turns a question into search terms within a length limit. Longer words are kept first, because they select better than "the" or "of".</summary>
internal static class SearchTerms
{
    /// <summary>Returns the question itself if it fits, and otherwise as many of its words as fit.</summary>
    public static string AllWords(string question, int maxLength) => question.Length <= maxLength ? question : Join(question, " ", maxLength);

    /// <summary>Returns a search for any of the question's words.</summary>
    public static string AnyWord(string question, int maxLength) => Join(question, " OR ", maxLength);

    private static string Join(string question, string separator, int maxLength)
    {
        var words = DocumentText.Tokenize(question, question.Length).Select(word => word is "AND" or "OR" or "NOT" ? word.ToLowerInvariant() : word).ToList();
        var kept = new SortedList<int, string>();
        var left = maxLength;
        foreach (var (index, word) in words.Index().OrderByDescending(word => word.Item.Length))
        {
            // A language without spaces can make the whole question one word.
            var part = kept.Count == 0 ? Truncate(word, maxLength) : word;
            if (part.Length <= left)
            {
                kept.Add(index, part);
                left -= part.Length + separator.Length;
            }
        }

        return string.Join(separator, kept.Values);
    }

    // The cut falls between text elements, so that no letter loses its marks.
    private static string Truncate(string word, int maxLength) =>
        word.Length <= maxLength ? word : word[..StringInfo.ParseCombiningCharacters(word).Last(start => start <= maxLength)];
}
