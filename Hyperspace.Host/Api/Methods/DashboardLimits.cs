namespace Hyperspace.Host.Api.Methods;

/// <summary>How long the dashboard's doors are open, and how much it is told.</summary>
internal static class DashboardLimits
{
    /// <summary>How long a link works that nobody has opened.</summary>
    public static readonly TimeSpan CodeLifetime = TimeSpan.FromMinutes(2);

    /// <summary>Links that may be open at once; the oldest goes first.</summary>
    public const int Codes = 16;

    /// <summary>How long a browser stays in.</summary>
    public static readonly TimeSpan SessionLifetime = TimeSpan.FromHours(12);

    /// <summary>The latest events of a peer that are kept, and most of one notification of node.watch.</summary>
    public const int Events = 100;
}
