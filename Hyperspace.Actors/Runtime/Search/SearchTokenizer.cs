using System.Buffers;
using System.Collections.Frozen;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Runtime.Search;

/// <summary>One occurrence of a search term.</summary>
/// <param name="Term">The hash of the word's stem.</param>
/// <param name="Word">The word, in lower case.</param>
/// <param name="Parent">For a part of a word, such as "name" in "getUserName", the term of the whole word. Otherwise 0.</param>
internal readonly record struct SearchToken(uint Term, string Word, uint Parent = 0)
{
    /// <summary>Whether the token is a part or a variant of the preceding whole word.</summary>
    public bool IsPart => Parent != 0;
}

/// <summary>The term statistics of a text, as used by a search index.</summary>
/// <param name="Terms">Each distinct term and its frequency.</param>
/// <param name="Length">The number of words.</param>
/// <param name="IsQuestion">Whether the text ends with a question mark.</param>
internal sealed record WordCounts(IReadOnlyDictionary<uint, int> Terms, int Length, bool IsQuestion);

/// <summary>
/// Splits all texts and queries into search terms. Terms are sent to other peers, so the term for an ordinary word must stay the same across
/// versions. This type is thread-safe.
/// </summary>
internal static partial class SearchTokenizer
{
    /// <summary>The maximum number of terms in one query to an index.</summary>
    public const int MaxTerms = 64;

    private const int MaxWordLength = 32;

    // A text with more capitals and no lowercase letter is written in capitals, so capitals do not mark its names.
    private const int MaxAcronymLetters = 8;
    private const string ChineseStopCharacters = "的了是在我你他她它们這这那和与與吗嗎呢吧不有么麼什";

    // Every start tokenizes all lessons, so plain words are scanned in bulk.
    private static readonly SearchValues<char> PlainCharacters = SearchValues.Create("abcdefghijklmnopqrstuvwxyz0123456789");

    private static readonly FrozenSet<string> Stopwords = FrozenSet.ToFrozenSet(
        (
            "a about above after again against all am an and any are as at be because been before being below between both but by can could d did do does "
            + "doing don down during each few for from further get give had has have having he help her here his how i if in into is it its just ll m me more "
            + "most my need no nor not now of off on once only or other our out over own please re s same she should so some such t tell than that the their "
            + "them then there these they this through to too under until up us ve very want was we were what when where which while who why will with would y "
            + "you your"
        ).Split(' '),
        StringComparer.Ordinal
    );

    // These words follow "Will" in a question, and the "t" belongs to "Don't".
    private static readonly FrozenSet<string> WordsAfterAuxiliary = FrozenSet.ToFrozenSet(
        "a an be do he i it my not our she t that the there these they this we you your".Split(' '),
        StringComparer.Ordinal
    );

    // Korean particles and common verb endings, longest first.
    private static readonly string[] KoreanSuffixes =
    [
        .. (
            "은 는 이 가 을 를 의 에 로 와 과 도 만 랑 으로 에서 에게 한테 께서 부터 까지 보다 처럼 이랑 이나 에는 에도 로는 에서는 에서도 에서의 으로는 에게는 "
            + "이다 입니다 하다 한다 합니다 했다 했습니다 해요 하세요 하는 하고 하면 하기 해야 된다 됩니다"
        )
            .Split(' ')
            .OrderByDescending(suffix => suffix.Length),
    ];

    private enum Script
    {
        None,
        Spaced,
        Korean,
        Unspaced,
    }

    /// <summary>Returns whether a string ends with a question mark.</summary>
    public static bool IsQuestion(string text) => text.AsSpan().TrimEnd() is [.., '?' or '？' or '؟'];

    /// <summary>Counts the terms of a text.</summary>
    public static WordCounts CountWords(string text)
    {
        var tokens = Tokenize(text);
        var terms = new Dictionary<uint, int>(tokens.Count);
        var length = 0;
        foreach (var token in tokens)
        {
            CollectionsMarshal.GetValueRefOrAddDefault(terms, token.Term, out _)++;
            if (!token.IsPart)
            {
                length++;
            }
        }

        return new WordCounts(terms, length, IsQuestion(text));
    }

    /// <summary>Returns the distinct terms of a query in order of first occurrence, with whole words before parts of words.</summary>
    public static IReadOnlyList<uint> GetQueryTerms(string text, int limit = MaxTerms) =>
        [.. Tokenize(text).OrderBy(token => token.IsPart).Select(token => token.Term).Distinct().Take(limit)];

