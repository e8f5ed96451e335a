using Hyperspace.Actors.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Process;

/// <summary>
/// An empty data directory that is being filled. Volumes and the directories of services can't be replaced by a full one, so all is written into a folder
/// inside, and moved out of it when it is whole. A folder that still has files says that this was broken off: no peer starts there, and the next restore
/// begins anew.
/// </summary>
internal sealed class UnfilledDirectory : IDisposable
{
    private const string FolderName = ".restoring";

    // An empty volume may have the first; whoever looked whether a peer runs here left the second, and a peer that refused to start the third.
    private static readonly string[] OfNobody = ["lost+found", DataDirectoryLock.FileName, BackgroundFiles.LogFileName, FolderName];

    private readonly string _directory;
    private readonly string[] _names;
    private readonly bool _isNew;
    private readonly DataDirectoryLock _lock;
    private bool _isFilled;

    /// <summary>Takes the directory, and makes it unless it is there.</summary>
    /// <param name="directory">Its path.</param>
    /// <param name="names">What it may get.</param>
    /// <exception cref="CommandException">It is not empty, or in use.</exception>
    public UnfilledDirectory(string directory, string[] names)
    {
        (_directory, _names, _isNew) = (directory, names, !Directory.Exists(directory));
        RefuseUnlessEmpty();
        PrivateFiles.MakeDirectory(directory);
        _lock = DataDirectoryLock.Take(directory);
        try
        {
            // Another one may have been quicker.
            RefuseUnlessEmpty();
            Clear();
            PrivateFiles.MakeDirectory(Folder);
        }
        catch
        {
            _lock.Dispose();
            throw;
        }
    }

    /// <summary>Where to write.</summary>
    public string Folder => FolderOf(_directory);

    /// <summary>Whether filling a directory was broken off.</summary>
    public static bool Is(string directory) => Directory.Exists(FolderOf(directory)) && Directory.EnumerateFileSystemEntries(FolderOf(directory)).Any();

    /// <summary>All was written: it is the directory's from now on.</summary>
    public void Fill()
    {
        foreach (var file in Directory.GetFiles(Folder))
        {
            File.Move(file, Path.Combine(_directory, Path.GetFileName(file)));
        }

        foreach (var folder in Directory.GetDirectories(Folder))
        {
            Directory.Move(folder, Path.Combine(_directory, Path.GetFileName(folder)));
        }

        Directory.Delete(Folder);
        _isFilled = true;
    }

    /// <summary>What was not filled is empty again, or gone when it was not there.</summary>
    public void Dispose()
    {
        if (!_isFilled)
        {
            Clear();
        }

        _lock.Dispose();
        if (!_isFilled && _isNew)
        {
            File.Delete(Path.Combine(_directory, DataDirectoryLock.FileName));
            if (!Directory.EnumerateFileSystemEntries(_directory).Any())
            {
                Directory.Delete(_directory);
            }
        }
    }

    private static string FolderOf(string directory) => Path.Combine(directory, FolderName);

    private void RefuseUnlessEmpty()
    {
        var isBrokenOff = Is(_directory);
        if (
            File.Exists(_directory)
            || (
                Directory.Exists(_directory)
                && new DirectoryInfo(_directory)
                    .EnumerateFileSystemInfos()
                    .Any(found => !OfNobody.Contains(found.Name) && !(isBrokenOff && _names.Contains(found.Name)))
            )
        )
        {
            throw new CommandException(
                $"{_directory} is not empty, and nothing of it is overwritten. Name another directory with --data; "
                    + "or stop the peer that uses it, and move it away."
            );
        }
    }

    private void Clear()
    {
        // The folder goes last: as long as it has files, the others are known to be no peer's.
        foreach (var name in Is(_directory) ? [.. _names, FolderName] : new[] { FolderName })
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
