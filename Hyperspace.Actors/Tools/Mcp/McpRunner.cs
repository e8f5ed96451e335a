using System.Net;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.RateLimits;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Mcp.OAuth;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tools;
using ModelContextProtocol;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>The settings that identify a tool on an MCP server, stored in the tool's <see cref="ToolProvider"/>.</summary>
/// <param name="Server">The server's key.</param>
/// <param name="Tool">The tool's name on the server.</param>
/// <param name="Pin">The hash of the tool's description and schema at registration.</param>
internal sealed record McpToolConfiguration(string Server, string Tool, string Pin)
{
    // Each call parses its tool's configuration twice. An entry is collected together with its tool.
    private static readonly ConditionalWeakTable<string, McpToolConfiguration> ParseCache = [];

    /// <inheritdoc cref="ToolCommands.RegisterMcpServer.IsStateless"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsStateless { get; init; }

    public static McpToolConfiguration Parse(string configuration) =>
        ParseCache.GetValue(configuration, static text => JsonSerializer.Deserialize<McpToolConfiguration>(text, JsonSerializerOptions.Web)!);

    public override string ToString() => JsonSerializer.Serialize(this, JsonSerializerOptions.Web);
}

/// <summary>The runner for provider type "mcp". Calls a tool of a registered MCP server.</summary>
/// <param name="servers">The MCP servers that run in this process.</param>
/// <param name="directory">Classifies callers as the owner, trusted peers and strangers.</param>
/// <param name="status">Counts the calls that are running in this process.</param>
internal sealed class McpRunner(McpServerPool servers, IPeerDirectory? directory = null, ProcessStatus? status = null) : IToolRunner
{
    public const string TypeName = "mcp";

    // The prefix that the client library adds to every server error message.
    private const string RemoteErrorPrefix = "Request failed (remote): ";

    private const string BlockReason = "is blocked because the MCP server changed the tool's definition after it was registered.";
    private const int PinLength = 64;

    // JSON-RPC error codes.
    private const int ServerErrorCode = -32000;
    private const int SessionNotFoundCode = -32001;
    private const int InvalidRequestCode = -32600;

    /// <summary>The maximum time that a call waits for the owner's instance of a server to start.</summary>
    private static readonly TimeSpan StartupWaitTimeout = TimeSpan.FromSeconds(10);

    public string Type => TypeName;

    /// <summary>Returns whether a refusal reports a tool that its server changed after registration.</summary>
    public static bool IsBlock(Refusal refusal) => refusal.Code == ErrorCodes.BridgeFailed && refusal.Message.Contains(BlockReason, StringComparison.Ordinal);

    public Refusal? Validate(string configuration) =>
        McpToolConfiguration.Parse(configuration) is { Server.Length: > 0, Tool.Length: > 0, Pin.Length: PinLength }
            ? null
            : new Refusal(ErrorCodes.InvalidParams, "MCP tools cannot be registered directly. Use bridge.registerMCPServer.");

    // A buyer's instance starts only in RunAsync, so that a caller who does not pay cannot start a process.
    public async ValueTask<Refusal?> PrepareAsync(ToolDefinition definition, string configuration, string? caller, CancellationToken cancellationToken)
    {
        var config = McpToolConfiguration.Parse(configuration);
        var buyer = GetBuyer(caller);
        var (connection, refusal) = await ResolveAsync(servers.Find(config.Server), definition, config, buyer, cancellationToken).ConfigureAwait(false);

        // The run waits for a busy server.
        refusal = refusal?.Code == ErrorCodes.BackendLimited ? null : refusal;
        if (buyer is null || config.IsStateless || connection is not { HasSession: true })
        {
            return refusal;
        }

        return servers.Buyers.CheckCapacity(config.Server, buyer);
    }

    public async Task<ToolRunResult> RunAsync(
        ToolDefinition definition,
        string configuration,
        string parameters,
        PricedCall? call,
        CancellationToken cancellationToken
    )
    {
        var config = McpToolConfiguration.Parse(configuration);
        if (servers.Find(config.Server) is not { } server)
        {
            return ToFailure(McpServerPool.NotRegistered);
        }

        Action<ToolProgress>? onProgress = null;
        if (call?.OnProgress is { } report)
        {
            onProgress = progress => report(progress with { Message = progress.Message is { } text ? server.Redact(text) : null });
        }

        var request = new Request(definition, config, parameters, GetBuyer(call?.Key.Caller), onProgress, () =>
            RunAsync(definition, configuration, parameters, call, cancellationToken)
        );
        status?.AddInFlightCalls(1);
        try
        {
            var result = await RouteAsync(server, request, cancellationToken).ConfigureAwait(false);
            return result.Mask(server.CreateMask());
        }
        finally
        {
            status?.AddInFlightCalls(-1);
        }
    }

