namespace Hyperspace.Host.Common.Logging;

/// <summary>Maps logger categories to log areas. A log area is the short name of one of the peer's components (docs/reference/telemetry.md).</summary>
internal static class LogAreas
{
    /// <summary>The default area, which covers startup, shutdown, journals and actors.</summary>
    public const string Peer = "peer";

    /// <summary>The names of all log areas.</summary>
    public static readonly IReadOnlyList<string> All = ["network", "tools", "payments", "learning", "memory", "tasks", "api", Peer];

    // The first matching prefix wins.
    private static readonly (string Category, string Area)[] Table =
    [
        ("Hyperspace.Libp2p", "network"),
        ("Hyperspace.Actors.Network.Reputation", "learning"),
        ("Hyperspace.Actors.Network", "network"),
        ("Hyperspace.Actors.Guard.Sharing", "network"),
        ("Hyperspace.Actors.Guard.Tokens", "api"),
        ("Hyperspace.Actors.Tools", "tools"),
        ("Hyperspace.Actors.Inference", "tools"),
        ("Hyperspace.Actors.State", "tools"),
        ("Hyperspace.Host.Endpoints.A2a", "tools"),
        ("Hyperspace.Actors.Micropayments", "payments"),
        ("Hyperspace.Actors.Runtime.Evm", "payments"),
        ("Hyperspace.Host.Endpoints.Pay", "payments"),
        ("Hyperspace.Actors.Learning", "learning"),
        ("Hyperspace.Actors.Matrix", "learning"),
        ("Hyperspace.Actors.Guard", "learning"),
        ("Hyperspace.Actors.Runtime.Models.Embedding", "learning"),
        ("Hyperspace.Actors.Memory", "memory"),
        ("Hyperspace.Actors.Runtime.Search", "memory"),
        ("Hyperspace.Actors.Recursive", "tasks"),
        ("Hyperspace.Host.Process.PeerProcess", Peer),
        ("Hyperspace.Host.Common.Telemetry", Peer),
        ("Hyperspace.Host", "api"),
        ("Microsoft.AspNetCore", "api"),
        ("ModelContextProtocol", "api"),
    ];

    /// <summary>Returns the log area for a logger category, which is a type name or a namespace.</summary>
    public static string FromCategory(string category)
    {
        foreach (var (prefix, area) in Table)
        {
            if (category.StartsWith(prefix, StringComparison.Ordinal) && (category.Length == prefix.Length || category[prefix.Length] == '.'))
            {
                return area;
            }
        }

        return Peer;
    }
}
