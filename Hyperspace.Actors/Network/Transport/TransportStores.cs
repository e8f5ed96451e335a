using Hyperspace.Actors.Runtime.Persistence;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>Declares the persistent data of the network transport.</summary>
public static class TransportStores
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest =>
        new(
            new DataFile(PeersFile.FileName, DataFileUses.Backup | DataFileUses.Failover),
            new DataFile(PeersFile.NetworkFileName, DataFileUses.Backup | DataFileUses.Failover),
            new DataFile(RelayUsageFile.FileName, DataFileUses.Backup | DataFileUses.Failover),
            new DataFile(RoutingTableFile.FileName, DataFileUses.Local),
            new DataFile(RoutingTableFile.NetworkFileName, DataFileUses.Local),
            new DataFile(BootstrapSources.FileName, DataFileUses.Local),
            new DataFile(RoutingTableFile.PublicDhtFileName, DataFileUses.Backup | DataFileUses.Failover)
        );
}
