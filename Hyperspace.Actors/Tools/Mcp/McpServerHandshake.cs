using System.Net;
using Hyperspace.Actors.Runtime.RateLimits;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Mcp.OAuth;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using ModelContextProtocol.Client;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>
/// Performs the handshake with an MCP server. Tries <c>initialize</c> first, then <c>server/discover</c>. An HTTP server that has been idle may fail its first
/// requests while it starts up. If both attempts fail for an HTTP server, <c>initialize</c> is therefore tried again. The last resort for an HTTP server is the
/// older HTTP+SSE transport from 2024. Only a response advances to the next attempt, so the revision never depends on timing.
/// </summary>
internal sealed class McpServerHandshake(
    McpServerSpec spec,
    McpSandbox sandbox,
    McpLogin? login,
    TimeProvider time,
    Action<IReadOnlyCollection<McpTool>> onToolsListed,
    Action<Exception> onCancelFailed,
    Action<McpChallenge> onChallenge
)
{
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(10);
    private static readonly HandshakeKind[] StdioHandshakes = [HandshakeKind.Initialize, HandshakeKind.Discover];
    private static readonly HandshakeKind[] HttpHandshakes =
    [
        HandshakeKind.Initialize,
        HandshakeKind.Discover,
        HandshakeKind.Initialize,
        HandshakeKind.ServerSentEvents,
    ];
    private readonly DateTimeOffset _startedAt = time.GetUtcNow();
    private volatile McpProcess? _process;

    private enum HandshakeKind
    {
        Initialize,
        Discover,
        ServerSentEvents,
    }

    /// <summary>The time elapsed since the handshake started.</summary>
    public TimeSpan Elapsed => time.GetUtcNow() - _startedAt;

    /// <summary>The most recent standard error output of the server's process, or an empty string if there is none.</summary>
    public string StderrTail => _process?.StderrTail ?? "";

    /// <summary>Tries each handshake in turn and returns the first successful connection.</summary>
    /// <exception cref="IOException">No handshake succeeded. The message lists each failure, and the inner exception is the last failure.</exception>
    public async Task<McpConnection> OpenAsync(CancellationToken cancellationToken)
    {
        var failures = new List<string>();
        Exception? last = null;
        foreach (var handshake in spec.Command is null ? HttpHandshakes : StdioHandshakes)
        {
            try
            {
                return await OpenAsync(handshake, cancellationToken).ConfigureAwait(false);
            }
            catch (Exception e) when (McpServerPool.IsServerFailure(e) && !cancellationToken.IsCancellationRequested)
            {
                last = e;
                failures.Add(DescribeFailure(e, login));
                if (!ShouldTryNextHandshake(e) || RateLimitScope.Current is { HasFailed: true })
                {
                    break;
                }
            }
        }

        var stderrNote = StderrTail is { Length: > 0 } stderr ? $" Last server output:\n{stderr}" : "";
        var hostsNote = spec.IsPublic ? " Grant hosts on this machine or its network, including a proxy, with allowHosts." : "";
        var sandboxNote =
            _process is not null && McpSandbox.IsUsed(spec.Sandbox)
                ? "\nThe server ran in a sandbox. If it needs more files, grant them with allowRead or allowWrite." + hostsNote
                : "";
        throw new IOException(string.Join(" Then: ", failures.Distinct()) + stderrNote + sandboxNote, last);
    }

    private async Task<McpConnection> OpenAsync(HandshakeKind handshake, CancellationToken cancellationToken)
    {
        if (spec.Command is not null)
        {
            if (NeedsInstaller())
            {
                var installer = await StartAsync(handshake, spec with { IsInstaller = true }, cancellationToken).ConfigureAwait(false);
                await installer.DisposeAsync().ConfigureAwait(false);
            }

            return await StartAsync(handshake, spec, cancellationToken).ConfigureAwait(false);
        }

        var options = new HttpClientTransportOptions
        {
            Endpoint = spec.Endpoint!,
            TransportMode = handshake == HandshakeKind.ServerSentEvents ? HttpTransportMode.Sse : HttpTransportMode.StreamableHttp,
            Name = "hyperspace",
            AdditionalHeaders = spec.Headers.ToDictionary(),
            OAuth = login?.CreateOptions(),
        };
        var handler = new McpChallengeHandler(onChallenge, McpMessageStream.WrapResponses(CreateHttpHandler(spec.Endpoint!)));
        var http = new HttpClient(login?.CreateHandler(handler) ?? handler) { Timeout = Timeout.InfiniteTimeSpan };
        return await OpenAsync(handshake, new HttpClientTransport(options, http, ownsHttpClient: true), null, cancellationToken).ConfigureAwait(false);
    }

    private bool NeedsInstaller()
    {
        var isOwnersSandboxedNpx = spec.Buyer is null && Path.GetFileName(spec.Command) == "npx" && McpSandbox.IsUsed(spec.Sandbox);

        // A public server has new buyers often, so each start updates its package.
        return isOwnersSandboxedNpx && (spec.IsPublic || !sandbox.HasPackage(spec.Key));
    }

    private Task<McpConnection> StartAsync(HandshakeKind handshake, McpServerSpec instance, CancellationToken cancellationToken)
    {
        var process = McpProcess.Start(instance, sandbox);
        _process = process;
        var pipe = new StreamClientTransport(process.Input, new McpMessageStream(process.Output, McpFraming.Lines));
        return OpenAsync(handshake, pipe, process, cancellationToken);
    }

    private Task<McpConnection> OpenAsync(HandshakeKind handshake, IClientTransport transport, McpProcess? process, CancellationToken cancellationToken) =>
        McpConnection.OpenAsync(
            handshake == HandshakeKind.Discover ? transport : new InitializeFirstTransport(transport),
            process,
            isSessionImplicit: process is not null || handshake == HandshakeKind.ServerSentEvents,
            time,
            onToolsListed,
            onCancelFailed,
            cancellationToken
        );

    /// <summary>Creates the handler for requests to a remote server. It follows only redirects that keep credentials within their origin.</summary>
    public static HttpMessageHandler CreateHttpHandler(Uri server)
    {
        var sockets = new SocketsHttpHandler
        {
            UseCookies = false,
            AllowAutoRedirect = false,
            AutomaticDecompression = DecompressionMethods.All,
            ConnectTimeout = ConnectTimeout,
        };
        return new McpDestinationHandler(server, new ContentLengthHandler(new RateLimitHandler(new SameOriginRedirectHandler(sockets))));
    }

    /// <summary>Returns a description of a failure for the operator.</summary>
    public static string DescribeFailure(Exception failure, McpLogin? login, string url = "URL") =>
        failure switch
        {
            HttpRequestException { StatusCode: >= HttpStatusCode.MovedPermanently and <= HttpStatusCode.PermanentRedirect } redirect =>
                $"The server redirected the request (HTTP {(int)redirect.StatusCode}). Only same-origin 307 and 308 are followed. Use the final URL.",
            InsufficientScopeException when login is not null => $"{failure.Message} Run '{login.Command}' to grant it.",
            InsufficientScopeException => $"{failure.Message} Pass a token that has it in headers, or run 'hyperspace tools login {url}'.",
            _ when !IsAuthenticationFailure(failure) => failure.Message,
            _ when login is not null => $"The login has expired or was revoked. Run '{login.Command}'.",
            _ => $"The server requires valid credentials. For OAuth, run 'hyperspace tools login {url}'. "
                + "Otherwise, pass them in headers, such as {\"Authorization\":\"Bearer …\"}.",
        };

    /// <summary>Returns whether a server rejected the request with HTTP 401 or 403.</summary>
    public static bool IsAuthenticationFailure(Exception failure) =>
        failure is HttpRequestException { StatusCode: HttpStatusCode.Unauthorized or HttpStatusCode.Forbidden };

    private static bool IsUnreachable(Exception failure) =>
        failure
            is HttpRequestException
            {
                HttpRequestError: HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError or HttpRequestError.SecureConnectionError
            };

    // Another handshake cannot fix a missing command, an unreachable address or rejected credentials.
    private bool ShouldTryNextHandshake(Exception failure) =>
        spec.Command is null ? !IsAuthenticationFailure(failure) && !IsUnreachable(failure) : _process is not null;
}
