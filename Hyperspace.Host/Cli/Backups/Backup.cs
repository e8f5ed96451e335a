using System.IO.Compression;
using System.Text.Json;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Remoting;
using Hyperspace.Host.Process;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Host.Cli.Backups;

/// <summary>What a backup is of.</summary>
/// <param name="Version">Of the archive's form.</param>
/// <param name="PeerId">Whose it is.</param>
/// <param name="CreatedAt">When it was begun.</param>
internal sealed record BackupManifest(int Version, string PeerId, DateTimeOffset CreatedAt);

/// <summary>
/// A data directory in a ZIP archive: keys, settings and databases. Each database is copied as it is at one moment, by SQLite's online backup, so the
/// peer may run and write meanwhile; the payments come last, so that no money is missing that the rest speaks of.
/// </summary>
internal static class Backup
{
    private const int Version = 1;
    private const string ManifestName = "backup.json";
    private const string Identity = "identity.key";
    private static readonly string[] Files =
    [
        Identity,
        "wallet.key",
        "identity.binding",
        "memory.key",
        "cluster.pfx",
        "chains.json",
        "config.json",
        "challenge-key",
        RemoteClients.CertificateFile,
        RemoteClients.ClientsFile,
        DatabaseOptions.MarkFile,
        "webhooks.json",
        "peers",
    ];

    /// <summary>The folder of the Agent Protocol's threads, a file each.</summary>
    private const string Threads = "threads/";
    private const string Copies = ".backup-";
    private static readonly string[] Databases = ["prices.db", "matrix.db", "learning.db", "memory.db", "journal.db", "payments.db"];

    /// <summary>Writes the backup of a data directory, whose peer may run.</summary>
    /// <param name="dataDirectory">The directory.</param>
    /// <param name="archive">Receives the archive; need not seek.</param>
    /// <param name="tell">Receives the name and the bytes of each file before it is copied.</param>
    /// <param name="cancellationToken">Ends it.</param>
    /// <exception cref="CommandException">There is no peer's data, or it cannot be read.</exception>
    public static async Task<BackupManifest> WriteAsync(string dataDirectory, Stream archive, Action<string, long> tell, CancellationToken cancellationToken)
    {
        if (!File.Exists(Path.Combine(dataDirectory, Identity)))
        {
            throw new CommandException($"There is no peer in {dataDirectory}; name its directory with --data.");
        }

        var manifest = new BackupManifest(Version, PeerOf(dataDirectory), TimeProvider.System.GetUtcNow());
        DeleteAbandoned(dataDirectory);
        var copies = Directory.CreateDirectory(Path.Combine(dataDirectory, $"{Copies}{Guid.NewGuid():N}"));
        try
        {
            await using var zip = await ZipArchive.CreateAsync(archive, ZipArchiveMode.Create, leaveOpen: true, null, cancellationToken);
            await using (var entry = await zip.CreateEntry(ManifestName).OpenAsync(cancellationToken))
            {
                await JsonSerializer.SerializeAsync(entry, manifest, JsonSerializerOptions.Web, cancellationToken);
            }

            var threads = new DirectoryInfo(Path.Combine(dataDirectory, Threads));
            string[] names = [.. Files, .. threads.Exists ? threads.EnumerateFiles().Select(file => Threads + file.Name) : [], .. Databases];
            foreach (var name in names.Where(name => File.Exists(Path.Combine(dataDirectory, name))))
            {
                var file = new FileInfo(Path.Combine(dataDirectory, name));
                tell(name, file.Length);
                var source = Databases.Contains(name) ? await Task.Run(() => CopyOf(file.FullName, copies.FullName), cancellationToken) : file.FullName;
                await using var from = File.OpenRead(source);
                await using var entry = await zip.CreateEntry(name, CompressionLevel.Fastest).OpenAsync(cancellationToken);
                await from.CopyToAsync(entry, cancellationToken);
                if (source != file.FullName)
                {
                    File.Delete(source);
                }
            }

            return manifest;
        }
        catch (SqliteException e)
        {
            throw new CommandException($"A database in {dataDirectory} cannot be read: {e.Message} 'hyperspace doctor' tells which.");
        }
        finally
        {
            copies.Delete(recursive: true);
        }
    }

