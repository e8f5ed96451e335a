using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Persistence;

namespace Hyperspace.Actors.Matrix;

/// <summary>Declares the data that the capability search persists.</summary>
public static class MatrixStores
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest =>
        new(
            new DataFile(MatrixStore.FileName, DataFileUses.Backup, DataFileKind.Database) { Owner = Component.Matrix, SharedTables = () => MatrixStore.Shared }
        );
}
