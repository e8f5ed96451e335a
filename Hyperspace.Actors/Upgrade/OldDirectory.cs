using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Persistence;
using Hyperspace.Actors.Records;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Upgrade;

/// <summary>Recognizes a data directory from before <see cref="DataState"/> existed.</summary>
public static class OldDirectory
{
    /// <summary>The name of the automatic backup in the data directory.</summary>
    public const string BackupFileName = "before-upgrade.zip";

    /// <summary>The name of the file with the saved network mode.</summary>
    public const string NetworkMode = "network-mode";

    /// <summary>The name of the file with the arguments of the last start.</summary>
    public const string StartOptions = "start-options";

    /// <summary>The files that belong in a backup of such a directory, and that the upgrade deletes.</summary>
    public static IReadOnlyList<DataFile> Files =>
        [new(NetworkMode), new(StartOptions), new("circles.db", Kind: DataFileKind.Database), new("learning.db", Kind: DataFileKind.Database)];

    /// <summary>Returns a directory's <see cref="DataVersion"/> without changing its data. A new directory has the current version.</summary>
    /// <exception cref="InvalidDataException">The file that shows the version is damaged.</exception>
    public static int GetVersion(string directory)
    {
        // Only a current directory has a record store, so losing the version file never repeats the upgrade.
        return DataState.Read(directory) is { } state ? state.Version
            : Has(RecordStore.FileName) ? DataVersion.Current
            : Has("memory.db") ? (HasLatestIndex(Path.Combine(directory, "memory.db")) ? DataVersion.Upgradable : 0)
            : Has(NetworkMode) || Has(StartOptions) ? DataVersion.Upgradable
            : JournalAccess.HasJournalFiles(directory) && Has(IdentityStore.KeyFile) ? 0
            : DataVersion.Current;

        bool Has(string name) => File.Exists(Path.Combine(directory, name));
    }

    // Commit 0b5bf91a stored no version. This index is the latest addition to a schema that each of its starts applies.
    private static bool HasLatestIndex(string path)
    {
        try
        {
            using var file = new SqliteConnection(new SqliteConnectionStringBuilder { DataSource = path, Pooling = false }.ToString());
            file.Open();
            using var index = new SqliteCommand("SELECT 1 FROM sqlite_master WHERE name = 'grants_by_expiry'", file);
            return index.ExecuteScalar() is not null;
        }
        catch (SqliteException e)
        {
            throw new InvalidDataException($"Cannot read {path}. Restore it from a backup, or move it elsewhere to lose its notes. Reason: {e.Message}", e);
        }
    }
}
