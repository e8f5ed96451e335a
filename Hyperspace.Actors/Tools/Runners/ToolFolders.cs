using System.IO.Enumeration;
using System.Text.Json;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Runners;

/// <summary>
/// The folders whose files tools may read. Hidden files, links and the peer's own data stay closed, wherever they are.
/// </summary>
/// <param name="folders">Full paths.</param>
/// <param name="dataDirectory">Of the peer: it holds keys.</param>
internal sealed class ToolFolders(IReadOnlyList<string> folders, string dataDirectory)
{
    private const int MaxListed = 20;

    // As many as Linux follows in one path.
    private const int MaxLinks = 40;

    // What others wrote, in great numbers.
    private const string Packages = "node_modules";

    private static readonly EnumerationOptions Walk = new()
    {
        RecurseSubdirectories = true,
        MaxRecursionDepth = 16,
        IgnoreInaccessible = true,
        AttributesToSkip = FileAttributes.Hidden | FileAttributes.System | FileAttributes.ReparsePoint,
    };

    /// <summary>
    /// The folders that a tool runs with: the "folder" of a tool that is registered for others, else those of the peer's own agents. A registered
    /// tool without a folder reads no file.
    /// </summary>
    public ToolFolders Of(JsonElement configuration) =>
        configuration.TextOf("folder") is { } folder ? new ToolFolders([Path.TrimEndingDirectorySeparator(Path.GetFullPath(folder))], dataDirectory)
        : configuration.FlagOf(IsLocal) ? this
        : new ToolFolders([], dataDirectory);

    /// <summary>The setting of tools that only the peer's own agents have.</summary>
    public const string IsLocal = "local";

    /// <summary>The setting of those whose calls are not shared, because they read files.</summary>
    public const string IsPrivate = "private";

    /// <summary>What is said when no file may be read.</summary>
    public const string Closed = "This tool may read no file. Start the peer in the folder that has the files, or with --tool-folder DIR.";

    /// <summary>Whether any file may be read.</summary>
    public bool IsOpen => folders.Count > 0;

    /// <summary>The first folder; null when there is none.</summary>
    public string? First => folders.Count > 0 ? folders[0] : null;

    /// <summary>The full path of a file or a folder that is there and may be read, or why there is none.</summary>
    /// <param name="path">A full path, or one that begins in one of the folders.</param>
    public (string? Path, Refusal? Refusal) Find(string path)
    {
        if (!IsOpen)
        {
            return Refused(Closed);
        }

        var candidates = folders.Select(folder => (Folder: folder, Full: Path.GetFullPath(path, folder))).Where(c => IsInside(c.Folder, c.Full)).ToList();
        if (candidates.Count == 0)
        {
            return Refused($"'{path}' is outside of the folders that tools may read: {string.Join(", ", folders)}. --tool-folder DIR adds one.");
        }

        var there = candidates.Find(c => Path.Exists(c.Full));
        return there.Full is null ? Refused($"There is no '{path}' in {string.Join(", ", folders)}.")
            : IsClosed(there.Folder, there.Full) ? Refused($"'{path}' is hidden, a link, or the peer's own data, which tools do not read.")
            : (there.Full, null);
    }

    /// <summary>Whether a path is below one of the folders, open or closed.</summary>
    public bool Contains(string path) => folders.Any(folder => IsInside(folder, path));

    /// <summary>A path as an answer names it: beginning in the folder that it is in.</summary>
    public string NameOf(string path) =>
        folders.FirstOrDefault(folder => IsInside(folder, path)) is { } folder ? Path.GetRelativePath(folder, path).Replace('\\', '/') : path;

    /// <summary>The full paths of the files below an open folder, without installed packages.</summary>
    public IEnumerable<string> FilesIn(string folder) =>
        IsOwnData(folder)
            ? []
            : new FileSystemEnumerable<string>(folder, (ref entry) => entry.ToFullPath(), Walk)
            {
                ShouldIncludePredicate = (ref entry) => !entry.IsDirectory,
                ShouldRecursePredicate = (ref entry) => entry.FileName is not Packages && !IsOwnData(entry.ToFullPath()),
            };

    /// <summary>A sentence that names some files that a tool could read; empty when there are none.</summary>
    public string Suggest(IReadOnlySet<string> extensions)
    {
        var files = folders
            .Where(Directory.Exists)
            .SelectMany(FilesIn)
            .Take(10_000)
            .Where(file => extensions.Contains(Path.GetExtension(file)))
            .Take(MaxListed)
            .Select(NameOf)
            .ToList();
        return files.Count == 0 ? "" : $" There are: {string.Join(", ", files)}.";
    }

    private bool IsClosed(string folder, string path)
    {
        if (IsOwnData(path))
        {
            return true;
        }

        for (var part = path; part.Length > folder.Length; part = Path.GetDirectoryName(part)!)
        {
            if (Path.GetFileName(part).StartsWith('.') || (File.GetAttributes(part) & (FileAttributes.ReparsePoint | FileAttributes.Hidden)) != 0)
            {
                return true;
            }
        }

        return false;
    }

    // The data directory or a folder may have been named by way of a link.
    private bool IsOwnData(string path) => IsInside(WithoutLinks(Path.GetFullPath(dataDirectory)), WithoutLinks(path));

    private static string WithoutLinks(string path, int links = 0)
    {
        if (links == MaxLinks || Path.GetDirectoryName(path) is not { } above)
        {
            return path;
        }

        var folder = WithoutLinks(above, links);
        var here = Path.GetFullPath(Path.Combine(folder, Path.GetFileName(path)));
        return new FileInfo(here).LinkTarget is { } target ? WithoutLinks(Path.Combine(folder, target), links + 1) : here;
    }

    private static bool IsInside(string folder, string path) =>
        Path.GetRelativePath(folder, path) is var relative
        && relative != ".."
        && !relative.StartsWith("../", StringComparison.Ordinal)
        && !relative.StartsWith(@"..\", StringComparison.Ordinal)
        && !Path.IsPathRooted(relative);

    private static (string?, Refusal?) Refused(string message) => (null, new Refusal(ErrorCodes.InvalidParams, message));
}
