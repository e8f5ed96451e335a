using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>Finds the transcripts on a disk.</summary>
internal static class TranscriptFolders
{
    /// <summary>Of a longer file only its end is read.</summary>
    private const int MaxFileBytes = 64 * 1024 * 1024;

    private static readonly EnumerationOptions Below = new() { RecurseSubdirectories = true, IgnoreInaccessible = true };

    /// <summary>The files that were written last first: those of a path, or those that Claude Code and Codex keep in a home.</summary>
    /// <exception cref="CommandException">There is nothing at the path.</exception>
    public static IEnumerable<FileInfo> Find(string? from, string home)
    {
        var files =
            from is null
                ? Files(Path.Combine(home, ".claude", "projects"), "*.jsonl")
                    // Those of sub-agents are deeper.
                    .Where(file => file.Directory!.Parent!.FullName == Path.Combine(home, ".claude", "projects"))
                    .Concat(Files(Path.Combine(home, ".codex", "sessions"), "rollout-*.jsonl"))
            : File.Exists(from) ? [new FileInfo(from)]
            : Directory.Exists(from) ? Files(from, "*.json").Concat(Files(from, "*.jsonl"))
            : throw CommandException.Usage($"--from: there is no file or folder {from}.");
        return files.OrderByDescending(file => file.LastWriteTimeUtc);
    }

    /// <summary>What a file has, or the end of it; a file may still be written to.</summary>
    public static async Task<ReadOnlyMemory<byte>> ReadAsync(FileInfo file, CancellationToken cancellationToken)
    {
        await using var stream = new FileStream(file.FullName, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        stream.Seek(Math.Max(0, stream.Length - MaxFileBytes), SeekOrigin.Begin);
        var bytes = new byte[stream.Length - stream.Position];
        return bytes.AsMemory(0, await stream.ReadAtLeastAsync(bytes, bytes.Length, throwOnEndOfStream: false, cancellationToken));
    }

    private static IEnumerable<FileInfo> Files(string folder, string pattern) =>
        Directory.Exists(folder) ? new DirectoryInfo(folder).EnumerateFiles(pattern, Below) : [];
}
