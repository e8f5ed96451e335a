namespace Hyperspace.Host.Common;

/// <summary>An exclusive lock on a data directory, which prevents two processes from sharing a journal.</summary>
internal sealed class DataDirectoryLock : IDisposable
{
    /// <summary>The name of the lock file. The file remains after the process exits.</summary>
    public const string FileName = "lock";

    private const int WindowsSharingViolation = 32;
    private const int LinuxWouldBlock = 11;
    private const int BsdWouldBlock = 35;

    /// <summary>The exit code of a peer whose data directory is locked by another process.</summary>
    public const int ExitCode = 3;

    private readonly FileStream _file;

    private DataDirectoryLock(FileStream file) => _file = file;

    /// <summary>Locks a data directory until the returned object is disposed.</summary>
    /// <exception cref="CommandException">Another process holds the lock.</exception>
    /// <exception cref="IOException">The lock file cannot be created.</exception>
    public static DataDirectoryLock Acquire(string dataDirectory)
    {
        var path = Path.Combine(dataDirectory, FileName);
        try
        {
            return new DataDirectoryLock(new FileStream(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None));
        }
        catch (IOException e) when (IsHeldByAnother(e))
        {
            throw new CommandException(
                $"Another peer is already running in {dataDirectory}. Stop it, or pass another directory with --data.",
                exitCode: ExitCode
            );
        }
    }

    /// <summary>Returns whether a peer is starting, running or stopping on a data directory.</summary>
    public static bool IsHeld(string dataDirectory)
    {
        try
        {
            // A shared lock does not conflict with another process's test.
            File.OpenRead(Path.Combine(dataDirectory, FileName)).Dispose();
            return false;
        }
        catch (IOException e)
        {
            return IsHeldByAnother(e);
        }
    }

    public void Dispose() => _file.Dispose();

    /// <summary>Returns whether opening a file failed because the file is locked.</summary>
    public static bool IsHeldByAnother(IOException e) =>
        OperatingSystem.IsWindows() ? (e.HResult & 0xFFFF) == WindowsSharingViolation : e.HResult is LinuxWouldBlock or BsdWouldBlock;
}