    /// <summary>Returns the first <see cref="MaxTerms"/> distinct terms of a text, in ascending order.</summary>
    public static uint[] GetTermSet(string? text) => [.. GetQueryTerms(text ?? "").Order()];

    /// <summary>Returns the stems of a text in order, with each identifier replaced by its parts.</summary>
    public static IEnumerable<string> GetStems(string text) =>
        Tokenize(SplitIdentifiers(text).ToLowerInvariant()).Where(token => !token.IsPart).Select(token => GetStem(token.Word));

    /// <summary>Splits the camelCase and snake_case identifiers in a text into separate words.</summary>
    public static string SplitIdentifiers(string text) => IdentifierBoundary().Replace(text, " ");

    /// <summary>Returns the tokens of a text in order, without stop words.</summary>
    public static List<SearchToken> Tokenize(string text)
    {
        text = UnicodeFolding.Fold(text);
        var tokens = new List<SearchToken>();
        var isAllCaps = !text.Any(char.IsLower) && text.Count(char.IsUpper) > MaxAcronymLetters;
        var end = 0;
        while (end < text.Length)
        {
            var start = end;
            var script = GetScript(text[start]);
            end = FindRunEnd(text, start, script);

            switch (script)
            {
                case Script.Spaced:
                    AddWord(tokens, text, start, end, isAllCaps);
                    break;
                case Script.Korean:
                    AddKorean(tokens, text[start..Math.Min(end, start + MaxWordLength)], isAttached: start > 0 && char.IsLetterOrDigit(text[start - 1]));
                    break;
                case Script.Unspaced:
                    AddPairs(tokens, text, start, end);
                    break;
            }
        }

        return tokens;
    }

    /// <summary>Returns the term of a lowercase word.</summary>
    public static uint GetTerm(string word) => Fnv1a.Hash(GetStem(word));

    // Returns the end of the run of characters in one script that begins at an index.
    private static int FindRunEnd(string text, int start, Script script)
    {
        var end = start + 1;
        if (script == Script.Spaced)
        {
            end += Math.Max(0, text.AsSpan(end).IndexOfAnyExcept(PlainCharacters));
        }

        while (script != Script.None && end < text.Length && (GetScript(text[end]) == script || IsMark(text[end])))
        {
            end++;
        }

        return end;
    }

    // Numbers and most IDs have no suffix to remove, and would flood the stemmer's cache.
    private static string GetStem(string word)
    {
        var isLatin = IsPlain(word) || word.All(IsLatinOrDigit);
        var isNumberOrId = char.IsAsciiDigit(word[^1]) && Ascii.IsValid(word);
        return isLatin && !isNumberOrId ? Stemmer.Stem(word) : word.Replace('ς', 'σ');
    }

    private static bool IsPlain(ReadOnlySpan<char> word) => !word.ContainsAnyExcept(PlainCharacters);

    private static void AddWord(List<SearchToken> tokens, string text, int start, int end, bool isAllCaps)
    {
        var word = text[start..Math.Min(end, start + MaxWordLength)].ToLowerInvariant() + GetLanguageSuffix(text, start, end);
        if (!Stopwords.Contains(word))
        {
            tokens.Add(new SearchToken(GetTerm(word), word));
            AddCamelCaseParts(tokens, text.AsSpan(start..end));
        }
        else if (!isAllCaps && IsName(text, start, end))
        {
            // Hashed in upper case, so that "US" differs from the stem of "use".
            tokens.Add(new SearchToken(Fnv1a.Hash(word.ToUpperInvariant()), word));
        }
    }

    private static void AddCamelCaseParts(List<SearchToken> tokens, ReadOnlySpan<char> name)
    {
        if (IsPlain(name[1..]))
        {
            return;
        }

        var parent = tokens[^1].Term;
        var start = 0;
        for (var i = 1; i <= name.Length; i++)
        {
            var endsPart = i == name.Length ? start > 0 : StartsPart(name, i);
            if (endsPart)
            {
                var part = name[start..Math.Min(i, start + MaxWordLength)].ToString().ToLowerInvariant();
                if (part.Length > 1 && !Stopwords.Contains(part))
                {
                    tokens.Add(new SearchToken(GetTerm(part), part, parent));
                }

                start = i;
            }
        }
    }

