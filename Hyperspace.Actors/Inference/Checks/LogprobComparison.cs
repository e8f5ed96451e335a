using System.Text.Json;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Inference.Checks;

/// <summary>A candidate for the first token of a response, with the natural logarithm of its probability.</summary>
internal sealed record TokenLogprob(string Token, double Logprob);

/// <summary>Compares two servers' top logprobs for the same prompts.</summary>
internal static class LogprobComparison
{
    /// <summary>The number of candidates that a probe requests.</summary>
    public const int TopTokens = 5;

    /// <summary>The minimum number of compared prompts for a verdict.</summary>
    public const int MinProbes = 5;

    /// <summary>The largest median gap that passes. Measured: 0.002 for one file on two servers, 0.03 for two kernels, and 0.07 for F16 against Q8_0.</summary>
    public const double MaxPassingGap = 0.15;

    /// <summary>The smallest median gap that fails. Measured: 0.8 for F16 against Q4_K_M, and at least 1.2 for another model.</summary>
    public const double MinFailingGap = 0.4;

    /// <summary>The gap of a token that the seller does not list, and the upper bound of any gap.</summary>
    public const double MaxGap = 10;

    /// <summary>Returns the candidates for the first token in a <c>logprobs.content</c> array, or an empty list if the JSON is missing or malformed.</summary>
    public static IReadOnlyList<TokenLogprob> Parse(string? logprobs)
    {
        try
        {
            using var json = StrictJson.Parse(logprobs ?? "[]");
            return json.Deserialize<Position?[]>(JsonOptions) is [{ TopLogprobs: { } top }, ..]
                ? [.. top.Take(TopTokens).OfType<TokenLogprob>().Where(candidate => candidate.Token is not null && double.IsFinite(candidate.Logprob))]
                : [];
        }
        catch (JsonException)
        {
            return [];
        }
    }

    /// <summary>Returns the median gap over the reference's candidates for one prompt, or null if there is too little to compare.</summary>
    public static double? GetGap(IReadOnlyList<TokenLogprob> reference, IReadOnlyList<TokenLogprob> seller)
    {
        // Servers spell special tokens and partial characters differently.
        var gaps = reference
            .Where(expected => expected.Token.Length > 0 && !expected.Token.Contains('\uFFFD', StringComparison.Ordinal))
            .Select(expected =>
                seller.Where(actual => actual.Token == expected.Token).Select(actual => Math.Abs(actual.Logprob - expected.Logprob)).Append(MaxGap).Min()
            )
            .ToList();
        return seller.Count == 0 || gaps.Count < 2 ? null : GetMedian(gaps);
    }

    /// <summary>Returns the verdict for the gaps of a check's prompts, and their median. The median is null if there are too few gaps.</summary>
    public static (CheckVerdict Verdict, double? Gap) Judge(IReadOnlyList<double> gaps) =>
        (gaps.Count < MinProbes ? (double?)null : GetMedian(gaps)) switch
        {
            <= MaxPassingGap and var gap => (CheckVerdict.Passed, gap),
            >= MinFailingGap and var gap => (CheckVerdict.Failed, gap),
            var gap => (CheckVerdict.Inconclusive, gap),
        };

    private static JsonSerializerOptions JsonOptions { get; } = new() { PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseLower };

    // For an even count, the lower value gives the seller the benefit of the doubt.
    private static double GetMedian(IReadOnlyList<double> values) => values.Order().ElementAt((values.Count - 1) / 2);

    private sealed record Position(TokenLogprob?[]? TopLogprobs);
}
