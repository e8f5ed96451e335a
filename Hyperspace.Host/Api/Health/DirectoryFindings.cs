using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Client.Api;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Host.Api.Health;

/// <summary>Returns the number of free bytes on the disk that contains a directory.</summary>
internal delegate long FreeSpaceProvider(string directory);

/// <summary>Checks that a data directory is usable.</summary>
internal static class DirectoryFindings
{
    /// <summary>The minimum free disk space. Below this value the peer is reported as down.</summary>
    public const long MinFreeBytes = 16 * Mebibyte;

    private const long Mebibyte = 1024 * 1024;
    private const long LowSpaceWarningBytes = 512 * Mebibyte;

    /// <summary>Returns the number of free bytes on the disk that contains a directory.</summary>
    public static long GetFreeBytes(string directory) => new DriveInfo(Path.GetFullPath(directory)).AvailableFreeSpace;

    /// <summary>Returns a finding if free disk space is low, or null otherwise.</summary>
    public static Finding? CheckDisk(string directory, long freeBytes)
    {
        if (freeBytes >= LowSpaceWarningBytes)
        {
            return null;
        }

        if (freeBytes >= MinFreeBytes)
        {
            return Findings.Warning(
                "disk",
                $"The disk that contains {directory} has only {freeBytes / Mebibyte} MiB free.",
                "Free up disk space. If the disk fills up, the peer cannot write its journals."
            );
        }

        return Findings.Broken(
            "disk",
            $"The disk that contains {directory} is full ({freeBytes / Mebibyte} MiB free). Requests that cannot be written to the journal are rejected.",
            "Free up disk space. The peer then recovers automatically."
        );
    }

    /// <summary>Returns a finding if files cannot be created in a directory, or null otherwise.</summary>
    public static Finding? CheckWritable(string directory)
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
                $"User {Environment.UserName} cannot write to {directory}: {e.Message}",
                File.Exists(directory)
                    ? "The path is a file. Specify a directory with --data."
                    : $"Run the command as the user who owns the peer ('sudo -u USER hyperspace …'), or specify another directory with --data."
            );
        }
    }

    /// <summary>Returns a finding for each settings file that other users can read. Users often create these files with default permissions.</summary>
    public static IEnumerable<Finding> CheckSettingsPermissions(string directory) =>
        from name in (string[])[HostFiles.Configuration, HostFiles.Chains]
        let path = Path.Combine(directory, name)
        where File.Exists(path) && HasMode(directory, UnixFileMode.OtherExecute) && HasMode(path, UnixFileMode.OtherRead)
        select Findings.Warning("permission", $"Other users on this machine can read {path}, which may contain secrets.", $"Run: chmod 700 {directory}");

    /// <summary>Returns a finding if a key file is missing or unreadable, or null if the keys are valid or have not been created yet.</summary>
    public static Finding? CheckKeys(string directory, StoreManifest stores)
    {
        var keys = stores.GetNames(DataFileUses.RequiredKey, DataFileKind.File);
        var present = keys.Where(file => File.Exists(Path.Combine(directory, file))).ToList();
        if (present.Count > 0 && present.Count < keys.Count)
        {
            return Findings.Broken(
                "keys",
                $"{directory} contains {present[0]}, but {keys.Except(present).First()} is missing.",
                "Restore the missing key from a backup. Without it, the identity or funds tied to the key are lost."
            );
        }

        if (CheckLostKeys(directory, stores) is { } lost)
        {
            return lost;
        }

        try
        {
            if (present.Count > 0)
            {
                IdentityStore.LoadOrCreate(directory, RealTime.Clock);
            }

            return null;
        }
        catch (Exception e) when (e is IdentityStoreException or InvalidDataException or IOException or UnauthorizedAccessException)
        {
            return Findings.FromMessage("keys", e.Message, "Restore the file from a backup.");
        }
    }

    /// <summary>Returns a finding if a key file is missing although the directory's data depends on it, or null otherwise.</summary>
    public static Finding? CheckLostKeys(string directory, StoreManifest stores)
    {
        try
        {
            return stores.Files.Select(file => file.DescribeLoss?.Invoke(directory)).FirstOrDefault(loss => loss is not null) is { } message
                ? Findings.FromMessage("keys", message, "Restore the file from a backup.")
                : null;
        }
        catch (Exception e) when (e is SqliteException or CommandException or IOException or UnauthorizedAccessException)
        {
            return Findings.Broken("keys", $"A key file is missing, and its data cannot be read: {e.Message}", "Restore the data directory from a backup.");
        }
    }

    /// <summary>Returns a finding if private notes were encrypted with another key, or null otherwise.</summary>
    public static Finding? CheckUnreadableNotes(int count) =>
        count == 0
            ? null
            : Findings.Warning(
                "keys",
                $"memory.key cannot decrypt {count} of this peer's private notes, so they are hidden.",
                "Run 'hyperspace notes restore --key KEY' with their key. If the key is lost, export the other notes, "
                    + "run 'hyperspace notes delete --all' and import them again."
            );

    /// <summary>Returns a finding if some notes will never be found by their meaning, or null otherwise.</summary>
    public static Finding? CheckUnindexableNotes(int count) =>
        count == 0
            ? null
            : Findings.Warning(
                "notes",
                $"The search model will never index {count} of the notes, so only their words find them.",
                $"Keep at most {VectorStore.MaxNotes} notes, and set 'embedder' to a local model that knows their language. The default knows only English."
            );

    /// <summary>
    /// Returns the unusable databases and the notices of lost data. Large files are read only if the peer is stopped. A quick check treats all files as large.
    /// </summary>
    public static IReadOnlyList<Finding> CheckDatabases(string directory, StoreManifest stores, bool isStopped, bool isQuick = false)
    {
        try
        {
            var integrity = isQuick ? DataIntegrity.CreateQuick(directory, stores) : new DataIntegrity(directory, stores);
            var notices = DataNotices.Read(directory).Select(notice => Findings.FromMessage("journals", notice, ""));
            return
            [
                .. integrity.Check(isFull: isStopped).Select(damage => Findings.FromMessage("journals", damage.Message, "")),
                .. notices.Select(notice => Findings.Warning(notice.Part, notice.Problem, notice.Remedy)),
            ];
        }
        catch (Exception e) when (e is InvalidDataException or IOException or UnauthorizedAccessException)
        {
            return [Findings.FromMessage("journals", e.Message, "Check the disk and the file's permissions.")];
        }
    }

    /// <summary>Returns whether the peer that uses the given data directory stores its state in PostgreSQL.</summary>
    public static bool HasDatabase(string directory) => File.Exists(Path.Combine(directory, DatabaseOptions.MarkerFileName));

    private static bool HasMode(string path, UnixFileMode mode) => !OperatingSystem.IsWindows() && File.GetUnixFileMode(path).HasFlag(mode);
}
