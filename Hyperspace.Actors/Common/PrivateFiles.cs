namespace Hyperspace.Actors.Common;

/// <summary>The data directory and its files, which only their owner may read; on Windows the rights of the directory above rule.</summary>
public static class PrivateFiles
{
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>Makes a directory that only its owner may enter, unless it is there.</summary>
    public static void MakeDirectory(string path)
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

    /// <summary>Creates an empty file unless it is there, and takes it from everybody else.</summary>
    public static void Touch(string path)
    {
        // Closing a file ends all POSIX locks that this process has on it, SQLite's too (sqlite.org/howtocorrupt.html, 2.2).
        if (!File.Exists(path))
        {
            Open(path, FileMode.OpenOrCreate).Dispose();
        }

        Close(path);
    }

    /// <summary>Takes a file from everybody but its owner, if it is there.</summary>
    public static void Close(string path)
    {
        if (!OperatingSystem.IsWindows() && File.Exists(path))
        {
            File.SetUnixFileMode(path, OwnerOnly);
        }
    }

    /// <summary>Writes a whole file: readers see the old one or the new one.</summary>
    public static void Write(string path, ReadOnlySpan<byte> bytes)
    {
        var written = path + ".new";
        using (var file = Open(written, FileMode.Create))
        {
            file.Write(bytes);
        }

        Close(written);
        File.Move(written, path, overwrite: true);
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
