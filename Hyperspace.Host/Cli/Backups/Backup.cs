using System.IO.Compression;
using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Actors.Recursive;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Host.Common;
using Hyperspace.Host.Process;
using Hyperspace.Libp2p;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Host.Cli.Backups;

/// <summary>The manifest of a backup archive, which identifies the peer and the time of the backup.</summary>
/// <param name="Version">The <see cref="DataVersion"/>.</param>
/// <param name="PeerId">The ID of the peer that was backed up.</param>
/// <param name="CreatedAt">The time at which the backup started.</param>
internal sealed record BackupManifest(int Version, string PeerId, DateTimeOffset CreatedAt)
{
    /// <summary>The PostgreSQL database that held the peer's data, without its password, or null if the peer had none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Database { get; init; }

    /// <summary>The journals that a restore replaced in the peer's existing directory. Empty if the whole backup was restored.</summary>
    internal IReadOnlyList<string> ReplacedJournals { get; init; } = [];

    /// <summary>The IDs of the open tasks that a restore canceled.</summary>
    internal IReadOnlyList<string> CanceledTasks { get; init; } = [];
}

/// <summary>
/// Backs up a data directory (keys, settings and databases) to a ZIP archive, and restores it from such an archive. Each database is copied with SQLite's
/// online backup, so the peer can keep running and writing. The payments database is copied last, so that it contains every payment that the other databases
/// refer to. A peer that uses PostgreSQL is first converted to an ordinary data directory, so every archive restores to a peer without a database.
/// </summary>
internal static class Backup
{
    private const string ManifestName = "backup.json";
    private const string SnapshotFolderPrefix = ".backup-";
    private static readonly IReadOnlyList<DataFile> Files = PeerStores.All.GetFiles(DataFileUses.Backup);

    /// <summary>Writes a backup of a data directory. The peer may be running.</summary>
    /// <param name="dataDirectory">The data directory to back up.</param>
    /// <param name="archive">The stream to write the archive to. The stream does not need to be seekable.</param>
    /// <param name="onProgress">A callback that receives each file's name and size in bytes before the file is copied.</param>
    /// <param name="cancellationToken">A token that cancels the backup.</param>
    /// <param name="database">The peer's database. It is required, and used, only if the peer's data has moved to a database.</param>
    /// <exception cref="CommandException">The directory contains no peer, or its data cannot be read.</exception>
    public static async Task<BackupManifest> WriteAsync(
        string dataDirectory,
        Stream archive,
        Action<string, long> onProgress,
        CancellationToken cancellationToken,
        DatabaseUrl? database = null
    )
    {
        if (!File.Exists(Path.Combine(dataDirectory, IdentityStore.KeyFile)))
        {
            throw new CommandException($"No peer found in {dataDirectory}. Specify the peer's data directory with --data.");
        }

        DataVersionCheck.ThrowIfUnusable(dataDirectory);
        var manifest = new BackupManifest(DataVersion.Current, GetPeerId(dataDirectory), RealTime.Clock.GetUtcNow());
        DeleteAbandonedSnapshots(dataDirectory);
        var snapshotFolder = Directory.CreateDirectory(Path.Combine(dataDirectory, $"{SnapshotFolderPrefix}{Guid.NewGuid():N}"));
        try
        {
            var directory = dataDirectory;
            if (File.Exists(Path.Combine(dataDirectory, DatabaseOptions.MarkerFileName)))
            {
                directory = Path.Combine(snapshotFolder.FullName, "peer");
                await Task.Run(() => ClusterBackup.Write(dataDirectory, manifest.PeerId, database, directory, cancellationToken), cancellationToken);
                manifest = manifest with { Database = database!.ToString() };
            }

            await using var zip = await ZipArchive.CreateAsync(archive, ZipArchiveMode.Create, leaveOpen: true, null, cancellationToken);
            await using (var entry = await zip.CreateEntry(ManifestName).OpenAsync(cancellationToken))
            {
                await JsonSerializer.SerializeAsync(entry, manifest, JsonSerializerOptions.Web, cancellationToken);
            }

            // The folders are listed again, because the databases can name files that arrived during the backup.
            foreach (var (name, isSqlite) in ListExistingFiles(directory, [.. Files, .. Files.Where(file => file.Kind == DataFileKind.Folder)]).Distinct())
            {
                var file = new FileInfo(Path.Combine(directory, name));
                onProgress(name, file.Length);
                var source = file.FullName;
                var options = new FileStreamOptions();
                if (isSqlite)
                {
                    source = await Task.Run(() => DataFile.SnapshotDatabase(file.FullName, snapshotFolder.FullName), cancellationToken);
                    options.Options = FileOptions.DeleteOnClose;
                }

                await using var from = new FileStream(source, options);
                await using var entry = await zip.CreateEntry(name, CompressionLevel.Fastest).OpenAsync(cancellationToken);
                await from.CopyToAsync(entry, cancellationToken);
            }

            return manifest;
        }
        catch (SqliteException e)
        {
            throw new CommandException($"Cannot read a database in {dataDirectory}. Run 'hyperspace doctor' to identify the database. Reason: {e.Message}");
        }
        catch (DatabaseException e)
        {
            throw new CommandException(e.Message);
        }
        finally
        {
            snapshotFolder.Delete(recursive: true);
        }
    }

