using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Persistence;

namespace Hyperspace.Actors.Memory;

/// <summary>Declares the persistent data of the distributed memory.</summary>
public static class MemoryStores
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest =>
        new(
            new DataFile(NoteStore.FileName, DataFileUses.Backup, DataFileKind.Database) { Owner = Component.Memory, SharedTables = () => NoteStore.Shared },
            new DataFile(NoteEncryption.FileName, DataFileUses.Backup | DataFileUses.Export)
            {
                EnsureCreated = directory => NoteEncryption.LoadOrCreate(directory).Dispose(),
                DescribeLoss = NoteEncryption.DescribeLoss,
            }
        );
}
