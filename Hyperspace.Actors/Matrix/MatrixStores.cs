using Hyperspace.Actors.Common;
using Hyperspace.Actors.Persistence;

namespace Hyperspace.Actors.Matrix;

/// <summary>Declares the data that the capability search persists.</summary>
public static class MatrixStores
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest =>
        new(
            new DataFile(MatrixStore.FileName, DataFileUses.Backup, DataFileKind.Database) { Owner = Primitive.Matrix, SharedTables = () => MatrixStore.Shared }
        );
}
