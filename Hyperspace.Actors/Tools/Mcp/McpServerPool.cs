using System.Collections.Concurrent;
using System.Text.Json;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using ModelContextProtocol;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>The pool of this peer's MCP servers. Each server is identified by a key and has one connection.</summary>
/// <param name="time">The time provider.</param>
/// <param name="sandbox">The sandbox for stdio servers.</param>
/// <param name="warn">Receives a warning, with secrets redacted, when a server fails to start.</param>
/// <param name="beginWork">Reports the progress of a server's startup.</param>
internal sealed class McpServerPool(TimeProvider time, McpSandbox sandbox, Action<string>? warn = null, BeginWork? beginWork = null) : IAsyncDisposable
{
    /// <summary>The maximum time that a call waits for a server to start.</summary>
    private static readonly TimeSpan StartupWaitTimeout = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<string, McpServer> _servers = new(StringComparer.Ordinal);

    /// <summary>The sandbox for stdio servers.</summary>
    public McpSandbox Sandbox => sandbox;

    /// <summary>The keys of the servers in the pool.</summary>
    public IReadOnlyCollection<string> Keys => [.. _servers.Keys];

    /// <summary>The callback invoked with a server's key and tools after the server starts and whenever its tool list changes.</summary>
    public Action<string, IReadOnlyCollection<McpTool>>? OnToolsListed { get; set; }

    /// <summary>
    /// Adds a server to the pool without starting it. Tool configurations refer to the server by its key. If the pool already has this server with different
    /// settings, the old instance is stopped and replaced.
    /// </summary>
    public void Add(McpServerSpec spec)
    {
        var key = spec.Key;
        var known = _servers.GetValueOrDefault(key);
        if (known?.Spec.IsSame(spec) != true)
        {
            var previous = known?.DisposeAsync().AsTask() ?? Task.CompletedTask;
            _servers[key] = new McpServer(spec, sandbox, time, previous, tools => OnToolsListed?.Invoke(key, tools), warn ?? (_ => { }), beginWork);
        }
    }

    /// <summary>Starts a server in the background. If the server is already running, invokes <see cref="OnToolsListed"/> with its current tools.</summary>
    public void Start(string key)
    {
        if (_servers[key].Tools is { } tools)
        {
            OnToolsListed?.Invoke(key, tools);
        }
        else
        {
            _ = _servers[key].ConnectAsync(TimeSpan.Zero, ignoreBackoff: false, CancellationToken.None);
        }
    }

    /// <summary>Returns a server's connection settings, or null if the server is not in the pool.</summary>
    public McpServerSpec? FindSpec(string key) => _servers.GetValueOrDefault(key)?.Spec;

    /// <summary>Returns whether a server is connected and can be called immediately.</summary>
    public bool IsConnected(string key) => _servers.TryGetValue(key, out var server) && server.IsConnected;

    /// <summary>Checks a server's health by requesting its tool list. The request is sent even if the server is already connected.</summary>
    public async Task<McpServerStatus> CheckAsync(string key, string name) =>
        _servers.TryGetValue(key, out var server) ? await server.CheckAsync(name).ConfigureAwait(false) : new McpServerStatus(name);

    /// <summary>Returns whether the last attempt to connect to a server failed.</summary>
    public bool IsFailing(string key) => _servers.TryGetValue(key, out var server) && server.IsFailing;

    /// <summary>
    /// Returns a server's connection for a tool call, or a refusal. The refusal omits the server's own error output, because the caller may be untrusted.
    /// </summary>
    public async Task<(McpConnection? Connection, Refusal? Refusal)> ConnectAsync(string key, CancellationToken cancellationToken)
    {
        if (!_servers.TryGetValue(key, out var server))
        {
            return (null, new Refusal(ErrorCodes.BridgeFailed, "This tool's MCP server is no longer registered. Call bridge.registerMCPServer again."));
        }

        var (connection, refusal) = await server.ConnectAsync(StartupWaitTimeout, ignoreBackoff: false, cancellationToken).ConfigureAwait(false);
        if (connection is null)
        {
            return (
                null,
                refusal! with
                {
                    Message =
                        refusal.Code == ErrorCodes.BridgeStarting
                            ? "This tool's MCP server is still starting. Try again shortly."
                            : "This tool's MCP server is unavailable. Try again in a minute. The details are in the log of the peer that offers the tool.",
                }
            );
        }

        return await connection.RefreshAsync(cancellationToken).ConfigureAwait(false)
            ? (connection, null)
            : (
                null,
                new Refusal(ErrorCodes.BridgeFailed, "The MCP server reported that its tools changed, but did not return the new list. Try again shortly.")
            );
    }

    /// <summary>
    /// Connects to a server and fetches its current tools so that they can be registered. On failure, returns a refusal that includes the server's error.
    /// </summary>
    /// <param name="key">The key of a server that was already added to the pool.</param>
    /// <param name="timeout">The maximum time to wait for the server to start.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async Task<(McpConnection? Connection, Refusal? Refusal)> ListAsync(string key, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (!_servers.TryGetValue(key, out var server))
        {
            return (null, new Refusal(ErrorCodes.Conflict, "The MCP server was removed during registration. Register it again."));
        }

        var wasConnected = server.IsConnected;
        var (connection, refusal) = await server.ConnectAsync(timeout, ignoreBackoff: true, cancellationToken).ConfigureAwait(false);
        if (connection is null || !wasConnected)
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
            return (null, new Refusal(ErrorCodes.BridgeFailed, $"Could not list the MCP server's tools: {server.Spec.Redact(e.Message)}"));
        }
    }

    /// <summary>Closes a failed connection. Does nothing if a new connection has already replaced it.</summary>
    public Task DropAsync(string key, McpConnection failed) => _servers.TryGetValue(key, out var server) ? server.DropAsync(failed) : Task.CompletedTask;

    /// <summary>Removes a server from the pool and stops its process.</summary>
    public async Task RemoveAsync(string key)
    {
        if (_servers.TryRemove(key, out var server))
        {
            await server.DisposeAsync().ConfigureAwait(false);
        }
    }

    public async ValueTask DisposeAsync() => await Task.WhenAll(_servers.Keys.ToList().ConvertAll(RemoveAsync)).ConfigureAwait(false);

    /// <summary>
    /// Returns whether an exception was caused by the connection or the server's response. Any other exception is a bug in this peer. Argument exceptions also
    /// count as server failures. The MCP client library throws them when a server lists a tool whose schema does not describe an object.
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
