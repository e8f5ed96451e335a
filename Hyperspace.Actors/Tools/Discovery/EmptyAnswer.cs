using System.Globalization;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>Explains why a discovery returned no tools and how to change the request.</summary>
internal static class EmptyAnswer
{
    private const string Alone = "This peer is not connected to any other peer. Run 'hyperspace connect MULTIADDR', or use --mdns to find peers on the local network.";

    /// <summary>Returns the explanation for an empty discovery result.</summary>
    /// <param name="command">The discovery command.</param>
    /// <param name="known">The number of tools that were considered.</param>
    /// <param name="fitting">The matching tools, best first. The command's filters excluded all of them.</param>
    /// <param name="nearest">The best tool below the minimum score, or null if no tool is related to the query.</param>
    /// <param name="isAlone">Whether this peer has no connected peers.</param>
    /// <param name="isTrusted">Returns whether a tool's provider meets the minimum reputation.</param>
    public static string Why(
        ToolCommands.Discover command,
        int known,
        IReadOnlyList<DiscoveredTool> fitting,
        DiscoveredTool? nearest,
        bool isAlone,
        Func<DiscoveredTool, bool> isTrusted
    )
    {
        var text =
            fitting.Count > 0 ? KeptOut(command, fitting, isTrusted)
            : known == 0 ? "No tools were found."
            : nearest is null ? $"{Of(known)} known, but none matches the query."
            : string.Create(
                CultureInfo.InvariantCulture,
                $"{Of(known)} known, but none matches well enough. "
                    + $"The closest, {nearest.Definition.Name}, has a score of {nearest.Score:0.###}, below minScore {command.MinScore:0.###}."
            );
        return isAlone && fitting.Count == 0 ? $"{text} {Alone}" : text;
    }

    private static string KeptOut(ToolCommands.Discover command, IReadOnlyList<DiscoveredTool> fitting, Func<DiscoveredTool, bool> isTrusted)
    {
        var trusted = fitting.Where(isTrusted).ToList();
        var foreign = trusted.Count(t => t.Definition.Price.Currency != command.MaxPrice?.Currency);
        List<(int Count, string Why)> reasons =
        [
            (fitting.Count - trusted.Count, string.Create(CultureInfo.InvariantCulture, $"below minReputation {command.MinReputation}")),
            (trusted.Count - foreign, $"above maxPrice {command.MaxPrice}"),
            (foreign, $"priced in a different currency than maxPrice {command.MaxPrice}"),
        ];
        reasons.RemoveAll(r => r.Count == 0);
        var fit = fitting.Count == 1 ? "1 tool matches" : $"{fitting.Count} tools match";
        return reasons.Count == 1
            ? $"{fit}, {(fitting.Count == 1 ? "" : "all ")}{reasons[0].Why}."
            : $"{fit}: {string.Join(", ", reasons.Select(r => $"{r.Count} {r.Why}"))}.";
    }

    private static string Of(int known) => known == 1 ? "1 tool is" : $"{known} tools are";
}
