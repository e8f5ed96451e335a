using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Learning.Lessons.Triggers;

/// <summary>Searches for a trigger's text, in which <c>*</c> stands for any characters. The search ignores case and never backtracks.</summary>
/// <remarks>A pattern that ends in a digit does not match a longer number: <c>-j1</c> is not in <c>-j16</c>, but <c>-j1*</c> is.</remarks>
internal static partial class TextPattern
{
    /// <summary>Returns whether arguments contain a pattern. <c>a=b</c>, <c>a b</c> and <c>"a": "b"</c> are equal, and an option must start a word.</summary>
    public static bool IsInArguments(string pattern, string arguments)
    {
        var wanted = NormalizeArguments(pattern.StartsWith('-') ? $" {pattern}" : pattern);
        return Count(wanted, NormalizeArguments($" {arguments} ")) > 0;
    }

    /// <summary>Counts the occurrences of a pattern in source text. The amount of white space and the kind of quotation marks are ignored.</summary>
    public static int CountInSource(string pattern, string source) => Count(NormalizeSource(pattern), NormalizeSource(source));

    // An empty argument must outlast its quotation marks, as in "sed -i ''".
    private static string NormalizeArguments(string text) => Separators().Replace(EmptyArgument().Replace(text, "\0"), " ");

    private static string NormalizeSource(string text) => Spacing().Replace(text, " ").Replace('\'', '"');

    private static int Count(string pattern, ReadOnlySpan<char> text)
    {
        var parts = pattern.Split('*', StringSplitOptions.RemoveEmptyEntries);
        if (parts.All(string.IsNullOrWhiteSpace))
        {
            return 0;
        }

        var endsInDigit = char.IsAsciiDigit(pattern[^1]);
        var found = 0;
        while (text.IndexOf(parts[found % parts.Length], StringComparison.OrdinalIgnoreCase) is >= 0 and var index)
        {
            var rest = text[(index + parts[found % parts.Length].Length)..];
            var isLastPart = (found + 1) % parts.Length == 0;
            if (endsInDigit && isLastPart && rest is [>= '0' and <= '9', ..])
            {
                text = text[(index + 1)..];
                continue;
            }

            text = rest;
            found++;
        }

        return found / parts.Length;
    }

    [GeneratedRegex("""[\s=:"']+""")]
    private static partial Regex Separators();

    [GeneratedRegex("""(?<=\s-\w\s)(?:''|"")""")]
    private static partial Regex EmptyArgument();

    [GeneratedRegex(@"\s+")]
    private static partial Regex Spacing();
}
