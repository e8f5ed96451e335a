namespace Hyperspace.Host.Api.Methods;

/// <summary>Limits for dashboard logins, sessions and event history.</summary>
internal static class DashboardLimits
{
    /// <summary>The time after which an unused login link expires.</summary>
    public static readonly TimeSpan CodeLifetime = TimeSpan.FromMinutes(2);

    /// <summary>The time after which a browser's dashboard session expires.</summary>
    public static readonly TimeSpan SessionLifetime = TimeSpan.FromHours(12);

    /// <summary>The maximum number of recent events that a peer retains. One <c>node.watch</c> notification contains at most this many events.</summary>
    public const int MaxEvents = 100;
}
