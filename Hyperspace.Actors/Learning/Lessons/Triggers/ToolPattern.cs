using System.IO.Enumeration;

namespace Hyperspace.Actors.Learning.Lessons.Triggers;

/// <summary>
/// Matches tool names across clients. The tool <c>close</c> of the MCP server <c>desk</c> is <c>mcp__desk__close</c>, <c>mcp_desk_close</c>,
/// <c>desk_close</c> or <c>desk-close</c>, and a network tool is <c>PEER/close</c>.
/// </summary>
internal static class ToolPattern
{
    private const int MaxServerWords = 8;

    /// <summary>Returns a tool's name without a server or peer that is clearly marked as such.</summary>
    public static string GetName(string tool) => Normalize(Split(tool)[^1]);

    /// <summary>Returns the names that a called tool may have without its server.</summary>
    public static IEnumerable<string> GetPossibleNames(string tool)
    {
        if (Split(tool) is [.., var server, var name])
        {
            return [Normalize(name), Normalize($"{server}_{name}")];
        }

        var words = Normalize(tool).Split('_', MaxServerWords);
        return words.Select((_, start) => string.Join('_', words[start..]));
    }

    /// <summary>Returns whether a trigger's tool is the called tool. If both name a server, it must be the same.</summary>
    public static bool Matches(string pattern, string tool)
    {
        var name = GetName(pattern);
        if (!GetPossibleNames(tool).Any(possible => FileSystemName.MatchesSimpleExpression(name, possible)))
        {
            return false;
        }

        if (Split(pattern) is not [.., var server, _])
        {
            return true;
        }

        var normalized = Normalize(tool);
        return normalized == name || TextPattern.CountInSource($"{Normalize(server)}*_", normalized) > 0;
    }

    private static string[] Split(string tool) => tool.Split(["__", "/"], StringSplitOptions.None);

    private static string Normalize(string name)
    {
        var plain = name.ToLowerInvariant().Replace('-', '_').Replace('.', '_').Replace('/', '_');
        return plain.StartsWith("mcp_", StringComparison.Ordinal) ? plain["mcp_".Length..] : plain;
    }
}
