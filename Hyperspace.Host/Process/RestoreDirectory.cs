using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Process;

/// <summary>
/// An empty data directory that a backup is being restored into. The directory may be a mounted volume or belong to a system service, so it cannot always be
/// replaced by renaming another folder. The files are therefore written to a staging folder inside the directory, and moved into place once all are written. If
/// files remain in the staging folder, a restore was interrupted. In that case, no peer can start in the directory, and the next restore starts over.
/// </summary>
internal sealed class RestoreDirectory : IDisposable
{
    private const string StagingFolderName = ".restoring";

    // These entries do not count as content. An empty volume may have lost+found, a check for a running peer leaves the lock file, a failed start leaves
    // the log, and a user may configure an MCP client before restoring.
    private static readonly string[] IgnoredEntries =
    [
        "lost+found",
        DataDirectoryLock.FileName,
        BackgroundFiles.LogFileName,
        HostFiles.ConfigurationLock,
        HostFiles.InstallPatches,
        StagingFolderName,
    ];

    private readonly string _directory;
    private readonly string[] _names;
    private readonly bool _isNew;
    private readonly DataDirectoryLock _lock;
    private bool _isCommitted;

    /// <summary>Locks the directory, creating it if necessary.</summary>
    /// <param name="directory">The path of the data directory.</param>
    /// <param name="names">The names of the files and folders that the restore may create.</param>
    /// <exception cref="CommandException">The directory is not empty or is in use.</exception>
    public RestoreDirectory(string directory, string[] names)
    {
        _directory = directory;
        _names = names;
        _isNew = !Directory.Exists(directory);
        ThrowIfNotEmpty();
        PrivateFiles.CreateDirectory(directory);
        _lock = DataDirectoryLock.Acquire(directory);
        try
        {
            // Check again under the lock, because a concurrent restore may have finished first.
            ThrowIfNotEmpty();
            Clear();
            PrivateFiles.CreateDirectory(StagingFolder);
        }
        catch
        {
            _lock.Dispose();
            throw;
        }
    }

    /// <summary>The staging folder that restored files are written to.</summary>
    public string StagingFolder => GetStagingFolder(_directory);

    /// <summary>Returns whether a directory contains an interrupted restore.</summary>
    public static bool HasIncompleteRestore(string directory) =>
        Directory.Exists(GetStagingFolder(directory)) && Directory.EnumerateFileSystemEntries(GetStagingFolder(directory)).Any();

    /// <summary>Completes the restore by moving the staged files into the data directory.</summary>
    public void Commit()
    {
        foreach (var file in Directory.GetFiles(StagingFolder))
        {
            File.Move(file, Path.Combine(_directory, Path.GetFileName(file)));
        }

        foreach (var folder in Directory.GetDirectories(StagingFolder))
        {
            Directory.Move(folder, Path.Combine(_directory, Path.GetFileName(folder)));
        }

        Directory.Delete(StagingFolder);
        PrivateFiles.SyncEntry(StagingFolder);
        _isCommitted = true;
    }

    /// <summary>
    /// Releases the lock on the data directory. If the restore was not committed, the directory is emptied, or deleted if it was created for this restore.
    /// </summary>
    public void Dispose()
    {
        if (!_isCommitted)
        {
            Clear();
        }

        _lock.Dispose();
        if (!_isCommitted && _isNew)
        {
            File.Delete(Path.Combine(_directory, DataDirectoryLock.FileName));
            if (!Directory.EnumerateFileSystemEntries(_directory).Any())
            {
                Directory.Delete(_directory);
            }
        }
    }

    private static string GetStagingFolder(string directory) => Path.Combine(directory, StagingFolderName);

    private void ThrowIfNotEmpty()
    {
        var wasInterrupted = HasIncompleteRestore(_directory);
        if (
            File.Exists(_directory)
            || (
                Directory.Exists(_directory)
                && new DirectoryInfo(_directory)
                    .EnumerateFileSystemInfos()
                    .Any(found => !IgnoredEntries.Contains(found.Name) && !(wasInterrupted && _names.Contains(found.Name)))
            )
        )
        {
            throw new CommandException(
                $"{_directory} is not empty and will not be overwritten. Specify another directory with --data. "
                    + $"Alternatively, stop the peer that uses this directory, then move or rename the directory."
            );
        }
    }

    private void Clear()
    {
        // Delete the staging folder last. While it has files, it marks the other files as leftovers of an interrupted restore.
        foreach (var name in HasIncompleteRestore(_directory) ? [.. _names, StagingFolderName] : new[] { StagingFolderName })
        {
            var path = Path.Combine(_directory, name);
            if (Directory.Exists(path))
            {
                Directory.Delete(path, recursive: true);
            }
            else
            {
                File.Delete(path);
            }
        }
    }
}
