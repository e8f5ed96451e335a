using System.Runtime.InteropServices;
using Hyperspace.Libp2p;
using Microsoft.Win32.SafeHandles;

namespace Hyperspace.Actors.Runtime.Common;

/// <summary>Creates directories and files that only their owner can access. On Windows, they inherit the permissions of the parent directory instead.</summary>
public static partial class PrivateFiles
{
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    private const int MaxReplaceAttempts = 20;

    /// <summary>Creates a directory that only its owner can access, if it does not exist.</summary>
    public static void CreateDirectory(string path)
    {
        if (OperatingSystem.IsWindows())
        {
            Directory.CreateDirectory(path);
        }
        else if (!Directory.Exists(path))
        {
            Directory.CreateDirectory(path, OwnerOnly | UnixFileMode.UserExecute);
            SyncEntry(path);
        }
    }

    /// <summary>Creates an empty file if it does not exist, and restricts the file to its owner.</summary>
    public static void Touch(string path)
    {
        // Do not open an existing file: closing it releases all POSIX locks that this process holds on it, including SQLite's (sqlite.org/howtocorrupt.html,
        // 2.2).
        if (!File.Exists(path))
        {
            Open(path, FileMode.OpenOrCreate).Dispose();
        }

        RestrictToOwner(path);
    }

    /// <summary>Restricts a file's permissions to its owner, if the file exists.</summary>
    public static void RestrictToOwner(string path)
    {
        if (!OperatingSystem.IsWindows() && File.Exists(path))
        {
            File.SetUnixFileMode(path, OwnerOnly);
        }
    }

    /// <summary>Writes a file atomically, so that readers see either the old or the new content. If writers run concurrently, the last one wins.</summary>
    public static void Write(string path, ReadOnlySpan<byte> bytes) => Write(path, bytes, temporaryPath => Replace(temporaryPath, path));

    /// <summary>Flushes content to a temporary file beside the target. <paramref name="commit"/> receives that file and moves it into place.</summary>
    public static void Write(string path, ReadOnlySpan<byte> bytes, Action<string> commit)
    {
        // Some files are written without the data directory's lock, so each writer needs its own temporary file.
        var temporaryPath = $"{path}.{Guid.NewGuid():N}.tmp";
        var file = Open(temporaryPath, FileMode.CreateNew);
        try
        {
            using (file)
            {
                file.Write(bytes);

                // Otherwise, a power failure after the rename can leave an empty file.
                file.Flush(flushToDisk: true);
            }

            commit(temporaryPath);
        }
        finally
        {
            File.Delete(temporaryPath);
        }

        SyncEntry(path);
    }

    /// <summary>
    /// Flushes the directory that contains a path, so that a power failure cannot undo the path's creation, replacement or deletion. Does nothing on Windows,
    /// or if the directory cannot be read.
    /// </summary>
    /// <exception cref="IOException">The disk reported an error.</exception>
    public static void SyncEntry(string path)
    {
        // .NET refuses to open a directory.
        var directory = OperatingSystem.IsWindows() ? 0 : OpenDirectory(Path.GetFullPath(Path.Combine(path, "..")));
        if (directory == 0)
        {
            return;
        }

        try
        {
            using var handle = new SafeFileHandle(GetDescriptor(directory), ownsHandle: false);
            RandomAccess.FlushToDisk(handle);
        }
        finally
        {
            _ = CloseDirectory(directory);
        }
    }

    /// <summary>Moves a file over another. Windows refuses this while a reader or a virus scanner has either open, so it is retried for two seconds.</summary>
    public static void Replace(string source, string target)
    {
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                File.Move(source, target, overwrite: true);
                return;
            }
            catch (Exception e) when (OperatingSystem.IsWindows() && e is IOException or UnauthorizedAccessException && attempt < MaxReplaceAttempts)
            {
                RealTime.Sleep(TimeSpan.FromMilliseconds(10 * attempt));
            }
        }
    }

    /// <summary>Opens a file for reading and writing. A new file is accessible only to its owner.</summary>
    public static FileStream Open(string path, FileMode mode, FileOptions flags = FileOptions.None)
    {
        var options = new FileStreamOptions
        {
            Mode = mode,
            Access = FileAccess.ReadWrite,
            Share = FileShare.ReadWrite,
            Options = flags,
        };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = OwnerOnly;
        }

        return new FileStream(path, options);
    }

    [LibraryImport("libc", EntryPoint = "opendir", StringMarshalling = StringMarshalling.Utf8)]
    private static partial nint OpenDirectory(string path);

    [LibraryImport("libc", EntryPoint = "dirfd")]
    private static partial int GetDescriptor(nint directory);

    [LibraryImport("libc", EntryPoint = "closedir")]
    private static partial int CloseDirectory(nint directory);
}
