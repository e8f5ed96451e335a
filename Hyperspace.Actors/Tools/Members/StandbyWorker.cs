using System.Net.Sockets;
using System.Security.Authentication;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Mcp.Standby;

namespace Hyperspace.Actors.Tools.Members;

/// <summary>Runs calls of MCP servers for the process that runs the peer, while this one stands by: connects wherever that one says it listens.</summary>
/// <param name="status">Where it listens, and how many calls run here.</param>
/// <param name="dataDirectory">Has the certificate by which the processes of a peer know each other.</param>
/// <param name="time">The clock.</param>
/// <param name="warn">Told what does not work, in a sentence without secrets.</param>
public sealed class StandbyWorker(ProcessStatus status, string dataDirectory, TimeProvider time, Action<string> warn) : IAsyncDisposable
{
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(4);
    private readonly CancellationTokenSource _stop = new();
    private Task _running = Task.CompletedTask;
    private int _failures;

    /// <summary>Begins, once.</summary>
    public void Begin() => _running = Task.Run(RunAsync);

    /// <summary>Has it end: calls that run here are broken off, and their servers end.</summary>
    public Task CancelAsync() => _stop.CancelAsync();

    /// <summary>Waits until it has ended, for a while: a server that leaves a process behind must not hold up the peer that starts here.</summary>
    public async ValueTask DisposeAsync()
    {
        await CancelAsync().ConfigureAwait(false);
        await Task.WhenAny(_running, Task.Delay(StopTimeout, time)).ConfigureAwait(false);
        if (!_running.IsCompleted)
        {
            warn($"Tools that ran here have not ended within {StopTimeout.TotalSeconds:0} s.");
            return;
        }

        if (_running.Exception is { InnerException: { } failure })
        {
            warn($"Tools that ran here did not end in order: {failure.Message}");
        }

        _stop.Dispose();
    }

    private async Task RunAsync()
    {
        while (!_stop.IsCancellationRequested)
        {
            if (status.ActiveAddress is { } address)
            {
                try
                {
                    await ServeAsync(address).ConfigureAwait(false);
                }
                catch (Exception e) when (e is IOException or SocketException or AuthenticationException or OperationCanceledException)
                {
                    var reason = e is OperationCanceledException ? $"it does not answer within {ConnectTimeout.TotalSeconds:0} s" : e.Message;

                    // The first time, another process may just be taking over.
                    if (!_stop.IsCancellationRequested && ++_failures == 3)
                    {
                        warn($"This process runs no tools for the one at {address}: {reason}");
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

        // Another process may run the peer now, while the link to the former one lasts.
        await using var moved = time.CreateTimer(_ => CloseIfMoved(), null, Pause, Pause);
        _failures = 0;
        await new StandbyCalls(link, status, time, warn).ServeAsync().ConfigureAwait(false);

        void CloseIfMoved()
        {
            if (status.ActiveAddress is { } now && now != address)
            {
                link.Close();
            }
        }
    }
}
