using System.Net.Sockets;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Libp2p.Rpc;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Process;

/// <summary>
/// Logs the failure of any task that nothing awaited, including those of libraries and of types without a log. The runtime reports such a failure only when
/// it collects the task, so prefer <see cref="TaskLogging"/>.
/// </summary>
internal sealed class UnobservedTaskLogger : IDisposable
{
    private readonly ILogger _log;

    public UnobservedTaskLogger(ILogger log)
    {
        _log = log;
        TaskScheduler.UnobservedTaskException += OnUnobserved;
    }

    public void Dispose() => TaskScheduler.UnobservedTaskException -= OnUnobserved;

    private void OnUnobserved(object? sender, UnobservedTaskExceptionEventArgs failure)
    {
        // An abandoned read or request ends with one of these when its connection closes, which any remote peer can cause.
        var error = failure.Exception.InnerException;
        var isRoutine = error is OperationCanceledException or ObjectDisposedException or IOException or SocketException or TimeoutException or RpcException;
        _log.Log(isRoutine ? LogLevel.Debug : LogLevel.Warning, error, "A background task failed.");
    }
}
