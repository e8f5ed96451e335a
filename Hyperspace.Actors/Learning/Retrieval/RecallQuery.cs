using Hyperspace.Actors.Search;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Learning.Retrieval;

/// <summary>
/// A tokenized query. A long query, such as a build log, is divided into overlapping windows. An item must match within one window, so words that are scattered
/// over the log do not add up to a match.
/// </summary>
public sealed class RecallQuery
{
    private const int WindowLength = SearchTokenizer.MaxTerms;
    private const int MaxSimilarLines = 3;
    private const double PartWeight = 0.6;
    private const double ShortTokenWeight = 0.4;

    internal RecallQuery(string text, SearchTokenizer tokenizer)
    {
        var tokens = tokenizer.Tokenize(RemoveRepeatedLines(text));
        var windows = new List<SearchToken[]>();
        for (var (start, end) = (0, 0); end < tokens.Count; start += WindowLength / 2)
        {
            end = Math.Min(tokens.Count, start + WindowLength);
            windows.Add([.. tokens[Math.Max(0, end - WindowLength)..end]]);
        }

        Windows = windows;
        Terms = [.. windows.Select(window => window.Select(token => token.Term).Distinct().ToArray())];
    }

    /// <summary>The distinct terms of each window.</summary>
    public IReadOnlyList<uint[]> Terms { get; }

    internal IReadOnlyList<SearchToken[]> Windows { get; }

    /// <summary>Returns the factor for a token's weight. Parts of words, single letters and small numbers often match by chance.</summary>
    internal static double GetWeightFactor(SearchToken token) =>
        (token.IsPart ? PartWeight : 1) * (token.Word is [< '\u0080'] or [>= '0' and <= '9', >= '0' and <= '9'] ? ShortTokenWeight : 1);

    // Logs repeat lines that differ only in counters and timestamps.
    private static string RemoveRepeatedLines(string text)
    {
        var counts = new Dictionary<string, int>(StringComparer.Ordinal);
        return string.Join('\n', text.Split('\n').Where(line => Count(string.Concat(line.Where(char.IsLetter))) <= MaxSimilarLines));

        int Count(string letters) => counts[letters] = counts.GetValueOrDefault(letters) + 1;
    }
}

/// <summary>The preferences of a search.</summary>
/// <param name="TaskType">The normalized tag whose items are preferred, or null if there is none.</param>
/// <param name="Project">The agent's repository, or null if it is unknown.</param>
public sealed record RecallOptions(string? TaskType = null, string? Project = null) : ScopedCommand
{
    /// <summary>The tools whose lessons are returned even if they do not match.</summary>
    public IReadOnlyList<string> Tools { get; init; } = [];

    /// <summary>Whether to return lessons.</summary>
    public bool IncludesLessons { get; init; } = true;

    /// <summary>Whether to return runs.</summary>
    public bool IncludesRuns { get; init; } = true;
}
