using System.Net.Sockets;
using System.Security.Authentication;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Actors.Tools.Mcp.Standby;

namespace Hyperspace.Actors.Tools.Members;

/// <summary>
/// Runs MCP tool calls in a follower process on behalf of the leader process of the same peer. Connects to the address that the leader advertises.
/// </summary>
/// <param name="status">Provides the leader's address and tracks the number of calls running in this process.</param>
/// <param name="dataDirectory">The data directory, which holds the certificate that a peer's processes use to authenticate each other.</param>
/// <param name="time">The time provider.</param>
/// <param name="warn">Receives warnings, with secrets redacted.</param>
public sealed class StandbyWorker(ProcessStatus status, string dataDirectory, TimeProvider time, Action<string> warn) : IAsyncDisposable
{
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(4);
    private readonly CancellationTokenSource _stop = new();
    private Task _running = Task.CompletedTask;
    private int _failures;

    /// <summary>Starts the worker. Call this method only once.</summary>
    public void Begin() => _running = Task.Run(RunAsync);

    /// <summary>Signals the worker to cancel its running calls and stop its servers.</summary>
    public Task CancelAsync() => _stop.CancelAsync();

    /// <summary>
    /// Stops the worker and waits a limited time for it to finish. The wait is limited because this process may be about to become the leader. A child process
    /// that an MCP server left behind must not delay that takeover.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        await CancelAsync().ConfigureAwait(false);
        await Task.WhenAny(_running, Task.Delay(StopTimeout, time)).ConfigureAwait(false);
        if (!_running.IsCompleted)
        {
            warn($"The tools running in this follower process did not stop within {StopTimeout.TotalSeconds:0} s.");
            return;
        }

        if (_running.Exception is { InnerException: { } failure })
        {
            warn($"The tools running in this follower process did not shut down cleanly: {failure.Message}");
        }

        _stop.Dispose();
    }

    private async Task RunAsync()
    {
        while (!_stop.IsCancellationRequested)
        {
            if (status.LeaderAddress is { } address)
            {
                try
                {
                    await ServeAsync(address).ConfigureAwait(false);
                }
                catch (Exception e) when (e is IOException or SocketException or AuthenticationException or OperationCanceledException)
                {
                    var reason = e is OperationCanceledException ? $"the connection timed out after {ConnectTimeout.TotalSeconds:0} s" : e.Message;

                    // Warn only on the third failure, because a failover may be in progress.
                    if (!_stop.IsCancellationRequested && ++_failures == 3)
                    {
                        warn($"This process runs no tools because it could not connect to the leader at {address}. Reason: {reason}");
                    }
                }
            }

            await Task.Delay(Pause, time, _stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task ServeAsync(string address)
    {
        using var certificate = ClusterCertificate.LoadOrCreate(dataDirectory, time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token);
        limit.CancelAfter(ConnectTimeout);
        await using var tls = await ClusterConnection.OpenAsync(address, certificate, null, limit.Token).ConfigureAwait(false);
        await using var link = new StandbyLink(tls, time);
        using var close = _stop.Token.Register(link.Close);

        // The leader can change while the link to the previous leader is still open.
        await using var moved = time.CreateTimer(_ => CloseIfMoved(), null, Pause, Pause);
        _failures = 0;
        await new StandbyCalls(link, status, new McpSandbox(dataDirectory), time, warn).ServeAsync().ConfigureAwait(false);

        void CloseIfMoved()
        {
            if (status.LeaderAddress is { } now && now != address)
            {
                link.Close();
            }
        }
    }
}
