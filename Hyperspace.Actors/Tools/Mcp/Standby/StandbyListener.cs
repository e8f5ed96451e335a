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
/// The listener in the leader process that accepts connections from follower processes. Each follower opens one connection on which it receives tool calls.
/// Followers also forward the API connections that they receive from agents to this listener.
/// </summary>
internal sealed class StandbyListener(StandbyProcesses processes, ProcessStatus status, TimeProvider time, ILoggingAdapter log) : IAsyncDisposable
{
    private ClusterListener? _listener;

    /// <summary>Starts listening. Followers read the listener's address from the database.</summary>
    /// <exception cref="IOException">The address cannot be bound. The message includes the remedy.</exception>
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
                ClusterCertificate.CreateServerOptions(certificate, ForwardedConnection.Protocol),
                standby.ServeAsync,
                time,
                log
            );
            status.Address = string.Create(CultureInfo.InvariantCulture, $"{endpoint.Host}:{standby._listener.Port}");
            log.Info("Listening on {0} for followers, which run tools and forward API connections", status.Address);
            return standby;
        }
        catch (SocketException e)
        {
            throw new IOException(
                $"Could not listen for followers on {endpoint.Host}:{endpoint.Port}. Specify another address with --cluster-listen. Reason: {e.Message}",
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
            log.Warning("Standby worker rejected: the maximum of {0} workers is already connected", ToolLimits.StandbyProcesses);
            return;
        }

        log.Info("Standby worker connected: {0}", from);
        try
        {
            await process.ListenAsync().ConfigureAwait(false);
        }
        finally
        {
            processes.Remove(process);
        }

        log.Info("Standby worker disconnected: {0}", from);
    }
}
