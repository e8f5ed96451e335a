using Hyperspace.Actors.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>
/// One server: its connection, opened when it is first needed and again after it broke. It starts in its own time, whoever waits for it;
/// one that keeps failing is left alone for a while (1 s, doubling to 30 s) instead of being started at each call.
/// </summary>
/// <param name="spec">How it is reached.</param>
/// <param name="time">The time.</param>
/// <param name="previous">Ends when the server that this one replaces is gone: two may not run beside each other.</param>
/// <param name="listed">Receives each list of tools that differs from the one before it.</param>
/// <param name="warn">Receives why it can't be used, in a sentence without secrets.</param>
/// <param name="begin">Tells others how long a start takes: programs like npx download the server first.</param>
internal sealed class McpServer(
    McpServerSpec spec,
    TimeProvider time,
    Task previous,
    Action<IReadOnlyCollection<McpTool>> listed,
    Action<string> warn,
    BeginWork? begin
) : IAsyncDisposable
{
    private static readonly TimeSpan LongestPause = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan CheckTimeout = TimeSpan.FromSeconds(3);

    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _stopping = new();
    private McpConnection? _connection;
    private McpStart? _start;
    private Task _opening = Task.CompletedTask;
    private string _lastError = "";
    private bool _wantsCredentials;
    private int _failures;
    private DateTimeOffset _retryAt;

    /// <summary>How it is reached.</summary>
    public McpServerSpec Spec => spec;

    /// <summary>True while there is a live connection.</summary>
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

    /// <summary>What it lists; null while there is no live connection.</summary>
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

    /// <summary>True when it could not be reached when that was tried last.</summary>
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

    /// <summary>The live connection, or why there is none.</summary>
    /// <param name="timeout">How long to wait for a server that is starting.</param>
    /// <param name="insist">True also starts one that failed a moment ago.</param>
    /// <param name="cancellationToken">Ends the waiting, not the start.</param>
    public async Task<(McpConnection? Connection, Refusal? Refusal)> ConnectAsync(TimeSpan timeout, bool insist, CancellationToken cancellationToken)
    {
        Task opening;
        lock (_gate)
        {
            if (_connection is { IsAlive: true } live)
            {
                return (live, null);
            }

            if (_stopping.IsCancellationRequested)
            {
                return (null, new Refusal(ErrorCodes.BridgeFailed, "The MCP server is being ended; try again in a moment."));
            }

            if (_opening.IsCompleted)
            {
                if (!insist && _retryAt > time.GetUtcNow())
                {
                    return (null, new Refusal(ErrorCodes.BridgeFailed, $"The MCP server can't be used; it is tried again after {_retryAt:O}: {_lastError}"));
                }

                var broken = _connection;
                _connection = null;
                _start = new McpStart(spec, time, listed);
                _opening = Task.Run(() => OpenAsync(_start, broken), CancellationToken.None);
            }

            opening = _opening;
        }

        try
        {
            await opening.WaitAsync(timeout, time, cancellationToken).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            return (null, new Refusal(ErrorCodes.BridgeStarting, $"{Waiting()} Try again in a moment."));
        }

        lock (_gate)
        {
            return _connection is { } connection
                ? (connection, null)
                : (null, new Refusal(ErrorCodes.BridgeFailed, $"The MCP server can't be used; check its command or address: {_lastError}"));
        }
    }

    /// <summary>How it does: one that is connected is asked for its tools now, as its credentials may have run out since.</summary>
    /// <param name="name">What it is called.</param>
    public async Task<McpServerStatus> CheckAsync(string name)
    {
        var (connection, refusal) = await ConnectAsync(CheckTimeout, insist: false, CancellationToken.None).ConfigureAwait(false);
        if (connection is null)
        {
            lock (_gate)
            {
                return refusal!.Code == ErrorCodes.BridgeStarting
                    ? new McpServerStatus(name, StartingFor: _start!.Elapsed)
                    : new McpServerStatus(name, _lastError, _wantsCredentials);
            }
        }

        using var limit = new CancellationTokenSource(CheckTimeout, time);
        try
        {
            await connection.RelistAsync(limit.Token).ConfigureAwait(false);
            return new McpServerStatus(name);
        }
        catch (Exception e) when (McpServers.IsServerFailure(e))
        {
            var reason = limit.IsCancellationRequested ? $"It does not answer within {CheckTimeout.TotalSeconds:0} s." : McpStart.ReasonOf(e);
            return new McpServerStatus(name, spec.Redact(reason), McpStart.WantsCredentials(e));
        }
    }

    /// <summary>Closes a connection that failed, unless another has replaced it already.</summary>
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

    private string Waiting()
    {
        var words = _start!.LastWords is { Length: > 0 } said ? $" It said last: {spec.Redact(said)}" : "";
        return spec.Command is null
            ? $"The MCP server at {spec.Label} has not answered for {_start.Elapsed.TotalSeconds:0} s; it is still waited for."
            : $"The MCP server {spec.Label} is still starting after {_start.Elapsed.TotalSeconds:0} s; it runs, and may be downloading what it needs.{words}";
    }

    private async Task OpenAsync(McpStart start, McpConnection? broken)
    {
        await previous.ConfigureAwait(false);
        if (broken is not null)
        {
            await broken.DisposeAsync().ConfigureAwait(false);
        }

        using var limit = new CancellationTokenSource(McpServerSpec.LongestStart, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, _stopping.Token);
        using var work = begin?.Invoke(
            spec.Command is null ? $"Reaching the MCP server at {spec.Label}" : $"Starting the MCP server {spec.Label}, which may download what it needs",
            () => spec.Redact(start.LastWords)
        );
        try
        {
            var connection = await start.OpenAsync(either.Token).ConfigureAwait(false);
            lock (_gate)
            {
                (_connection, _failures) = (connection, 0);
            }
        }
        catch (Exception e) when (McpServers.IsServerFailure(e))
        {
            lock (_gate)
            {
                _lastError = spec.Redact(
                    limit.IsCancellationRequested ? $"it did not answer within {McpServerSpec.LongestStart.TotalMinutes:0} minutes" : e.Message
                );
                _wantsCredentials = e.InnerException is { } last && McpStart.WantsCredentials(last);
                _retryAt = time.GetUtcNow() + TimeSpan.FromSeconds(Math.Min(LongestPause.TotalSeconds, Math.Pow(2, _failures++)));
            }

            if (!_stopping.IsCancellationRequested)
            {
                warn($"The MCP server {spec.Label} can't be used: {_lastError}");
            }
        }
    }
}
