using System.Collections.Immutable;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>The outcome of one query handled by an agent.</summary>
/// <param name="Query">The query.</param>
/// <param name="Tool">The tool that the agent chose.</param>
/// <param name="Ok">Whether the chosen tool was correct.</param>
internal sealed record BanditRun(LabelledQuery Query, string Tool, bool Ok);

/// <summary>
/// An agent without a language model. It uses the tool that its peer ranks first, or occasionally a random tool, and learns only whether that choice was
/// correct. Any improvement therefore comes from the peer's ranking.
/// </summary>
internal sealed class BanditAgent(ImmutableArray<LabelledQuery> queries, ImmutableArray<string> tools, int seed)
{
    /// <summary>The probability that the agent picks a random tool.</summary>
    public const double ExplorationRate = 0.05;

    private readonly Random _random = new(seed);

    /// <summary>Returns the seed for an agent in an experiment. The seed is the same in every process.</summary>
    public static int GetSeed(int experiment, int agent) => unchecked((experiment * 1_000_003) + agent);

    /// <summary>Returns the next query for the agent to work on.</summary>
    public LabelledQuery NextQuery() => queries[_random.Next(queries.Length)];

    /// <summary>Handles a query with the top-ranked tool, or with a random tool if the agent explores or no tool is ranked.</summary>
    public BanditRun Run(LabelledQuery query, string? topRanked)
    {
        var tool = topRanked is null || _random.NextDouble() < ExplorationRate ? tools[_random.Next(tools.Length)] : topRanked;
        return new BanditRun(query, tool, tool == query.Tool);
    }

    /// <summary>Handles a query, and tries the next-ranked tools until one is correct.</summary>
    public List<BanditRun> Run(LabelledQuery query, IReadOnlyList<string> ranked, int tries)
    {
        List<BanditRun> runs = [Run(query, ranked.ElementAtOrDefault(0))];
        foreach (var tool in ranked.Except([runs[0].Tool]).TakeWhile(_ => runs.Count < tries && !runs[^1].Ok))
        {
            runs.Add(new BanditRun(query, tool, tool == query.Tool));
        }

        return runs;
    }
}
