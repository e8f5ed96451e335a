using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Learning.Delivery.Retrieval;

/// <summary>Extracts a query from a failed command's output, and matches the output with the error messages that lessons quote.</summary>
public static partial class FailureText
{
    /// <summary>The length up to which all words of an output are searched, in characters.</summary>
    internal const int MaxWholeLength = 600;

    private const int MaxLineLength = 200;

    // Keeps a short quote from being a perfect match.
    private const double QuoteSmoothing = 0.7;

    // An error code that at most this many lessons name is as good as most of a quote.
    private const int MaxLessonsPerCode = 2;
    private const double CodeScore = 0.6;

    // So is an unquoted phrase of the output whose words weigh this much. "No such file or directory" weighs 1.75.
    private const double MinPhraseWeight = 3;

    /// <summary>Returns the first two and the last two distinct lines that look like errors, or else the last three lines.</summary>
    public static IReadOnlyList<string> GetErrorLines(string output)
    {
        var lines = output.Split(['\r', '\n'], StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        var errors = lines.Where(line => HasErrorWord(line) && !StackFrame().IsMatch(line)).Distinct().ToList();
        var selected = errors.Count > 0 ? errors.Take(2).Union(errors.TakeLast(2)) : lines.TakeLast(3);
        return [.. selected.Select(line => Truncation.ToBytes(line, MaxLineLength))];
    }

    /// <summary>Returns whether a text has an HTTP status code, and all words of the failed tool's name or of its server's name.</summary>
    public static bool QuotesStatus(string text, ToolId tool, string status)
    {
        return text.Contains(status, StringComparison.Ordinal) && HasWords(status) && tool.GetName().Split('.').Any(HasWords);

        bool HasWords(string name) => GetWords(name) is { Count: > 0 } words && words.IsSubsetOf(GetWords(text));

        static HashSet<string> GetWords(string value) => [.. SearchTokenizer.GetStems(SearchTokenizer.SplitIdentifiers(value))];
    }

    /// <summary>Returns whether a text has a word that is typical of error messages.</summary>
    public static bool HasErrorWord(string text) => ErrorWord().IsMatch(text);

    /// <summary>Returns the program's name and the error lines.</summary>
    internal static string Summarize(string? command, string output)
    {
        var program = Path.GetFileName(Program().Match(command ?? "").Groups[1].Value);
        return string.Join('\n', GetErrorLines(output).Prepend(program)).Trim();
    }

    /// <summary>Returns, for each lesson, how much of its best quote occurs in an output, from 0 to 1.</summary>
    internal static List<double> MatchQuotes(string output, List<string> lessons, Func<uint, double> getTermWeight)
    {
        var words = GetWords(output).ToHashSet();
        var weights = new Dictionary<string, double>();
        var identified = FindByRareCode(output, lessons);
        var pairs = GetPairs(output).ToHashSet();
        identified.UnionWith(lessons.Where(lesson => !Quote().IsMatch(lesson) && RepeatsPhrase(lesson, pairs, GetWeight)));
        var lines = GetErrorLines(output);
        return lessons.ConvertAll(Score);

        double Score(string lesson)
        {
            var isIdentified = identified.Contains(lesson) || lines.Any(LessonQuotes.From(lesson).Holds);
            var scores = Quote().Matches(lesson).Select(quote => ScoreQuote(quote.Value, words, GetWeight));
            return scores.Append(isIdentified ? CodeScore : 0).Max();
        }

        double GetWeight(string word)
        {
            if (!weights.TryGetValue(word, out var weight))
            {
                weight = SearchTokenizer.Tokenize(word) is [var token, ..] ? getTermWeight(token.Term) : SearchQuery.CommonWeight;
                weights[word] = weight;
            }

            return weight;
        }
    }

    private static HashSet<string> FindByRareCode(string output, List<string> lessons)
    {
        var codes = GetCodes(output).ToHashSet();
        var byCode = from lesson in lessons from code in GetCodes(lesson) where codes.Contains(code) group lesson by code;
        return [.. byCode.Where(named => named.Count() <= MaxLessonsPerCode).SelectMany(named => named)];
    }

    private static bool RepeatsPhrase(string lesson, HashSet<(string First, string Second)> outputPairs, Func<string, double> getWeight)
    {
        var weight = 0.0;
        foreach (var pair in GetPairs(lesson))
        {
            weight = outputPairs.Contains(pair) ? Math.Max(weight, getWeight(pair.First)) + getWeight(pair.Second) : 0;
            if (weight >= MinPhraseWeight)
            {
                return true;
            }
        }

        return false;
    }

    private static double ScoreQuote(string quote, HashSet<string> outputWords, Func<string, double> getWeight)
    {
        var isShortCode = quote[0] == '`' && quote.AsSpan().Count(' ') < 2;
        if (isShortCode)
        {
            return 0;
        }

        var quoted = GetWords(Value().Replace(quote[1..^1], " ")).ToList();
        var matched = quoted.Where(outputWords.Contains).Sum(getWeight);
        return Math.Pow(matched / (quoted.Sum(getWeight) + QuoteSmoothing), 2);
    }

    private static IEnumerable<string> GetWords(string text) => Word().Matches(text).Select(word => word.Value.ToLowerInvariant()).Distinct();

    private static IEnumerable<(string First, string Second)> GetPairs(string text)
    {
        var words = Word().Matches(text.ToLowerInvariant()).Select(word => word.Value).ToList();
        return words.Zip(words.Skip(1));
    }

    private static IEnumerable<string> GetCodes(string text) => Code().Matches(text).Select(code => code.Value).Distinct();

    [GeneratedRegex("err(or|!)|fail|fatal|exception|panic|cannot|can't|could not|unable|not found|no such|undefined|denied|refused", RegexOptions.IgnoreCase)]
    private static partial Regex ErrorWord();

    [GeneratedRegex(@"^(at |File ""|raise |throw |from \S+:\d)")]
    private static partial Regex StackFrame();

    [GeneratedRegex(@"^\s*(?:(?:cd [^;&]+[;&]+|\w+=\S*|sudo)\s+)*(\S*)")]
    private static partial Regex Program();

    // Single quotes count only around three or more words, because they are also apostrophes.
    [GeneratedRegex(@"""[^""]+""|“[^”]+”|`[^`]+`|(?<!\w)'[^' ]+ [^' ]+ [^']+'(?!\w)")]
    private static partial Regex Quote();

    [GeneratedRegex(@"(?<!\w)'[^']*'|<[^>]*>|(?<!\S)\S*/\S+")]
    private static partial Regex Value();

    [GeneratedRegex(@"[\p{L}\p{N}]+")]
    private static partial Regex Word();

    [GeneratedRegex(@"\b(?:[A-Z]+(?:_[A-Z0-9]+){2,}|[A-Z]{1,4}\d{3,5}|E(?!RROR|XCEPTION)[A-Z]{4,}|(?:[A-Z][a-z]+){3,})\b")]
    private static partial Regex Code();
}
