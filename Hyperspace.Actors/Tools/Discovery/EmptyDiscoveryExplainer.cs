using System.Globalization;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>Explains why a discovery returned no tools and how to change the request.</summary>
internal static class EmptyDiscoveryExplainer
{
    private const string NoPeersHint =
        "This peer is not connected to any other peer. Run 'hyperspace status' to check the network mode, and 'hyperspace doctor' to find the cause.";

    /// <summary>Returns the explanation for an empty discovery result.</summary>
    /// <param name="command">The discovery command.</param>
    /// <param name="knownCount">The number of tools that were considered.</param>
    /// <param name="matches">The matching tools, best first. The command's filters excluded all of them.</param>
    /// <param name="nearest">The best tool below the minimum score, or null if no tool is related to the query.</param>
    /// <param name="hasNoPeers">Whether this peer has no connected peers.</param>
    /// <param name="isReputable">Returns whether a tool's provider meets the minimum reputation.</param>
    public static string Explain(
        ToolCommands.Discover command,
        int knownCount,
        IReadOnlyList<DiscoveredTool> matches,
        DiscoveredTool? nearest,
        bool hasNoPeers,
        Func<DiscoveredTool, bool> isReputable
    )
    {
        if (matches.Count > 0)
        {
            return DescribeFilteredMatches(command, matches, isReputable);
        }

        var text = (knownCount, nearest) switch
        {
            (0, _) => "No tools were found.",
            (_, null) => $"{FormatToolCount(knownCount)} known, but none matches the query.",
            _ => string.Create(
                CultureInfo.InvariantCulture,
                $"{FormatToolCount(knownCount)} known, but none matches well enough. "
                    + $"The closest, {nearest.Definition.Name}, has a score of {nearest.Score:0.###}, below minScore {command.MinScore:0.###}."
            ),
        };
        return hasNoPeers ? $"{text} {NoPeersHint}" : text;
    }

    private static string DescribeFilteredMatches(ToolCommands.Discover command, IReadOnlyList<DiscoveredTool> matches, Func<DiscoveredTool, bool> isReputable)
    {
        var reputable = matches.Where(isReputable).ToList();
        var otherCurrencyCount = reputable.Count(t => t.Definition.Price.Currency != command.MaxPrice?.Currency);
        List<(int Count, string Why)> reasons =
        [
            (matches.Count - reputable.Count, string.Create(CultureInfo.InvariantCulture, $"below minReputation {command.MinReputation}")),
            (reputable.Count - otherCurrencyCount, $"above maxPrice {command.MaxPrice}"),
            (otherCurrencyCount, $"priced in a different currency than maxPrice {command.MaxPrice}"),
        ];
        reasons.RemoveAll(r => r.Count == 0);
        var matchCount = matches.Count == 1 ? "1 tool matches" : $"{matches.Count} tools match";
        if (reasons.Count != 1)
        {
            return $"{matchCount}: {string.Join(", ", reasons.Select(r => $"{r.Count} {r.Why}"))}.";
        }

        return $"{matchCount}, {(matches.Count == 1 ? "" : "all ")}{reasons[0].Why}.";
    }

    private static string FormatToolCount(int knownCount) => knownCount == 1 ? "1 tool is" : $"{knownCount} tools are";
}