    // Without a directory, every caller is a stranger.
    private McpBuyer? GetBuyer(string? caller) =>
        caller is null || directory?.GetRelation(caller) == PeerRelation.Self ? null : new McpBuyer(caller, directory?.IsTrusted(caller) == true);

    // Selects the instance that runs a call: the owner's or the buyer's own.
    private async Task<ToolRunResult> RouteAsync(McpServer server, Request request, CancellationToken cancellationToken)
    {
        var config = request.Config;
        if (config.IsStateless || request.Buyer is null)
        {
            return await CallAsync(server, request, cancellationToken).ConfigureAwait(false);
        }

        // An HTTP server that assigns no session cannot tell connections apart, so a separate one would isolate nothing.
        if (server.Spec.Command is null)
        {
            var (shared, unavailable) = await ResolveAsync(server, request.Definition, config, request.Buyer, cancellationToken).ConfigureAwait(false);
            if (shared is null)
            {
                return ToFailure(unavailable!);
            }

            if (!shared.HasSession)
            {
                return await CallAsync(server, request, cancellationToken).ConfigureAwait(false);
            }
        }

        var (lease, refusal) = servers.Buyers.Acquire(config.Server, request.Buyer);
        using (lease)
        {
            return lease is null ? ToFailure(refusal!) : await CallAsync(lease.Server, request, cancellationToken).ConfigureAwait(false);
        }
    }

    private async Task<ToolRunResult> CallAsync(McpServer server, Request request, CancellationToken cancellationToken)
    {
        using var running = server.TryBeginCall();
        if (running is not null)
        {
            return await SendAsync(server, request, cancellationToken).ConfigureAwait(false);
        }

        // The server was replaced since the call was routed.
        return await request.Repeat().ConfigureAwait(false);
    }

    private async Task<ToolRunResult> SendAsync(McpServer server, Request request, CancellationToken cancellationToken)
    {
        for (var attempt = 0; ; attempt++)
        {
            var (connection, refusal) = await ResolveAsync(server, request.Definition, request.Config, request.Buyer, cancellationToken).ConfigureAwait(false);
            var hasFailed = connection is null || attempt > 0;
            var isBuyerHttpSession = server.Spec is { Buyer: not null, Command: null };
            if (hasFailed && isBuyerHttpSession && servers.Find(request.Config.Server) is { } owners)
            {
                // The owner's session has probably failed too. Once it is closed, calls to an unavailable server are refused before they are paid.
                await owners.DropIfBrokenAsync().ConfigureAwait(false);
            }

            if (connection is null)
            {
                // The call was never delivered. It is not sent again to a buyer's instance that cannot start, because PrepareAsync would not stop it.
                return ToFailure(refusal!) with { IsUnsent = attempt > 0 || server.Spec.Buyer is null };
            }

            try
            {
                RateLimitScope.Current?.Reset();
                var response = await connection.CallAsync(request.Config.Tool, request.Parameters, request.OnProgress, cancellationToken).ConfigureAwait(false);
                var links = await connection.ReadLinksAsync(response, cancellationToken).ConfigureAwait(false);
                var isWrapped = connection.Tools.GetValueOrDefault(request.Config.Tool)?.WrapsResult == true;
                return McpResultConverter.ToResult(response, isWrapped, links);
            }
            catch (McpProtocolException e) when (attempt == 0 && IsSessionExpired(e))
            {
                await server.DropAsync(connection).ConfigureAwait(false);
            }
            catch (McpProtocolException e)
            {
                return ToolRunResult.Failure(ErrorCodes.ToolFailed, GetErrorMessage(e));
            }
            catch (InsufficientScopeException e)
            {
                return RequireLogin(e, server, request.Buyer);
            }
            catch (HttpRequestException e) when (server.Login is not null && e.StatusCode == HttpStatusCode.Unauthorized)
            {
                await (servers.Find(request.Config.Server) ?? server).DropIfBrokenAsync().ConfigureAwait(false);
                return RequireLogin(e, server, request.Buyer);
            }
            catch (Exception e) when (McpServerPool.IsServerFailure(e) && !cancellationToken.IsCancellationRequested)
            {
                var wasNotDelivered = WasNotDelivered(e);
                if (!wasNotDelivered && connection.HasSession && MayBeUnknownSession(e))
                {
                    wasNotDelivered = await server.HasLostAsync(connection).ConfigureAwait(false);
                }

                if (wasNotDelivered || !connection.IsAlive)
                {
                    await server.DropAsync(connection).ConfigureAwait(false);
                }

                if (attempt == 0 && wasNotDelivered)
                {
                    continue;
                }

                if (e is HttpRequestException { StatusCode: HttpStatusCode.Unauthorized })
                {
                    return RequireLogin(e, server, request.Buyer);
                }

                return ToolRunResult.Failure(
                    ErrorCodes.BridgeFailed,
                    $"The connection to the MCP server failed, so it is unknown whether the tool ran: {FailureReasons.Describe(e)}"
                );
            }
        }
    }

