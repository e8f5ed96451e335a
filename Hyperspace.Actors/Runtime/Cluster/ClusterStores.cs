using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Runtime.Cluster;

/// <summary>Declares the files in the data directory that a peer needs when it uses a database or runs as several processes.</summary>
public static class ClusterStores
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest =>
        new(
            new DataFile(ClusterCertificate.FileName, DataFileUses.Backup | DataFileUses.Export)
            {
                EnsureCreated = directory => ClusterCertificate.LoadOrCreate(directory, RealTime.Clock).Dispose(),
            },
            new DataFile(DatabaseOptions.MarkerFileName, DataFileUses.Backup | DataFileUses.Export)
        );
}
