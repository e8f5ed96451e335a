namespace Hyperspace.Client.Api;

/// <summary>
/// Creates a sign-in link that opens the dashboard in a browser on this machine. The link can be used once and expires after two minutes. The dashboard session
/// lasts twelve hours.
/// </summary>
[Method("dashboard.link", Allow.Owner, ResultText.Trusted)]
public sealed record DashboardLink : IRequest<DashboardAddress>;

/// <summary>A single-use sign-in link for the dashboard.</summary>
/// <param name="Url">The link. The first person to open it gets a dashboard session.</param>
/// <param name="ExpiresAt">The time at which the link expires.</param>
public sealed record DashboardAddress(string Url, DateTimeOffset ExpiresAt);
