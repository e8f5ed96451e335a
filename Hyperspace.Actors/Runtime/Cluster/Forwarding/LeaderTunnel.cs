using System.Security.Cryptography.X509Certificates;
using Akka.Actor;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Runtime.Cluster.Forwarding;

/// <summary>Connects to the leader's remote listener without joining its cluster. The connections carry only HTTP, so the builds may differ.</summary>
/// <param name="leader">The leader.</param>
/// <param name="dataDirectory">The data directory that contains the cluster certificate.</param>
/// <param name="follower">The name of this process.</param>
public sealed class LeaderTunnel(LeaderEntry leader, string dataDirectory, string follower) : IDisposable
{
    private readonly X509Certificate2 _certificate = ClusterCertificate.LoadOrCreate(dataDirectory, RealTime.Clock);
    private readonly Address _address = Address.Parse(leader.Address);

    /// <summary>Opens a connection.</summary>
    /// <inheritdoc cref="ClusterConnection.OpenAsync" path="/exception"/>
    public async ValueTask<Stream> ConnectAsync(CancellationToken cancellationToken) =>
        await ForwardedConnection
            .OpenAsync($"{_address.Host}:{_address.Port}", _certificate, ClusterConnection.AgentProtocol, follower, cancellationToken)
            .ConfigureAwait(false);

    /// <inheritdoc/>
    public void Dispose() => _certificate.Dispose();
}
