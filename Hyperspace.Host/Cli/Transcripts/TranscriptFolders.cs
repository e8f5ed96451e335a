using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>Finds and reads transcript files on disk.</summary>
internal static class TranscriptFolders
{
    /// <summary>The maximum number of bytes read from a transcript. Only the end of a larger file is read.</summary>
    private const int MaxFileBytes = 64 * 1024 * 1024;

    private static readonly EnumerationOptions RecursiveSearch = new() { RecurseSubdirectories = true, IgnoreInaccessible = true };

    /// <summary>
    /// Returns transcript files, most recently modified first. Searches the given path, or else the Claude Code and Codex folders in the home directory.
    /// </summary>
    /// <exception cref="CommandException">The path does not exist.</exception>
    public static IEnumerable<FileInfo> Find(string? from, string home)
    {
        var files =
            from is null
                ? FindFiles(Path.Combine(home, ".claude", "projects"), "*.jsonl")
                    // Skip subagent transcripts, which are in deeper folders.
                    .Where(file => file.Directory!.Parent!.FullName == Path.Combine(home, ".claude", "projects"))
                    .Concat(FindFiles(Path.Combine(home, ".codex", "sessions"), "rollout-*.jsonl"))
            : File.Exists(from) ? [new FileInfo(from)]
            : Directory.Exists(from) ? FindFiles(from, "*.json").Concat(FindFiles(from, "*.jsonl"))
            : throw CommandException.Usage($"--from: file or folder not found: {from}");
        return files.OrderByDescending(file => file.LastWriteTimeUtc);
    }

    /// <summary>Reads a file, or only its end if it is too large. Another process can still be writing to the file.</summary>
    public static async Task<ReadOnlyMemory<byte>> ReadAsync(FileInfo file, CancellationToken cancellationToken)
    {
        await using var stream = new FileStream(file.FullName, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        stream.Seek(Math.Max(0, stream.Length - MaxFileBytes), SeekOrigin.Begin);
        var bytes = new byte[stream.Length - stream.Position];
        return bytes.AsMemory(0, await stream.ReadAtLeastAsync(bytes, bytes.Length, throwOnEndOfStream: false, cancellationToken));
    }

    private static IEnumerable<FileInfo> FindFiles(string folder, string pattern) =>
        Directory.Exists(folder) ? new DirectoryInfo(folder).EnumerateFiles(pattern, RecursiveSearch) : [];
}
