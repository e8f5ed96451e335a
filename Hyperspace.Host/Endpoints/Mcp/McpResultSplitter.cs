namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// Splits tool results into parts that fit the size limits of MCP clients (25,000 tokens in Claude Code). The token count is estimated conservatively in a
/// single pass over the text. A real tokenizer is not used, because tokenizers are very slow on some input, and a tool can return anything.
/// </summary>
internal static class McpResultSplitter
{
    /// <summary>The maximum number of tokens in one result.</summary>
    public const int MaxTokens = 20_000;

    private const int UnitsPerToken = 4;

    /// <summary>Returns whether a string may exceed the size limit of clients.</summary>
    public static bool IsTooLong(string text) => GetPartLength(text, 0, 0) < text.Length;

    /// <summary>Returns a string's size as a fraction of the maximum part size. A value above 1 means that the string needs several parts.</summary>
    public static double GetShare(string text) => text.Sum(c => (double)GetUnits(c)) / (MaxTokens * UnitsPerToken);

    /// <summary>Splits a string into parts that each fit the size limit.</summary>
    /// <param name="text">The string to split.</param>
    /// <param name="usedShare">The fraction of the first part that other content already occupies. Must be below 1.</param>
    public static IReadOnlyList<string> Split(string text, double usedShare = 0)
    {
        var parts = new List<string>();
        for (var from = 0; from < text.Length || parts.Count == 0; )
        {
            var length = GetPartLength(text, from, parts.Count == 0 ? usedShare : 0);
            parts.Add(text.Substring(from, length));
            from += length;
        }

        return parts;
    }

    private static int GetPartLength(string text, int from, double usedShare)
    {
        var units = (int)(usedShare * MaxTokens * UnitsPerToken);
        var to = from;
        while (to < text.Length && units < MaxTokens * UnitsPerToken)
        {
            units += GetUnits(text[to]);
            to++;
        }

        // Do not split a surrogate pair.
        return to - from - (to < text.Length && char.IsLowSurrogate(text[to]) ? 1 : 0);
    }

    // Base64 takes about two characters per token and words take more. Any character other than an ASCII letter, digit or space may be a token by itself.
    private static int GetUnits(char c)
    {
        if (char.IsAsciiLetterOrDigit(c))
        {
            return UnitsPerToken / 2;
        }

        if (c == ' ')
        {
            return UnitsPerToken / 4;
        }

        // Codex counts bytes, and cuts a result at 48,000. Such a character has three.
        return c >= '\u0800' && !char.IsSurrogate(c) ? 3 * UnitsPerToken / 2 : UnitsPerToken;
    }
}
