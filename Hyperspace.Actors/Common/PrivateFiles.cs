namespace Hyperspace.Actors.Common;

/// <summary>Creates directories and files that only their owner can access. On Windows, they inherit the permissions of the parent directory instead.</summary>
public static class PrivateFiles
{
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>Creates a directory that only its owner can access, if it does not exist.</summary>
    public static void CreateDirectory(string path)
    {
        if (OperatingSystem.IsWindows())
        {
            Directory.CreateDirectory(path);
        }
        else
        {
            Directory.CreateDirectory(path, OwnerOnly | UnixFileMode.UserExecute);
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
    public static void Write(string path, ReadOnlySpan<byte> bytes)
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

            File.Move(temporaryPath, path, overwrite: true);
        }
        finally
        {
            File.Delete(temporaryPath);
        }
    }

    private static FileStream Open(string path, FileMode mode)
    {
        var options = new FileStreamOptions { Mode = mode, Access = FileAccess.Write };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = OwnerOnly;
        }

        return new FileStream(path, options);
    }
}
