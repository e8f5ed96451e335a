using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Persistence;

namespace Hyperspace.Actors.Guard.Sharing;

/// <summary>Declares the file that lists the data that has left this peer.</summary>
public static class SharingStores
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest =>
        new(
            new DataFile(SharedLogStore.FileName, DataFileUses.Backup, DataFileKind.Database)
            {
                Owner = Component.Records,
                SharedTables = () => SharedLogStore.Shared,
            }
        );
}
