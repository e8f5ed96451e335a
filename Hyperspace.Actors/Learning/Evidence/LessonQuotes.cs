using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Learning.Evidence;

/// <summary>Finds error messages in a lesson, word for word. Case, punctuation, paths and numbers are ignored.</summary>
internal sealed partial class LessonQuotes
{
    private const int MinQuotedWords = 3;
    private const int MinUnquotedWords = 4;

    // Every delivery compares a lesson with all stored signatures.
    private static readonly ConditionalWeakTable<string, Message> Messages = [];

    // Every new session compares the same lessons with its project's recurring errors.
    private static readonly ConditionalWeakTable<string, LessonQuotes> Lessons = [];

    private readonly string _words;
    private readonly List<string> _quotes;

    private LessonQuotes(string text)
    {
        _words = ToWords(text);
        _quotes = [.. Quote().Matches(text).Select(quote => ToWords(quote.Value)).Where(words => CountWords(words) >= MinQuotedWords)];
    }

    /// <summary>Reads a lesson's text. The result is cached for the lifetime of the string.</summary>
    public static LessonQuotes From(string text) => Lessons.GetValue(text, static key => new LessonQuotes(key));

    /// <summary>Returns whether the lesson holds a whole line, or the message after the line's prefixes, with or without quotation marks.</summary>
    public bool Holds(string line) => Messages.GetValue(line, Parse).Endings.Exists(ending => _words.Contains(ending, StringComparison.Ordinal));

    /// <summary>Returns whether the lesson holds a line, or has a part of it in quotation marks.</summary>
    public bool Quotes(string line)
    {
        var words = Messages.GetValue(line, Parse).Words;
        return Holds(line) || _quotes.Exists(quote => words.Contains(quote, StringComparison.Ordinal));
    }

    private static Message Parse(string line)
    {
        var words = ToWords(line);
        var endings = CountWords(words) >= MinQuotedWords ? new List<string> { words } : [];

        // The operating system's messages end the errors of unrelated programs.
        if (!SystemMessage().IsMatch(words))
        {
            var parts = line.Split(": ");
            for (var skipped = 1; skipped < parts.Length; skipped++)
            {
                var ending = ToWords(string.Join(": ", parts[skipped..]));
                if (CountWords(ending) >= MinUnquotedWords)
                {
                    endings.Add(ending);
                }
            }
        }

        return new(words, endings);
    }

    // The spaces at both ends make a substring a sequence of whole words.
    private static string ToWords(string text)
    {
        var words = Word().Matches(Placeholder().Replace(ErrorSignature.Normalize(text), " "));
        return $" {string.Join(' ', words.Select(word => word.Value))} ".ToLowerInvariant();
    }

    private static int CountWords(string words) => words.AsSpan().Count(' ') - 1;

    [GeneratedRegex(@"""[^""]+""|“[^”]+”|`[^`]+`|(?<!\w)'[^']+'(?!\w)")]
    private static partial Regex Quote();

    [GeneratedRegex(@"\b(?:PATH|N)\b|\[redacted:[\w-]+\]|<\w+>")]
    private static partial Regex Placeholder();

    [GeneratedRegex(" (?:no such file or directory|connection reset by peer) $")]
    private static partial Regex SystemMessage();

    [GeneratedRegex(@"[\p{L}\p{N}]+")]
    private static partial Regex Word();

    private sealed record Message(string Words, List<string> Endings);
}
