using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.RateLimits;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Mcp.OAuth;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>
/// Manages the connection to one MCP server. The connection is opened on first use and reopened after a failure. Once the server begins starting, the startup
/// continues even if callers stop waiting. After repeated failures, the server is not restarted for every call. Instead, restarts back off exponentially from 1
/// s to 30 s.
/// </summary>
/// <param name="spec">The server's connection settings.</param>
/// <param name="sandbox">The sandbox for a stdio server.</param>
/// <param name="login">The OAuth login of an HTTP server, or null if it has none.</param>
/// <param name="time">The time provider.</param>
/// <param name="previous">Completes when the instance that this one replaces has stopped. Two instances must not run concurrently.</param>
/// <param name="onToolsListed">Invoked whenever the tool list changes.</param>
/// <param name="warn">Receives a warning, with secrets redacted, when the server fails to start.</param>
/// <param name="beginWork">Reports startup progress. Launchers such as npx download the server first, which can be slow.</param>
internal sealed class McpServer(
    McpServerSpec spec,
    McpSandbox sandbox,
    McpLogin? login,
    TimeProvider time,
    Task previous,
    Action<IReadOnlyCollection<McpTool>> onToolsListed,
    Action<string> warn,
    BeginWork? beginWork
) : IAsyncDisposable
{
    private static readonly TimeSpan InitialBackoff = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan CheckTimeout = TimeSpan.FromSeconds(3);

    // The time between handshakes with a server whose limit does not end by itself, such as an empty account.
    private static readonly TimeSpan LimitRetryDelay = TimeSpan.FromSeconds(10);

    // Not cached for a login, whose tokens are renewed.
    private CredentialMask? _mask;
    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _stopping = new();
    private readonly InFlightCalls _calls = new();
    private McpConnection? _connection;
    private McpServerHandshake? _handshake;
    private Task _opening = Task.CompletedTask;
    private string _lastError = "";
    private string _lastRejection = "";
    private bool _requiresCredentials;
    private int _failures;
    private DateTimeOffset _retryAt;

    // The latest limit that a handshake has met. The task completes when the current handshake meets its first.
    private volatile RateLimit? _limit;
    private TaskCompletionSource _limited = new();
    private bool _hasFailedByLimit;

    /// <summary>The server's connection settings.</summary>
    public McpServerSpec Spec => spec;

    /// <summary>The OAuth login of an HTTP server, or null if it has none.</summary>
    public McpLogin? Login => login;

    /// <summary>Receives the challenges with which an HTTP server rejects requests.</summary>
    public Action<McpChallenge> OnChallenge { get; init; } = _ => { };

    /// <summary>The reason why a stdio server runs without a sandbox. Null if the server is sandboxed or the user disabled the sandbox.</summary>
    public string? MissingSandboxReason => spec is { Command: not null, Sandbox: not { IsDisabled: true } } ? Bubblewrap.UnavailableReason : null;

    /// <summary>Whether the server is connected.</summary>
    public bool IsConnected
    {
        get
        {
            lock (_gate)
            {
                return _connection is { IsAlive: true };
            }
        }
    }

    /// <summary>The server's tools, or null if the server is not connected.</summary>
    public IReadOnlyCollection<McpTool>? Tools
    {
        get
        {
            lock (_gate)
            {
                return _connection is { IsAlive: true } live ? [.. live.Tools.Values] : null;
            }
        }
    }

    /// <summary>Whether the last connection attempt failed.</summary>
    public bool IsFailing
    {
        get
        {
            lock (_gate)
            {
                return _failures > 0;
            }
        }
    }

    /// <summary>Creates the mask for the server's credentials, including those of its login.</summary>
    public CredentialMask CreateMask()
    {
        if (spec.Command is null && login is not null)
        {
            return spec.CreateMask(login.Secrets);
        }

        return _mask ??= spec.CreateMask(spec.Command is null ? [] : NetworkVariables.GetPasswords(Environment.GetEnvironmentVariable));
    }

    /// <summary>Masks the server's credentials in text that the server produced.</summary>
    public string Redact(string text) => CreateMask().Apply(text);

    /// <summary>
    /// Returns the open connection, starting the server if necessary, or a refusal if the server is unavailable. The current <see cref="RateLimitScope"/> sets
    /// the time to wait for a server that returns status 429.
    /// </summary>
    /// <param name="timeout">The maximum time to wait for the server to start.</param>
    /// <param name="ignoreBackoff">Whether to start the server even during the backoff after a failure.</param>
    /// <param name="cancellationToken">Cancels the wait, but not the server's startup.</param>
    public async Task<(McpConnection? Connection, Refusal? Refusal)> ConnectAsync(TimeSpan timeout, bool ignoreBackoff, CancellationToken cancellationToken)
    {
        while (true)
        {
            var (connection, refusal) = await TryConnectAsync(timeout, ignoreBackoff, cancellationToken).ConfigureAwait(false);
            if (refusal?.Code != ErrorCodes.BackendLimited || !await TryPauseAsync(_limit!, cancellationToken).ConfigureAwait(false))
            {
                return (connection, refusal);
            }
        }
    }

    /// <summary>Updates a connection's tool list if it is due. Returns a refusal if the server reported a change and the new list is unavailable.</summary>
    public async Task<Refusal?> RefreshAsync(McpConnection connection, CancellationToken cancellationToken)
    {
        while (!await connection.RefreshAsync(cancellationToken).ConfigureAwait(false))
        {
            if (connection.ListLimit is not { } limit)
            {
                return new(ErrorCodes.BridgeFailed, "The MCP server reported that its tools changed, but did not return the new list. Try again shortly.");
            }

            if (!await TryPauseAsync(limit, cancellationToken).ConfigureAwait(false))
            {
                return limit.ToRefusal(time.GetUtcNow());
            }
        }

        return null;
    }

    private static async Task<bool> TryPauseAsync(RateLimit limit, CancellationToken cancellationToken) =>
        RateLimitScope.Current is { } scope && await scope.TryPauseAsync(limit, cancellationToken).ConfigureAwait(false);

    private async Task<(McpConnection? Connection, Refusal? Refusal)> TryConnectAsync(TimeSpan timeout, bool ignoreBackoff, CancellationToken cancellationToken)
    {
        Task opening;
        Task limited;
        lock (_gate)
        {
            if (_connection is { IsAlive: true } live)
            {
                return (live, null);
            }

            if (_stopping.IsCancellationRequested)
            {
                return (null, new Refusal(ErrorCodes.BridgeFailed, "The MCP server is shutting down. Try again shortly."));
            }

            if (_opening.IsCompleted)
            {
                if (!ignoreBackoff && _retryAt > time.GetUtcNow())
                {
                    return (null, CreateRefusal($"This peer will try to connect again after {_retryAt:O}."));
                }

                var broken = _connection;
                _connection = null;
                _handshake = new McpServerHandshake(spec, sandbox, login, time, onToolsListed, OnCancelFailed, OnChallenge);
                _limited = new(TaskCreationOptions.RunContinuationsAsynchronously);
                _opening = Task.Run(() => OpenAsync(_handshake, broken, _limited), CancellationToken.None);
                _opening.OnFailure(e => warn($"Failed to start the MCP server {spec.Label}: {Redact(e.Message)}"));
            }

            opening = _opening;
            limited = _limited.Task;
        }

        try
        {
            await Task.WhenAny(opening, limited).Unwrap().WaitAsync(timeout, time, cancellationToken).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            return (null, new Refusal(ErrorCodes.BridgeStarting, $"{DescribeStartup()} Try again shortly."));
        }

        lock (_gate)
        {
            if (_connection is { } connection)
            {
                return (connection, null);
            }

            return (null, opening.IsCompleted ? CreateRefusal("Check its command or URL.") : CreateLimitRefusal());
        }
    }

    /// <summary>
    /// Checks the server's health by requesting its tool list. The request is sent even if the server is already connected, because this peer's credentials for
    /// the server may have expired.
    /// </summary>
    /// <param name="name">The server name to report in the status.</param>
    public async Task<McpServerStatus> CheckAsync(string name)
    {
        var (connection, refusal) = await ConnectAsync(CheckTimeout, ignoreBackoff: false, CancellationToken.None).ConfigureAwait(false);
        if (connection is null)
        {
            lock (_gate)
            {
                return refusal!.Code == ErrorCodes.BridgeStarting || (refusal.Code == ErrorCodes.BackendLimited && _limit!.IsBusy)
                    ? new McpServerStatus(name, StartingFor: _handshake!.Elapsed)
                    : new McpServerStatus(name, _lastError, _requiresCredentials) { LoginCommand = login?.Command };
            }
        }

        using var limit = new CancellationTokenSource(CheckTimeout, time);
        using var once = new RateLimitScope(TimeSpan.Zero, time, limit.Token);
        try
        {
            await connection.RelistAsync(limit.Token).ConfigureAwait(false);
            return new McpServerStatus(name) { MissingSandboxReason = MissingSandboxReason };
        }
        catch (Exception e) when (McpServerPool.IsServerFailure(e) && once.Limit is { IsBusy: true })
        {
            return new McpServerStatus(name);
        }
        catch (Exception e) when (McpServerPool.IsServerFailure(e))
        {
            var reason = limit.IsCancellationRequested
                ? $"The server did not respond within {CheckTimeout.TotalSeconds:0} s."
                : McpServerHandshake.DescribeFailure(e, login);
            return new McpServerStatus(name, Redact(reason), McpServerHandshake.IsAuthenticationFailure(e)) { LoginCommand = login?.Command };
        }
    }

    /// <summary>Returns the refusal for a call whose credentials the server rejected, and logs it, because a buyer does not receive its reason.</summary>
    public Refusal RefuseRejectedCall(Exception rejection)
    {
        var reason = Redact(McpServerHandshake.DescribeFailure(rejection, login, McpLoginStore.GetResource(spec.Endpoint!)));
        if (Interlocked.Exchange(ref _lastRejection, reason) != reason)
        {
            warn($"MCP server {spec.Label} rejected a call: {reason}");
        }

        return new Refusal(ErrorCodes.LoginRequired, reason);
    }

    /// <summary>Closes a failed connection. Does nothing if a new connection has already replaced it.</summary>
    public async Task DropAsync(McpConnection failed)
    {
        lock (_gate)
        {
            if (!ReferenceEquals(_connection, failed))
            {
                return;
            }

            _connection = null;
        }

        await failed.DisposeAsync().ConfigureAwait(false);
    }

    /// <summary>Checks the server's current connection, and then returns whether the given connection has been closed or replaced.</summary>
    public async Task<bool> HasLostAsync(McpConnection connection)
    {
        await DropIfBrokenAsync().ConfigureAwait(false);
        return !ReferenceEquals(_connection, connection);
    }

    /// <summary>Requests the tool list, and closes the connection if the server is unreachable or rejects the request.</summary>
    public async Task DropIfBrokenAsync()
    {
        if (_connection is not { } connection)
        {
            return;
        }

        using var limit = new CancellationTokenSource(CheckTimeout, time);
        using var once = new RateLimitScope(TimeSpan.Zero, time, limit.Token);
        try
        {
            await connection.RelistAsync(limit.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (McpServerPool.IsServerFailure(e))
        {
            // A slow or busy server keeps its session and the state in it.
            if (!limit.IsCancellationRequested && once.Limit is null)
            {
                await DropAsync(connection).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Counts a call as running until the result is disposed. Returns null if this instance has been replaced.</summary>
    public IDisposable? TryBeginCall() => _calls.TryBegin();

    /// <summary>Stops a replaced instance when its calls have finished, or after <see cref="ToolLimits.ShutdownGracePeriod"/>.</summary>
    public async Task RetireAsync()
    {
        await _calls.StopAsync(ToolLimits.ShutdownGracePeriod, time).ConfigureAwait(false);
        await DisposeAsync().ConfigureAwait(false);
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        await previous.ConfigureAwait(false);
        await _opening.ConfigureAwait(false);
        if (_connection is { } connection)
        {
            await DropAsync(connection).ConfigureAwait(false);
        }

        _stopping.Dispose();
    }

    private Refusal CreateRefusal(string advice)
    {
        if (_hasFailedByLimit)
        {
            return CreateLimitRefusal();
        }

        return _requiresCredentials && !spec.HasAuthorizationHeader
            ? new Refusal(ErrorCodes.LoginRequired, _lastError)
            : new Refusal(ErrorCodes.BridgeFailed, $"The MCP server is unavailable. {advice} Last error: {_lastError}");
    }

    private Refusal CreateLimitRefusal() => _limit!.ToRefusal(time.GetUtcNow());

    private string DescribeStartup()
    {
        var stderrNote = _handshake!.StderrTail is { Length: > 0 } stderr ? $" Last output: {Redact(stderr)}" : "";
        return spec.Command is null
            ? $"The MCP server at {spec.Label} has not responded after {_handshake.Elapsed.TotalSeconds:0} s. Still waiting."
            : $"The MCP server {spec.Label} is still starting after {_handshake.Elapsed.TotalSeconds:0} s. "
                + $"The process is running and may be downloading dependencies.{stderrNote}";
    }

    private async Task OpenAsync(McpServerHandshake handshake, McpConnection? broken, TaskCompletionSource limited)
    {
        await previous.ConfigureAwait(false);
        if (broken is not null)
        {
            await broken.DisposeAsync().ConfigureAwait(false);
        }

        if (spec.Buyer is null && MissingSandboxReason is { } reason)
        {
            warn($"MCP server {spec.Label} runs without a sandbox and can read this peer's keys. {reason}");
        }

        using var limit = new CancellationTokenSource(McpServerSpec.StartupTimeout, time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, _stopping.Token);
        using var work = beginWork?.Invoke(
            spec.Command is null ? $"Connecting to the MCP server at {spec.Label}" : $"Starting the MCP server {spec.Label}, which may download dependencies",
            () => Redact(handshake.StderrTail)
        );

        // The connection's background requests inherit this scope, instead of that of the call that started the handshake.
        using var requests = new RateLimitScope(McpServerSpec.StartupTimeout, time, linked.Token)
        {
            Partition = "",
            OnLimited = met =>
            {
                _limit = met;
                limited.TrySetResult();
            },
        };
        try
        {
            var connection = await handshake.OpenAsync(linked.Token).ConfigureAwait(false);
            lock (_gate)
            {
                _connection = connection;
                _failures = 0;
            }
        }
        catch (Exception e) when (McpServerPool.IsServerFailure(e) && requests.HasFailed)
        {
            OnOpenLimited(requests.Limit!);
        }
        catch (Exception e) when (McpServerPool.IsServerFailure(e))
        {
            OnOpenFailed(e, hasTimedOut: limit.IsCancellationRequested);
        }
    }

    // Status 429 is no failure of the server, so its tools stay offered.
    private void OnOpenLimited(RateLimit limit)
    {
        lock (_gate)
        {
            _hasFailedByLimit = true;
            _requiresCredentials = false;
            _lastError = CreateLimitRefusal().Message;
            _retryAt = limit.IsBusy ? limit.RetryAt : time.GetUtcNow() + LimitRetryDelay;
        }
    }

    private void OnCancelFailed(Exception e) => warn($"Failed to cancel a request to the MCP server {spec.Label}: {Redact(e.Message)}");

    private void OnOpenFailed(Exception e, bool hasTimedOut)
    {
        lock (_gate)
        {
            _lastError = Redact(hasTimedOut ? $"The server did not respond within {McpServerSpec.StartupTimeout.TotalMinutes:0} minutes." : e.Message);
            _hasFailedByLimit = false;
            _requiresCredentials = e.InnerException is { } last && McpServerHandshake.IsAuthenticationFailure(last);
            _retryAt = time.GetUtcNow() + ExponentialBackoff.GetDelay(InitialBackoff, _failures, MaxBackoff);
            _failures++;
        }

        if (!_stopping.IsCancellationRequested)
        {
            warn(
                spec.Buyer is null || _requiresCredentials
                    ? $"MCP server {spec.Label} is unavailable: {_lastError}"
                    : $"A buyer's instance of MCP server {spec.Label} did not start. If it cannot run twice, import it with --stateless. {_lastError}"
            );
        }
    }
}
