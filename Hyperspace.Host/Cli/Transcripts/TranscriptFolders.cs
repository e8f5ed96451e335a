using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.CodingAgents.Instructions;
using Hyperspace.Host.Common;
using ZstdSharp;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>Finds and reads transcript files on disk.</summary>
internal static class TranscriptFolders
{
    private const string Compressed = ".zst";
    private static readonly EnumerationOptions RecursiveSearch = new() { RecurseSubdirectories = true, IgnoreInaccessible = true };

    /// <summary>Returns the folders in which coding agents store transcripts, both the configured and the default folders.</summary>
    /// <param name="home">The user's home directory.</param>
    /// <param name="getVariable">Returns the value of an environment variable.</param>
    public static IReadOnlyList<string> GetDefaults(string home, Func<string, string?> getVariable) =>
        [.. KnownClients.LocateAgents(new(home, getVariable)).SelectMany(agent => agent.TranscriptFolders).Distinct()];

    /// <summary>Returns transcript files, most recently modified first. Searches the given path, or else the default folders.</summary>
    /// <exception cref="CommandException">The path does not exist.</exception>
    public static IEnumerable<FileInfo> Find(string? from, IEnumerable<string> defaults)
    {
        var files = from switch
        {
            null => defaults.SelectMany(folder => FindFiles(folder, ".jsonl", ".jsonl" + Compressed)),
            _ when File.Exists(from) => InstructionFile.IsMarkdown(from) ? [] : [new FileInfo(from)],
            _ when Directory.Exists(from) => FindFiles(from, ".json", ".jsonl", ".jsonl" + Compressed),
            _ => throw CommandException.Usage($"File or folder not found: {from}"),
        };
        return files.OrderByDescending(file => file.LastWriteTimeUtc);
    }

    /// <summary>Reads a transcript, which Codex may have compressed. Another process can still be writing to the file.</summary>
    /// <exception cref="IOException">The file cannot be read or decompressed.</exception>
    public static Transcript Read(FileInfo file)
    {
        using var stream = new FileStream(file.FullName, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        if (file.Extension != Compressed)
        {
            return TranscriptReader.Read(stream);
        }

        try
        {
            using var decompressed = new DecompressionStream(stream);
            return TranscriptReader.Read(decompressed);
        }
        catch (ZstdException e)
        {
            throw new IOException($"Invalid Zstandard data: {e.Message}", e);
        }
    }

    // Claude Code's subagent transcripts yield no runs, so they are not read.
    private static IEnumerable<FileInfo> FindFiles(string folder, params string[] extensions) =>
        Directory.Exists(folder)
            ? new DirectoryInfo(folder)
                .EnumerateFiles("*", RecursiveSearch)
                .Where(file => file.Directory!.Name != "subagents" && extensions.Any(extension => file.Name.EndsWith(extension, StringComparison.Ordinal)))
            : [];
}
