using System.Text;
using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Learning.Privacy;

/// <summary>Finds the passages that a text repeats from its sources. Only letters are compared, so case, spacing and punctuation hide nothing.</summary>
/// <param name="minLetters">The length of the shortest passage that counts as an echo.</param>
internal sealed partial class EchoFilter(int minLetters = EchoFilter.PassageLetters)
{
    /// <summary>About four words. Unrelated texts often share shorter passages.</summary>
    public const int PassageLetters = 20;

    /// <summary>About seven words. Many texts about one subject share shorter passages by chance.</summary>
    public const int LongPassageLetters = 32;

    /// <summary>The replacement of a removed passage.</summary>
    public const string Placeholder = "<text>";

    private const char FirstIdeograph = '\u2E80';
    private const int LettersPerIdeograph = 3;

    private readonly List<ReadOnlyMemory<char>> _sources = [];
    private readonly HashSet<string> _phrases = [];

    /// <summary>Returns the letters of a text in lowercase. An ideograph is repeated, because it means as much as several letters.</summary>
    public static string GetLetters(string text)
    {
        var letters = new StringBuilder(text.Length);
        foreach (var letter in text.Where(char.IsLetter))
        {
            letters.Append(char.ToLowerInvariant(letter), letter >= FirstIdeograph ? LettersPerIdeograph : 1);
        }

        return letters.ToString();
    }

    /// <summary>Decodes the escapes of JSON, URLs and HTML, with which a tool may repeat its input.</summary>
    public static string Decode(string text) =>
        System.Net.WebUtility.HtmlDecode(Uri.UnescapeDataString(JsonEscape().Replace(text, escape => Regex.Unescape(escape.Value))));

    /// <summary>Adds a source.</summary>
    public void Add(string? source) => _sources.Add(GetLetters(Decode(source ?? "")).AsMemory());

    /// <summary>Adds a source that <see cref="GetLetters"/> has returned.</summary>
    public void AddLetters(ReadOnlyMemory<char> letters) => _sources.Add(letters);

    /// <summary>Adds a source whose repetition as a whole is an echo, however short it is.</summary>
    public void AddPhrase(string phrase)
    {
        Add(phrase);
        if (_sources[^1].Length > 0 && _sources[^1].Length < minLetters)
        {
            _phrases.Add(_sources[^1].ToString());
        }
    }

    /// <summary>Returns whether a source contains all of a text.</summary>
    public bool Contains(string text) => HasPassage(GetLetters(text));

    /// <summary>Returns whether a text contains an echo.</summary>
    public bool IsEchoedIn(string text) => FindEchoes(GetLetters(text)).Contains(true);

    /// <summary>Replaces each echo in a text with <see cref="Placeholder"/>.</summary>
    public string Mask(string text)
    {
        var isEcho = FindEchoes(GetLetters(text));
        var position = 0;
        var masked = Word()
            .Replace(text, word =>
            {
                var letters = isEcho.AsSpan(position, GetLetters(word.Value).Length);
                position += letters.Length;
                return 2 * letters.Count(true) > letters.Length ? Placeholder : word.Value;
            });
        return Placeholders().Replace(masked, Placeholder);
    }

    private bool HasPassage(string letters) => _sources.Exists(source => source.Span.Contains(letters, StringComparison.Ordinal));

    private bool[] FindEchoes(string letters)
    {
        var isEcho = new bool[letters.Length];
        for (var start = 0; start < letters.Length; start++)
        {
            if (start + minLetters <= letters.Length && HasPassage(letters.Substring(start, minLetters)))
            {
                Array.Fill(isEcho, true, start, minLetters);
            }

            foreach (var phrase in _phrases.Where(phrase => letters.AsSpan(start).StartsWith(phrase, StringComparison.Ordinal)))
            {
                Array.Fill(isEcho, true, start, phrase.Length);
            }
        }

        return isEcho;
    }

    [GeneratedRegex(@"[\p{L}-[\u2E80-\uFFFF]]+|\p{L}")]
    private static partial Regex Word();

    [GeneratedRegex(@"<text>(?:\P{L}*?<text>)+")]
    private static partial Regex Placeholders();

    [GeneratedRegex("""\\(?:u[\da-fA-F]{4}|[nrt"])""")]
    private static partial Regex JsonEscape();
}