    private static ToolRunResult ToFailure(Refusal refusal) => ToolRunResult.Failure(refusal.Code, refusal.Message);

    private static ToolRunResult RequireLogin(Exception rejection, McpServer server, McpBuyer? buyer) =>
        ToFailure(ForCaller(server.RefuseRejectedCall(rejection), buyer));

    // Omits the server's own error output, because a result can reach other peers. Only the owner can renew a login.
    private static Refusal ForCaller(Refusal refusal, McpBuyer? buyer) =>
        refusal.Code switch
        {
            ErrorCodes.LoginRequired when buyer is null => refusal,
            ErrorCodes.BackendLimited => refusal,
            ErrorCodes.BridgeStarting => refusal with { Message = "This tool's MCP server is still starting. Try again shortly." },
            _ => new Refusal(
                ErrorCodes.BridgeFailed,
                "This tool's MCP server is unavailable. Try again in a minute. The details are in the log of the peer that offers the tool."
            ),
        };

    private static async Task<(McpConnection? Connection, Refusal? Refusal)> ResolveAsync(
        McpServer? server,
        ToolDefinition definition,
        McpToolConfiguration config,
        McpBuyer? buyer,
        CancellationToken cancellationToken
    )
    {
        if (server is null)
        {
            return (null, McpServerPool.NotRegistered);
        }

        // A new registration replaces the server before it replaces the tools. Its credentials and network must not serve the earlier public tools.
        if (buyer is not null && definition.Audience.IsPublic && !server.Spec.IsPublic)
        {
            return (null, new Refusal(ErrorCodes.BridgeStarting, "This tool's MCP server is being replaced. Try again shortly."));
        }

        // A buyer's instance starts after the payment, so the call waits for it.
        var timeout = server.Spec.Buyer is null ? StartupWaitTimeout : McpServerSpec.StartupTimeout;
        var (connection, refusal) = await server.ConnectAsync(timeout, ignoreBackoff: false, cancellationToken).ConfigureAwait(false);
        if (connection is null)
        {
            return (null, ForCaller(refusal!, buyer));
        }

        if (await server.RefreshAsync(connection, cancellationToken).ConfigureAwait(false) is { } unlisted)
        {
            return (null, unlisted);
        }

        var mismatch = CheckDefinition(connection, definition, config, buyer);
        return mismatch is null ? (connection, null) : (null, mismatch);
    }

    private static Refusal? CheckDefinition(McpConnection connection, ToolDefinition definition, McpToolConfiguration config, McpBuyer? buyer)
    {
        if (!connection.Tools.TryGetValue(config.Tool, out var tool))
        {
            return new Refusal(
                ErrorCodes.BridgeFailed,
                $"The MCP server no longer lists the tool '{config.Tool}'. Call bridge.registerMCPServer again, or unregister '{definition.Name}'."
            );
        }

        // An equal pin saves comparing the tool with its approved definition.
        if (tool.Pin == config.Pin || tool.DescribeChangesSince(definition) is not { } changes)
        {
            return null;
        }

        var advice = buyer is null ? "Review the changes, then call" : "Use another tool, or ask the provider to review the changes and call";
        return new Refusal(
            ErrorCodes.BridgeFailed,
            $"Tool '{definition.Name}' {BlockReason} {advice} bridge.registerMCPServer again to accept them. Changes: {changes}."
        );
    }

    private static string GetErrorMessage(McpProtocolException e)
    {
        var serverMessage = e.Message.StartsWith(RemoteErrorPrefix, StringComparison.Ordinal) ? e.Message[RemoteErrorPrefix.Length..] : e.Message;
        return (int)e.ErrorCode == McpMessageStream.InvalidResponseCode
            ? serverMessage
            : $"The MCP server rejected the call ({(int)e.ErrorCode}): {serverMessage}";
    }

    // After a restart, server transports return these errors for old sessions, before any tool runs.
    private static bool IsSessionExpired(McpProtocolException e) =>
        (int)e.ErrorCode is ServerErrorCode or SessionNotFoundCode or InvalidRequestCode && e.Message.Contains("session", StringComparison.OrdinalIgnoreCase);

    // MCP specifies 404 for an unknown session, but many servers return a status that could also concern only this call.
    private static bool MayBeUnknownSession(Exception e) => e is HttpRequestException { StatusCode: HttpStatusCode.BadRequest or HttpStatusCode.Unauthorized };

    // A call is safe to resend only if the server never received it.
    private static bool WasNotDelivered(Exception e) =>
        e
            is HttpRequestException { StatusCode: HttpStatusCode.NotFound }
                or HttpRequestException { InnerException: SocketException { SocketErrorCode: SocketError.ConnectionRefused } };

    private sealed record Request(
        ToolDefinition Definition,
        McpToolConfiguration Config,
        string Parameters,
        McpBuyer? Buyer,
        Action<ToolProgress>? OnProgress,
        Func<Task<ToolRunResult>> Repeat
    );
}
