using Hyperspace.Actors.Persistence;

namespace Hyperspace.Actors.Matrix;

/// <summary>Declares the data that the capability search persists.</summary>
public static class MatrixStores
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest =>
        new(new DataFile(MatrixStore.FileName, DataFileUses.Backup, DataFileKind.Database) { SharedTables = () => MatrixStore.Shared });
}