    /// <summary>Restores a backup into a data directory, and cancels its open tasks.</summary>
    /// <param name="archive">The stream to read the archive from. The stream must be seekable.</param>
    /// <param name="dataDirectory">The target directory, which must be empty, not exist, or be the same peer's and have an unusable journal.</param>
    /// <param name="onProgress">A callback that receives each file's name and size in bytes before the file is written.</param>
    /// <param name="cancellationToken">A token that cancels the restore and leaves the directory unchanged.</param>
    /// <exception cref="CommandException">The directory is in use or not empty, or the archive is not a valid backup.</exception>
    public static async Task<BackupManifest> RestoreAsync(
        Stream archive,
        string dataDirectory,
        Action<string, long> onProgress,
        CancellationToken cancellationToken
    )
    {
        try
        {
            if (await TryReplaceJournalsAsync(archive, dataDirectory, cancellationToken) is { } repaired)
            {
                return repaired;
            }

            using var target = new RestoreDirectory(dataDirectory, [.. Files.Select(file => file.Name)]);
            await using var zip = await ZipArchive.CreateAsync(archive, ZipArchiveMode.Read, leaveOpen: true, null, cancellationToken);
            var manifest = await ReadManifestAsync(zip, cancellationToken);
            foreach (var entry in zip.Entries.Where(entry => Files.Any(declared => declared.Includes(entry.FullName))))
            {
                onProgress(entry.FullName, entry.Length);
                await ExtractAsync(entry, Path.Combine(target.StagingFolder, entry.FullName), cancellationToken);
            }

            if (!File.Exists(Path.Combine(target.StagingFolder, IdentityStore.KeyFile)) || GetPeerId(target.StagingFolder) != manifest.PeerId)
            {
                throw new CommandException("The keys in the backup do not match the peer ID in the backup's manifest. Use another backup.");
            }

            DataVersionCheck.ThrowIfUnusable(target.StagingFolder, "The backup");
            var canceled = CancelOpenTasks(Path.Combine(target.StagingFolder, RestoredTasks.JournalName));
            target.Commit();
            return manifest with { CanceledTasks = canceled };
        }
        catch (Exception e) when (e is InvalidDataException or JsonException or SqliteException)
        {
            throw new CommandException($"Invalid backup archive: {e.Message} Copy the file again, or use another backup.");
        }
    }

