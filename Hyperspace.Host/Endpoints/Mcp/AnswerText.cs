namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// Keeps answers below the size at which clients refuse them: Claude Code takes 25,000 tokens. Their number is estimated from above, in one pass:
/// a tool may answer anything, and tokenizers take very long for some texts.
/// </summary>
internal static class AnswerText
{
    /// <summary>Most tokens of an answer.</summary>
    public const int MaxTokens = 20_000;

    private const int UnitsPerToken = 4;

    /// <summary>True when clients may refuse a text.</summary>
    public static bool IsTooLong(string text) => LengthOfPart(text, 0) < text.Length;

    /// <summary>The texts that a long one is answered in, each short enough.</summary>
    public static IReadOnlyList<string> Parts(string text)
    {
        var parts = new List<string>();
        for (var from = 0; from < text.Length || parts.Count == 0; )
        {
            var length = LengthOfPart(text, from);
            parts.Add(text.Substring(from, length));
            from += length;
        }

        return parts;
    }

    private static int LengthOfPart(string text, int from)
    {
        var units = 0;
        var to = from;
        while (to < text.Length && units < MaxTokens * UnitsPerToken)
        {
            units += UnitsOf(text[to]);
            to++;
        }

        // Not between the two halves of a character.
        return to - from - (to < text.Length && char.IsLowSurrogate(text[to]) ? 1 : 0);
    }

    // Base64 has two characters a token, words have more; what is no letter of English may be a token of its own.
    private static int UnitsOf(char c) =>
        char.IsAsciiLetterOrDigit(c) ? UnitsPerToken / 2
        : c == ' ' ? UnitsPerToken / 4
        : UnitsPerToken;
}
