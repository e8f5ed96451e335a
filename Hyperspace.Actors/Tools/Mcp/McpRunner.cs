using System.Net;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Actors.Tools.Mcp.Standby;
using Hyperspace.Actors.Tools.Mcp.Standby.Wire;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;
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

    /// <summary>Whether the MCP server keeps no state between calls. If so, this peer's follower processes can run their own instances of the server.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsStateless { get; init; }

    public static McpToolConfiguration Parse(string configuration) =>
        ParseCache.GetValue(configuration, static text => JsonSerializer.Deserialize<McpToolConfiguration>(text, JsonSerializerOptions.Web)!);

    public override string ToString() => JsonSerializer.Serialize(this, JsonSerializerOptions.Web);
}

/// <summary>
/// The runner for provider type "mcp". Calls a tool of a registered MCP server, either in this process or in one of this peer's follower processes.
/// </summary>
/// <param name="servers">The MCP servers that run in this process.</param>
/// <param name="processes">Selects the process that runs each call.</param>
internal sealed class McpRunner(McpServerPool servers, StandbyProcesses processes) : IToolRunner
{
    public const string TypeName = "mcp";

    // The prefix that the client library adds to every server error message.
    private const string RemoteErrorPrefix = "Request failed (remote): ";

    public string Type => TypeName;

    public Refusal? Validate(string configuration) =>
        McpToolConfiguration.Parse(configuration) is { Server.Length: > 0, Tool.Length: > 0, Pin.Length: 64 }
            ? null
            : new Refusal(ErrorCodes.InvalidParams, "MCP tools cannot be registered directly. Use bridge.registerMCPServer.");

    public async ValueTask<Refusal?> PrepareAsync(ToolDefinition definition, string configuration, CancellationToken cancellationToken) =>
        (await ResolveAsync(definition, McpToolConfiguration.Parse(configuration), cancellationToken).ConfigureAwait(false)).Refusal;

    public async Task<ToolRunResult> RunAsync(ToolDefinition definition, string configuration, string parameters, CancellationToken cancellationToken)
    {
        var config = McpToolConfiguration.Parse(configuration);
        var mask = servers.FindSpec(config.Server)?.CreateMask();
        var run = await CallAsync(definition, config, parameters, cancellationToken).ConfigureAwait(false);
        return mask is null ? run : run.Mask(mask);
    }

    private async Task<ToolRunResult> CallAsync(ToolDefinition definition, McpToolConfiguration config, string parameters, CancellationToken cancellationToken)
    {
        using var place = processes.Take(config.IsStateless ? config.Server : null);
        if (place.Process is { } other)
        {
            if (
                servers.FindSpec(config.Server) is { } spec
                && await other.RunAsync(config.Server, CreateStandbyCall(spec, config, parameters), cancellationToken).ConfigureAwait(false) is { } run
            )
            {
                return run;
            }

            place.ComeBack();
        }

        for (var attempt = 0; ; attempt++)
        {
            var (connection, refusal) = await ResolveAsync(definition, config, cancellationToken).ConfigureAwait(false);
            if (connection is null)
            {
                return ToolRunResult.Failure(refusal!.Code, refusal.Message);
            }

            try
            {
                return McpResultConverter.ToResult(await connection.CallAsync(config.Tool, parameters, cancellationToken).ConfigureAwait(false));
            }
            catch (McpProtocolException e) when (attempt == 0 && IsSessionExpired(e))
            {
                await servers.DropAsync(config.Server, connection).ConfigureAwait(false);
            }
            catch (McpProtocolException e)
            {
                return ToolRunResult.Failure(ErrorCodes.ToolFailed, GetErrorMessage(e));
            }
            catch (Exception e) when (McpServerPool.IsServerFailure(e) && !cancellationToken.IsCancellationRequested)
            {
                var wasNotDelivered = WasNotDelivered(e);
                if (wasNotDelivered || !connection.IsAlive)
                {
                    await servers.DropAsync(config.Server, connection).ConfigureAwait(false);
                }

                if (attempt == 0 && wasNotDelivered)
                {
                    continue;
                }

                return ToolRunResult.Failure(
                    ErrorCodes.BridgeFailed,
                    $"The connection to the MCP server failed, so it is unknown whether the tool ran: {FailureReasons.Describe(e)}"
                );
            }
        }
    }

    private async Task<(McpConnection? Connection, Refusal? Refusal)> ResolveAsync(
        ToolDefinition definition,
        McpToolConfiguration config,
        CancellationToken cancellationToken
    )
    {
        var (connection, refusal) = await servers.ConnectAsync(config.Server, cancellationToken).ConfigureAwait(false);
        if (connection is null)
        {
            return (null, refusal);
        }

        if (!connection.Tools.TryGetValue(config.Tool, out var tool))
        {
            return (
                null,
                new Refusal(
                    ErrorCodes.BridgeFailed,
                    $"The MCP server no longer lists the tool '{config.Tool}'. Call bridge.registerMCPServer again, or unregister '{definition.Name}'."
                )
            );
        }

        // Earlier builds computed pins differently, so on a mismatch compare against the approved definition.
        return tool.Pin == config.Pin || tool.DescribeChangesSince(definition) is not { } changes
            ? (connection, null)
            : (
                null,
                new Refusal(
                    ErrorCodes.BridgeFailed,
                    $"Tool '{definition.Name}' is blocked because the MCP server changed the tool's definition after it was registered. "
                        + $"Review the changes, then call bridge.registerMCPServer again to accept them. Changes: {changes}."
                )
            );
    }

    private static StandbyCall CreateStandbyCall(McpServerSpec spec, McpToolConfiguration config, string parameters) =>
        new()
        {
            Url = spec.Url,
            Args = { spec.Args },
            Env = { spec.Env.ToDictionary() },
            Sandbox = spec.Sandbox.ToEntry(),
            Tool = config.Tool,
            Pin = config.Pin,
            Parameters = parameters,
            Traceparent = TraceContext.Current ?? "",
        };

    private static string GetErrorMessage(McpProtocolException e)
    {
        var serverMessage = e.Message.StartsWith(RemoteErrorPrefix, StringComparison.Ordinal) ? e.Message[RemoteErrorPrefix.Length..] : e.Message;
        return (int)e.ErrorCode == McpMessageStream.InvalidResponseCode
            ? serverMessage
            : $"The MCP server rejected the call ({(int)e.ErrorCode}): {serverMessage}";
    }

    // After a restart, server transports return these errors for old sessions, before any tool runs.
    private static bool IsSessionExpired(McpProtocolException e) =>
        (int)e.ErrorCode is -32000 or -32001 && e.Message.Contains("session", StringComparison.OrdinalIgnoreCase);

    // A call is safe to resend only if the server never received it.
    private static bool WasNotDelivered(Exception e) =>
        e
            is HttpRequestException { StatusCode: HttpStatusCode.NotFound }
                or HttpRequestException { InnerException: SocketException { SocketErrorCode: SocketError.ConnectionRefused } };
}
