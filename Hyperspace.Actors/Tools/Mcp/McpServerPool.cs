using System.Collections.Concurrent;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.RateLimits;
using Hyperspace.Actors.Tools.Mcp.OAuth;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using ModelContextProtocol;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>
/// The pool of this peer's MCP servers, by key. Each server has a main instance, which lists the tools and serves the calls of this peer's owner.
/// </summary>
/// <param name="time">The time provider.</param>
/// <param name="sandbox">The sandbox for stdio servers.</param>
/// <param name="warn">Receives a warning, with secrets redacted, when a server fails to start.</param>
/// <param name="beginWork">Reports the progress of a server's startup.</param>
internal sealed class McpServerPool(TimeProvider time, McpSandbox sandbox, Action<string>? warn = null, BeginWork? beginWork = null) : IAsyncDisposable
{
    private readonly ConcurrentDictionary<string, McpServer> _servers = new(StringComparer.Ordinal);
    private McpBuyerInstances? _buyers;
    private object? _buyersGate;

    /// <summary>The refusal for a call to a server that is not in the pool.</summary>
    public static Refusal NotRegistered { get; } =
        new(ErrorCodes.BridgeFailed, "This tool's MCP server is no longer registered. Call bridge.registerMCPServer again.");

    /// <summary>The OAuth logins, or null if this process connects to no remote servers.</summary>
    public McpLoginStore? Logins { get; init; }

    /// <summary>The buyers' instances of the stateful servers.</summary>
    public McpBuyerInstances Buyers =>
        LazyInitializer.EnsureInitialized(ref _buyers, ref _buyersGate, () => new McpBuyerInstances(time, CreateForBuyer) { Warn = warn });

    /// <summary>The sandbox for stdio servers.</summary>
    public McpSandbox Sandbox => sandbox;

    /// <summary>The keys of the servers in the pool.</summary>
    public IReadOnlyCollection<string> Keys => [.. _servers.Keys];

    /// <summary>The callback invoked with a server's key and tools after the server starts and whenever its tool list changes.</summary>
    public Action<string, IReadOnlyCollection<McpTool>>? OnToolsListed { get; set; }

    /// <summary>
    /// Adds a server to the pool without starting it. Tool configurations refer to the server by its key. If the pool already has this server with different
    /// settings or another login, the old instances finish their calls and are replaced.
    /// </summary>
    public void Add(McpServerSpec spec)
    {
        var key = spec.Key;
        var known = _servers.GetValueOrDefault(key);
        var login = FindLogin(spec);
        if (known is null || !known.Spec.IsSame(spec) || known.Login != login)
        {
            // The old instance retires only once new calls find its replacement.
            var retirement = new TaskCompletionSource<Task>();
            var previous = retirement.Task.Unwrap();
            _servers[key] = new McpServer(spec, sandbox, login, time, previous, tools => OnToolsListed?.Invoke(key, tools), warn ?? (_ => { }), beginWork)
            {
                OnChallenge = challenge => Logins?.AddChallenge(spec.Endpoint!, challenge),
            };
            _buyers?.Retire(key);
            retirement.SetResult(known?.RetireAsync() ?? Task.CompletedTask);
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

    /// <summary>Returns whether a server is connected and can be called immediately.</summary>
    public bool IsConnected(string key) => _servers.TryGetValue(key, out var server) && server.IsConnected;

    /// <summary>Checks a server's health by requesting its tool list. The request is sent even if the server is already connected.</summary>
    public async Task<McpServerStatus> CheckAsync(string key, string name)
    {
        if (!_servers.TryGetValue(key, out var server))
        {
            return new McpServerStatus(name);
        }

        return await server.CheckAsync(name).ConfigureAwait(false);
    }

    /// <summary>Returns whether the last attempt to connect to a server failed.</summary>
    public bool IsFailing(string key) => _servers.TryGetValue(key, out var server) && server.IsFailing;

    /// <summary>Returns the owner's instance of a server, or null if the server is not in the pool.</summary>
    public McpServer? Find(string key) => _servers.GetValueOrDefault(key);

    /// <summary>Stores a server's OAuth login, and reconnects the servers that use it. Returns a refusal, or null on success.</summary>
    public Refusal? StoreLogin(string url, string login)
    {
        var endpoint = Uri.TryCreate(url, UriKind.Absolute, out var parsed) ? parsed : null;
        if (McpLoginStore.ValidateUrl(endpoint) is { } invalid)
        {
            return invalid;
        }

        if (Logins!.Put(endpoint!, login) is { } refusal)
        {
            return refusal;
        }

        foreach (var server in _servers.Values.Where(server => server.Login != FindLogin(server.Spec)).ToList())
        {
            Add(server.Spec);
            Start(server.Spec.Key);
        }

        return null;
    }

    /// <summary>Deletes a server's OAuth login, unless another server uses it.</summary>
    public void RemoveLogin(string key)
    {
        if (Find(key) is { Login: { } login } server && _servers.Values.Count(other => other.Login == login) == 1)
        {
            Logins!.Remove(server.Spec.Endpoint!);
        }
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

        using var limits = new RateLimitScope(timeout, time, cancellationToken);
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
        catch (Exception e) when (IsServerFailure(e) && limits.HasFailed)
        {
            return (null, limits.Limit!.ToRefusal(time.GetUtcNow()));
        }
        catch (Exception e) when (IsServerFailure(e) && !cancellationToken.IsCancellationRequested)
        {
            var needsLogin = McpServerHandshake.IsAuthenticationFailure(e) && !server.Spec.HasAuthorizationHeader;
            var code = needsLogin ? ErrorCodes.LoginRequired : ErrorCodes.BridgeFailed;
            var reason = server.Redact(McpServerHandshake.DescribeFailure(e, server.Login));
            return (null, new Refusal(code, $"Could not list the MCP server's tools: {reason}"));
        }
    }

    /// <summary>Removes a server from the pool and stops its processes.</summary>
    public async Task RemoveAsync(string key)
    {
        if (_servers.TryRemove(key, out var server))
        {
            await Task.WhenAll(server.DisposeAsync().AsTask(), _buyers?.StopAsync(key) ?? Task.CompletedTask).ConfigureAwait(false);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_servers.Keys.ToList().ConvertAll(RemoveAsync)).ConfigureAwait(false);
        if (_buyers is { } buyers)
        {
            await buyers.DisposeAsync().ConfigureAwait(false);
        }
    }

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
                or InvalidDataException
                or TimeoutException
                or OperationCanceledException
                or ArgumentException
                or InvalidOperationException
                or NotSupportedException;

    private McpLogin? FindLogin(McpServerSpec spec) => spec is { Endpoint: { } endpoint, HasAuthorizationHeader: false } ? Logins?.Find(endpoint) : null;

    // Only the owner's instance reports tools, because a buyer could change the list of its own instance.
    private McpServer? CreateForBuyer(string key, McpBuyer buyer, Task previous)
    {
        if (Find(key) is not { } owners)
        {
            return null;
        }

        var spec = owners.Spec with { Buyer = buyer };
        return new McpServer(spec, sandbox, owners.Login, time, previous, _ => { }, warn ?? (_ => { }), beginWork: null) { OnChallenge = owners.OnChallenge };
    }
}