    // Splits "getName" and "HTTPServer", but not "URLs".
    private static bool StartsPart(ReadOnlySpan<char> name, int i) =>
        char.IsUpper(name[i]) && (char.IsLower(name[i - 1]) || (i + 2 < name.Length && char.IsLower(name[i + 1]) && char.IsLower(name[i + 2])));

    // Distinguishes C++, g++, C# and F# from the bare letters.
    private static string GetLanguageSuffix(string text, int start, int end) =>
        text.AsSpan(end) switch
        {
            _ when end - start > 1 || !char.IsLetter(text[start]) => "",
            ['+', '+', ..] => "++",
            ['#'] => "#",
            ['#', var next, ..] when !char.IsAsciiLetter(next) => "#",
            _ => "",
        };

    /// <summary>
    /// Returns whether a stop word is used as a name, judging by its capitalization. Examples are "IT", "the Who", and "Will" or "Don" when they are not
    /// verbs.
    /// </summary>
    private static bool IsName(string text, int start, int end)
    {
        if (end - start < 2 || !char.IsUpper(text[start]))
        {
            return false;
        }

        var followsLowercaseWord = start > 1 && text[start - 1] == ' ' && char.IsLower(text[start - 2]);
        if (char.IsUpper(text[start + 1]) || followsLowercaseWord)
        {
            return true;
        }

        return text.AsSpan(start..end) is "Will" or "Don"
            && !WordsAfterAuxiliary.Contains(string.Concat(text.Skip(end + 1).TakeWhile(char.IsLetter)).ToLowerInvariant());
    }

    // The full word is a term too, because a noun can end in a syllable that looks like a particle.
    private static void AddKorean(List<SearchToken> tokens, string word, bool isAttached)
    {
        if (isAttached && KoreanSuffixes.Contains(word))
        {
            return;
        }

        var suffix = Array.Find(KoreanSuffixes, suffix => word.Length > suffix.Length && word.EndsWith(suffix, StringComparison.Ordinal));
        var stem = word[..^(suffix?.Length ?? 0)];
        tokens.Add(new SearchToken(Fnv1a.Hash(stem), stem));
        if (suffix is not null)
        {
            tokens.Add(new SearchToken(Fnv1a.Hash(word), word, tokens[^1].Term));
        }
    }

    /// <summary>
    /// Adds a token for each pair of adjacent characters (bigram) in a script that is written without spaces. Each Chinese character is also added by
    /// itself.
    /// </summary>
    private static void AddPairs(List<SearchToken> tokens, string text, int start, int end)
    {
        List<int> offsets = [.. Enumerable.Range(start, end - start).Where(i => !IsMark(text[i])), end];
        var count = offsets.Count - 1;
        var parent = 0u;
        for (var i = 0; i < count; i++)
        {
            if (i == 0 || i < count - 1)
            {
                var pair = text[offsets[i]..offsets[Math.Min(i + 2, count)]];
                parent = Fnv1a.Hash(pair);
                tokens.Add(new SearchToken(parent, pair));
            }

            var c = text[offsets[i]];
            var isChinese = c is >= '\u3400' and <= '\u9FFF';
            if (count > 1 && isChinese && !ChineseStopCharacters.Contains(c, StringComparison.Ordinal))
            {
                tokens.Add(new SearchToken(Fnv1a.Hash(c.ToString()), c.ToString(), parent));
            }
        }
    }

    private static Script GetScript(char c) =>
        c switch
        {
            _ when !char.IsLetterOrDigit(c) => Script.None,
            >= '\uAC00' and <= '\uD7A3' => Script.Korean,

            // Thai and Lao, Myanmar, Khmer, and the East Asian scripts.
            (>= '\u0E00' and <= '\u0EFF') or (>= '\u1000' and <= '\u109F') or (>= '\u1780' and <= '\u17FF') or >= '\u2E80' => Script.Unspaced,
            _ => Script.Spaced,
        };

    private static bool IsMark(char c) => char.GetUnicodeCategory(c) is UnicodeCategory.NonSpacingMark or UnicodeCategory.SpacingCombiningMark;

    // The stemmer would split a word at any other character, such as a vowel sign.
    private static bool IsLatinOrDigit(char c) => c is (< '\u0250' or (>= '\u1E00' and <= '\u1EFF')) and not ('+' or '#');

    [GeneratedRegex("_|(?<=[a-z])(?=[A-Z])")]
    private static partial Regex IdentifierBoundary();
}