    // Rolling back the intact files too would lose newer payments and private records. Returns null if the directory has no unusable journal.
    private static async Task<BackupManifest?> TryReplaceJournalsAsync(Stream archive, string dataDirectory, CancellationToken cancellationToken)
    {
        var integrity = new DataIntegrity(dataDirectory, JournalAccess.Manifest);
        if (
            !IdentityStore.Exists(dataDirectory)
            || RestoreDirectory.HasIncompleteRestore(dataDirectory)
            || integrity.Check(isFull: true, cancellationToken) is []
        )
        {
            return null;
        }

        using var held = DataDirectoryLock.Acquire(dataDirectory);
        await using var zip = await ZipArchive.CreateAsync(archive, ZipArchiveMode.Read, leaveOpen: true, null, cancellationToken);
        var manifest = await ReadManifestAsync(zip, cancellationToken);
        if (manifest.PeerId != GetPeerId(dataDirectory) || manifest.Version != DataState.Read(dataDirectory)?.Version)
        {
            throw new CommandException($"The backup is of another peer or version than {dataDirectory}. Specify an empty directory with --data.");
        }

        var damaged = integrity.Check(isFull: true, cancellationToken).Select(damage => damage.File).ToList();
        foreach (var file in damaged)
        {
            var copy = Path.Combine(dataDirectory, file.Name + ".unfinished");
            try
            {
                await ExtractAsync(RequireEntry(zip, file.Name), copy, cancellationToken);
                if (file.Name == RestoredTasks.JournalName)
                {
                    manifest = manifest with { CanceledTasks = CancelOpenTasks(copy) };
                }
            }
            catch
            {
                File.Delete(copy);
                throw;
            }

            integrity.Restore(file, copy);
        }

        return manifest with
        {
            ReplacedJournals = [.. damaged.Select(file => file.Name)],
        };
    }

    // A peer that has never started has no journal.
    private static List<string> CancelOpenTasks(string journal) =>
        File.Exists(journal) ? [.. RestoredTasks.Cancel(journal, RealTime.Clock.GetUtcNow()).Select(task => task.Value)] : [];

    // An emptied database is left out, because its snapshot would look intact.
    private static IEnumerable<(string Name, bool IsSqlite)> ListExistingFiles(string dataDirectory, IReadOnlyList<DataFile> files) =>
        from declared in files
        from name in declared.List(dataDirectory)
        where new FileInfo(Path.Combine(dataDirectory, name)) is { Exists: true } file && (file.Length > 0 || !declared.IsSqlite)
        select (name, declared.IsSqlite);

    private static ZipArchiveEntry RequireEntry(ZipArchive zip, string name) => zip.GetEntry(name) ?? throw new InvalidDataException($"{name} is missing.");

    private static async Task<BackupManifest> ReadManifestAsync(ZipArchive zip, CancellationToken cancellationToken)
    {
        await using var entry = await RequireEntry(zip, ManifestName).OpenAsync(cancellationToken);
        return await JsonSerializer.DeserializeAsync<BackupManifest>(entry, JsonSerializerOptions.Web, cancellationToken) switch
        {
            { Version: not DataVersion.Current } other => throw new CommandException(DataVersion.Validate(other.Version, "The backup")!),
            { Version: > 0, PeerId: not null } manifest => manifest,
            _ => throw new InvalidDataException($"{ManifestName} is corrupt."),
        };
    }

    private static async Task ExtractAsync(ZipArchiveEntry entry, string path, CancellationToken cancellationToken)
    {
        PrivateFiles.CreateDirectory(Path.GetDirectoryName(path)!);
        await using var from = await entry.OpenAsync(cancellationToken);
        await using var to = PrivateFiles.Open(path, FileMode.Create);
        await from.CopyToAsync(to, cancellationToken);
        to.Flush(flushToDisk: true);
    }

    /// <summary>Deletes temporary snapshot folders that are more than a day old. Such folders remain when a backup process is killed.</summary>
    private static void DeleteAbandonedSnapshots(string dataDirectory)
    {
        var snapshots = new DirectoryInfo(dataDirectory).EnumerateDirectories(SnapshotFolderPrefix + "*");
        var abandoned = snapshots.Where(folder => folder.CreationTimeUtc < RealTime.Clock.GetUtcNow().UtcDateTime.AddDays(-1));
        foreach (var folder in abandoned)
        {
            folder.Delete(recursive: true);
        }
    }

    private static string GetPeerId(string dataDirectory)
    {
        try
        {
            return IdentityStore.LoadOrCreate(dataDirectory, RealTime.Clock).PeerId.ToString();
        }
        catch (IdentityStoreException e)
        {
            throw new CommandException(e.Message);
        }
    }
}
