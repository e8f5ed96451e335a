using Hyperspace.Client.Api;
using Hyperspace.Client.Transport;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Client;

/// <summary>Options that control how a <see cref="HyperspaceClient"/> finds and calls its peer.</summary>
public sealed record HyperspaceClientOptions
{
    /// <summary>The HTTP header that carries the caller's project folder, URL-encoded. The project selects the circle of every call.</summary>
    public const string ProjectHeader = "Hyperspace-Project";

    /// <summary>The HTTP header that carries a random ID of one client, so that a stranger's text affects only the client that read it.</summary>
    public const string ClientHeader = "Hyperspace-Client";

    /// <summary>The environment variable in which <c>hyperspace task serve</c> names the caller for which its program works.</summary>
    public const string OnBehalfOfVariable = "HYPERSPACE_ON_BEHALF_OF";

    /// <summary>The peer's data directory. Defaults to the HYPERSPACE_DATA environment variable, or to .hyperspace in the home directory.</summary>
    public string? DataDirectory { get; set; }

    /// <summary>
    /// The https URL of a remote peer, or the http URL of a local API. Defaults to the HYPERSPACE_URL environment variable, unless <see cref="DataDirectory"/>
    /// is set.
    /// </summary>
    public Uri? Url { get; set; }

    /// <summary>The token for <see cref="Url"/>. Defaults to the HYPERSPACE_TOKEN environment variable.</summary>
    public string? Token { get; set; }

    /// <summary>Whether to start a peer if none is running.</summary>
    public bool Autostart { get; set; }

    /// <summary>The executable that <see cref="Autostart"/> runs to start a peer.</summary>
    public string Command { get; set; } = "hyperspace";

    /// <summary>
    /// The folder that the peer's local tools may read when a call does not specify one. If null, the tools use the folders that the peer is configured to
    /// allow. Defaults to the result of <see cref="WorkingFolder"/>. This folder, or else the working directory, also selects the circle of every call.
    /// </summary>
    public string? Folder { get; set; } = WorkingFolder(Environment.CurrentDirectory, PeerLocation.HomeDirectory);

    /// <summary>The budget of the default session, which <see cref="HyperspaceClient.CallToolAsync"/> charges. The default is 1 USDC.</summary>
    public BudgetTerms Budget { get; set; } = 1m;

    /// <summary>The timeout for an API call, unless it waits for a task. The default is 11 minutes, because a tool call can take 10.</summary>
    public TimeSpan Timeout { get; set; } = TimeSpan.FromMinutes(11);

    /// <summary>
    /// The time for which a request waits for an unreachable peer. The default is one minute. Without this option, a client that has never reached the peer
    /// of its data directory waits only for an offer.
    /// </summary>
    public TimeSpan? ConnectTimeout { get; set; }

    /// <summary>The initial <see cref="OfferHandle.DrainTimeout"/> of the client's offers. The default is 25 seconds.</summary>
    public TimeSpan DrainTimeout { get; set; } = TimeSpan.FromMilliseconds(ToolDrain.DefaultTimeoutMs);

    /// <summary>Creates the transport that replaces HTTP, or null.</summary>
    internal Func<ILogger, IPeerTransport>? CreateTransport { get; set; }

    /// <summary>Returns the peer's location, without the token.</summary>
    public override string ToString() => $"{nameof(HyperspaceClientOptions)} {{ Url = {Url}, DataDirectory = {DataDirectory} }}";

    /// <summary>
    /// Returns the working directory if tools can safely be allowed to read it. Returns null if the working directory is the home directory or one of its
    /// ancestors, because these contain all of the user's files.
    /// </summary>
    /// <param name="current">The working directory.</param>
    /// <param name="home">The home directory.</param>
    public static string? WorkingFolder(string current, string home) => Path.GetRelativePath(current, home).Split('/', '\\') is ["..", ..] ? current : null;
}