    /// <summary>Makes a data directory of a backup.</summary>
    /// <param name="archive">The archive; must seek.</param>
    /// <param name="dataDirectory">Where; empty or not there.</param>
    /// <param name="tell">Receives the name and the bytes of each file before it is written.</param>
    /// <param name="cancellationToken">Ends it; the directory then is as it was.</param>
    /// <exception cref="CommandException">The directory is in use or not empty, or the archive is none or damaged.</exception>
    public static async Task<BackupManifest> RestoreAsync(Stream archive, string dataDirectory, Action<string, long> tell, CancellationToken cancellationToken)
    {
        using var target = new UnfilledDirectory(dataDirectory, [.. Files, .. Databases, Path.TrimEndingDirectorySeparator(Threads)]);
        try
        {
            await using var zip = await ZipArchive.CreateAsync(archive, ZipArchiveMode.Read, leaveOpen: true, null, cancellationToken);
            var manifest = await ReadManifestAsync(zip, cancellationToken);
            foreach (var entry in zip.Entries.Where(entry => IsKnown(entry.FullName)))
            {
                tell(entry.FullName, entry.Length);
                await ExtractAsync(entry, Path.Combine(target.Folder, entry.FullName), cancellationToken);
            }

            if (!File.Exists(Path.Combine(target.Folder, Identity)) || PeerOf(target.Folder) != manifest.PeerId)
            {
                throw new CommandException("The backup's keys are not those of the peer that it names; take another backup.");
            }

            target.Fill();
            return manifest;
        }
        catch (Exception e) when (e is InvalidDataException or JsonException)
        {
            throw new CommandException($"This is no backup that can be read: {e.Message}");
        }
    }

    // A thread's file lies in its folder and nowhere else, whatever an archive says.
    private static bool IsKnown(string name) =>
        Files.Contains(name)
        || Databases.Contains(name)
        || (
            name.StartsWith(Threads, StringComparison.Ordinal)
            && Path.GetFileName(name) is { Length: > 0 } file
            && name == Threads + file
            && !name.Contains('\\')
        );

    private static async Task<BackupManifest> ReadManifestAsync(ZipArchive zip, CancellationToken cancellationToken)
    {
        await using var entry = await (zip.GetEntry(ManifestName) ?? throw new InvalidDataException($"it has no {ManifestName}.")).OpenAsync(cancellationToken);
        return await JsonSerializer.DeserializeAsync<BackupManifest>(entry, JsonSerializerOptions.Web, cancellationToken) switch
        {
            { Version: Version, PeerId: not null } known => known,
            { Version: > Version } newer => throw new InvalidDataException($"it is of version {newer.Version}, which a newer program has made."),
            _ => throw new InvalidDataException($"its {ManifestName} is damaged."),
        };
    }

    private static async Task ExtractAsync(ZipArchiveEntry entry, string path, CancellationToken cancellationToken)
    {
        PrivateFiles.MakeDirectory(Path.GetDirectoryName(path)!);
        PrivateFiles.Touch(path);
        await using var from = await entry.OpenAsync(cancellationToken);
        await using var to = new FileStream(path, FileMode.Truncate, FileAccess.Write);
        await from.CopyToAsync(to, cancellationToken);
        to.Flush(flushToDisk: true);
    }

    /// <summary>A backup that was killed left its copies behind.</summary>
    private static void DeleteAbandoned(string dataDirectory)
    {
        foreach (
            var left in new DirectoryInfo(dataDirectory).EnumerateDirectories(Copies + "*").Where(left => left.CreationTimeUtc < DateTime.UtcNow.AddDays(-1))
        )
        {
            left.Delete(recursive: true);
        }
    }

    /// <summary>A copy of a database as it is now, in one file.</summary>
    private static string CopyOf(string database, string folder)
    {
        var copy = Path.Combine(folder, Path.GetFileName(database));
        PrivateFiles.Touch(copy);
        using var from = Open(database);
        using var to = Open(copy);
        from.BackupDatabase(to);
        using var command = to.CreateCommand();
        command.CommandText = "PRAGMA journal_mode=DELETE";
        command.ExecuteNonQuery();
        return copy;
    }

    private static SqliteConnection Open(string path)
    {
        var connection = new SqliteConnection(
            new SqliteConnectionStringBuilder
            {
                DataSource = path,
                Mode = SqliteOpenMode.ReadWrite,
                Pooling = false,
            }.ToString()
        );
        connection.Open();
        return connection;
    }

    private static string PeerOf(string dataDirectory)
    {
        try
        {
            return IdentityStore.LoadOrCreate(dataDirectory, TimeProvider.System).PeerId.ToString();
        }
        catch (IdentityStoreException e)
        {
            throw new CommandException(e.Message);
        }
    }
}
