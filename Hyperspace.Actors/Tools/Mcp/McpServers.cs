using System.Collections.Concurrent;
using System.Text.Json;
using Hyperspace.Actors.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using ModelContextProtocol;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>The MCP servers of this peer by their keys, each with one connection.</summary>
/// <param name="time">The time.</param>
/// <param name="warn">Receives why a server can't be used, in a sentence without secrets.</param>
/// <param name="begin">Tells others how long a start takes.</param>
internal sealed class McpServers(TimeProvider time, Action<string>? warn = null, BeginWork? begin = null) : IAsyncDisposable
{
    /// <summary>How long a call waits for a server that is starting.</summary>
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<string, McpServer> _servers = new(StringComparer.Ordinal);

    /// <summary>The servers that are known.</summary>
    public IReadOnlyCollection<string> Keys => [.. _servers.Keys];

    /// <summary>Receives each list of a server's tools that differs from the one before it, also the first after a start.</summary>
    public Action<string, IReadOnlyCollection<McpTool>>? Listed { get; set; }

    /// <summary>Makes a server known; its key is what runner configurations name. Nothing is started yet. Other secrets than before mean a new start.</summary>
    public void Add(McpServerSpec spec)
    {
        var key = spec.Key;
        var known = _servers.GetValueOrDefault(key);
        if (known?.Spec.IsSame(spec) != true)
        {
            var previous = known?.DisposeAsync().AsTask() ?? Task.CompletedTask;
            _servers[key] = new McpServer(spec, time, previous, tools => Listed?.Invoke(key, tools), warn ?? (_ => { }), begin);
        }
    }

    /// <summary>Starts a server, and nobody waits for it; of one that runs <see cref="Listed"/> is told what it lists.</summary>
    public void Start(string key)
    {
        if (_servers[key].Tools is { } tools)
        {
            Listed?.Invoke(key, tools);
        }
        else
        {
            _ = _servers[key].ConnectAsync(TimeSpan.Zero, insist: false, CancellationToken.None);
        }
    }

    /// <summary>How a server is reached; null: it is not known.</summary>
    public McpServerSpec? SpecOf(string key) => _servers.GetValueOrDefault(key)?.Spec;

    /// <summary>Whether a server can be called at once.</summary>
    public bool IsConnected(string key) => _servers.TryGetValue(key, out var server) && server.IsConnected;

    /// <summary>How a server does: one that is connected is asked for its tools now.</summary>
    public async Task<McpServerStatus> CheckAsync(string key, string name) =>
        _servers.TryGetValue(key, out var server) ? await server.CheckAsync(name).ConfigureAwait(false) : new McpServerStatus(name);

    /// <summary>Whether a server could not be reached when that was tried last.</summary>
    public bool IsFailing(string key) => _servers.TryGetValue(key, out var server) && server.IsFailing;

    /// <summary>
    /// The live connection of a server for a call, or why there is none. What a server says of itself is not told here: callers are
    /// strangers, too.
    /// </summary>
    public async Task<(McpConnection? Connection, Refusal? Refusal)> ConnectAsync(string key, CancellationToken cancellationToken)
    {
        if (!_servers.TryGetValue(key, out var server))
        {
            return (null, new Refusal(ErrorCodes.BridgeFailed, "The MCP server of this tool is not registered any more; call bridge.registerMCPServer again."));
        }

        var (connection, refusal) = await server.ConnectAsync(CallTimeout, insist: false, cancellationToken).ConfigureAwait(false);
        if (connection is null)
        {
            return (
                null,
                refusal! with
                {
                    Message =
                        refusal.Code == ErrorCodes.BridgeStarting
                            ? "The MCP server of this tool is still starting; try again in a moment."
                            : "The MCP server of this tool can't be used now; try again in a minute. Its peer's log says why.",
                }
            );
        }

        return await connection.RefreshAsync(cancellationToken).ConfigureAwait(false)
            ? (connection, null)
            : (null, new Refusal(ErrorCodes.BridgeFailed, "The MCP server said that its tools changed, and does not say how; try again in a moment."));
    }

    /// <summary>The server with what it lists now, for a registration; or why it can't be had, in its own words.</summary>
    /// <param name="key">The server, made known before.</param>
    /// <param name="timeout">How long to wait for it to start.</param>
    /// <param name="cancellationToken">Ends the waiting.</param>
    public async Task<(McpConnection? Connection, Refusal? Refusal)> ListAsync(string key, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (!_servers.TryGetValue(key, out var server))
        {
            return (null, new Refusal(ErrorCodes.Conflict, "The MCP server was removed while it was being registered; register it again."));
        }

        var before = server.IsConnected;
        var (connection, refusal) = await server.ConnectAsync(timeout, insist: true, cancellationToken).ConfigureAwait(false);
        if (connection is null || !before)
        {
            return (connection, refusal);
        }

        try
        {
            await connection.RelistAsync(cancellationToken).ConfigureAwait(false);
            return (connection, null);
        }
        catch (Exception e) when (IsServerFailure(e) && !cancellationToken.IsCancellationRequested)
        {
            return (null, new Refusal(ErrorCodes.BridgeFailed, $"The MCP server does not list its tools: {server.Spec.Redact(e.Message)}"));
        }
    }

    /// <summary>Closes a connection that failed, unless another has replaced it already.</summary>
    public Task DropAsync(string key, McpConnection failed) => _servers.TryGetValue(key, out var server) ? server.DropAsync(failed) : Task.CompletedTask;

    /// <summary>Forgets a server and ends its process.</summary>
    public async Task RemoveAsync(string key)
    {
        if (_servers.TryRemove(key, out var server))
        {
            await server.DisposeAsync().ConfigureAwait(false);
        }
    }

    public async ValueTask DisposeAsync() => await Task.WhenAll(_servers.Keys.ToList().ConvertAll(RemoveAsync)).ConfigureAwait(false);

    /// <summary>
    /// True for the ways in which a connection or a server's answer fails; anything else is a defect of ours. The client
    /// library throws argument exceptions for tools whose schema is not that of an object.
    /// </summary>
    internal static bool IsServerFailure(Exception e) =>
        e
            is IOException
                or HttpRequestException
                or McpException
                or JsonException
                or FormatException
                or TimeoutException
                or OperationCanceledException
                or ArgumentException
                or InvalidOperationException
                or NotSupportedException;
}
