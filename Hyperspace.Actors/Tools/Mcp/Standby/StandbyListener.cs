using System.Globalization;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Akka.Event;
using Hyperspace.Actors.Cluster.Forwarding;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Tools.Common;

namespace Hyperspace.Actors.Tools.Mcp.Standby;

/// <summary>
/// Where the process that runs a peer takes connections of those that stand by: one of each for tools, and those that agents made there to the peer's API.
/// </summary>
internal sealed class StandbyListener(StandbyProcesses processes, ProcessStatus status, TimeProvider time, ILoggingAdapter log) : IAsyncDisposable
{
    private ClusterListener? _listener;

    /// <summary>Listens. The others read in the database where.</summary>
    /// <exception cref="IOException">The address can't be used; says what to do.</exception>
    public static StandbyListener Open(
        ClusterEndpoint endpoint,
        X509Certificate2 certificate,
        StandbyProcesses processes,
        ProcessStatus status,
        TimeProvider time,
        ILoggingAdapter log
    )
    {
        try
        {
            var standby = new StandbyListener(processes, status, time, log);
            standby._listener = new ClusterListener(
                endpoint,
                ClusterCertificate.Server(certificate, ForwardedConnection.Protocol),
                standby.ServeAsync,
                time,
                log
            );
            status.Address = string.Create(CultureInfo.InvariantCulture, $"{endpoint.Host}:{standby._listener.Port}");
            log.Info("Processes that stand by connect to {0}: they run tools for this one, and agents there reach its API", status.Address);
            return standby;
        }
        catch (SocketException e)
        {
            throw new IOException(
                $"Processes that stand by can't be served at {endpoint.Host}:{endpoint.Port}: {e.Message}. Name another address with --cluster-listen.",
                e
            );
        }
    }

    /// <inheritdoc/>
    public ValueTask DisposeAsync() => _listener?.DisposeAsync() ?? default;

    private async Task ServeAsync(SslStream tls, IPEndPoint from, CancellationToken closing)
    {
        if (tls.NegotiatedApplicationProtocol == ForwardedConnection.Protocol)
        {
            await ForwardedConnection.ServeAsync(tls, status.Api, closing).ConfigureAwait(false);
            return;
        }

        await using var link = new StandbyLink(tls, time);
        using var close = closing.Register(link.Close);
        var process = new StandbyProcess(link, time);
        if (!processes.TryAdd(process))
        {
            log.Warning("A process that stands by runs no tools, since {0} others do", ToolLimits.StandbyProcesses);
            return;
        }

        log.Info("A process that stands by runs tools, too: {0}", from);
        try
        {
            await process.ListenAsync().ConfigureAwait(false);
        }
        finally
        {
            processes.Remove(process);
        }

        log.Info("A process that stood by runs no tools any more: {0}", from);
    }
}
