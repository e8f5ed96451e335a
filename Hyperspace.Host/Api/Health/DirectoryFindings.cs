using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Client.Api;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Host.Api.Health;

/// <summary>Bytes that are free for a directory.</summary>
internal delegate long FreeSpace(string directory);

/// <summary>Whether a data directory can be used.</summary>
internal static class DirectoryFindings
{
    /// <summary>With less than this the peer counts as down.</summary>
    public const long LeastFreeBytes = 16 * Mebibyte;

    private const long Mebibyte = 1024 * 1024;
    private const long LittleFreeBytes = 512 * Mebibyte;
    private static readonly string[] KeyFiles = ["identity.key", "wallet.key"];
    private static readonly string[] Databases = ["payments.db", "journal.db", "memory.db", "learning.db", "matrix.db"];

    /// <summary>What the disk of a directory has left.</summary>
    public static long FreeOf(string directory) => new DriveInfo(Path.GetFullPath(directory)).AvailableFreeSpace;

    /// <summary>Whether there is room; null when there is.</summary>
    public static Finding? Disk(string directory, long free) =>
        free >= LittleFreeBytes ? null
        : free >= LeastFreeBytes
            ? Findings.Warning("disk", $"The disk of {directory} has only {free / Mebibyte} MiB left.", "Free some space there before the journals need it.")
        : Findings.Broken(
            "disk",
            $"The disk of {directory} is full: {free / Mebibyte} MiB are left, and what is not journalled is refused.",
            "Free some space there; the peer then goes on by itself."
        );

    /// <summary>Whether files can be made there; null when they can.</summary>
    public static Finding? Permission(string directory)
    {
        var probe = Path.Combine(directory, $".probe-{Guid.NewGuid():N}");
        try
        {
            using (new FileStream(probe, FileMode.CreateNew, FileAccess.Write, FileShare.None, 1, FileOptions.DeleteOnClose)) { }

            return null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return Findings.Broken(
                "permission",
                $"{Environment.UserName} cannot write into {directory}: {e.Message}",
                File.Exists(directory)
                    ? "It is a file: name a directory with --data."
                    : $"Run this as the user whose peer it is, as in 'sudo -u USER hyperspace …', or name another directory with --data."
            );
        }
    }

    /// <summary>Whether the keys can be read; null when they can, or there are none yet.</summary>
    public static Finding? Keys(string directory)
    {
        var there = KeyFiles.Where(file => File.Exists(Path.Combine(directory, file))).ToList();
        if (there.Count == 1)
        {
            return Findings.Broken(
                "keys",
                $"{directory} has its {there[0]} and has lost its {KeyFiles.Except(there).Single()}.",
                "Restore it from a backup before you start the peer: it would make a new one, and what belongs to the old one is lost."
            );
        }

        try
        {
            _ = there.Count == 0 ? null : IdentityStore.LoadOrCreate(directory, TimeProvider.System);
            return null;
        }
        catch (Exception e) when (e is IdentityStoreException or InvalidDataException or IOException or UnauthorizedAccessException)
        {
            return Findings.FromMessage("keys", e.Message, "Restore the file from a backup.");
        }
    }

    /// <summary>Which databases are damaged; no peer may run on the directory.</summary>
    public static IEnumerable<Finding> Journals(string directory) =>
        from file in Databases
        let path = Path.Combine(directory, file)
        where File.Exists(path)
        let damage = DamageOf(path)
        where damage is not null
        select Findings.Broken(
            "journals",
            $"{path} cannot be used: {damage}",
            HasDatabase(directory)
                ? "Start the peer: it puts the file aside, and makes it anew from its database."
                : "Restore the data directory from a backup with 'hyperspace restore'; without one, move the file away, and the peer starts without "
                    + "what was in it."
        );

    /// <summary>Whether the peer of a directory has its state in PostgreSQL.</summary>
    public static bool HasDatabase(string directory) => File.Exists(Path.Combine(directory, DatabaseOptions.MarkFile));

    private static string? DamageOf(string path)
    {
        try
        {
            using var connection = new SqliteConnection(
                new SqliteConnectionStringBuilder
                {
                    DataSource = path,
                    Mode = SqliteOpenMode.ReadWrite,
                    Pooling = false,
                    DefaultTimeout = 1,
                }.ToString()
            );
            connection.Open();
            using var command = connection.CreateCommand();
            command.CommandText = "PRAGMA quick_check(1)";
            return command.ExecuteScalar() is "ok" ? null : "its pages are damaged.";
        }
        catch (SqliteException e)
        {
            return e.Message;
        }
    }
}
