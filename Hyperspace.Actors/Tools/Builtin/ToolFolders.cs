using System.IO.Enumeration;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Builtin;

/// <summary>The folders from which tools may read files. Hidden files, links and the peer's data directory are always blocked.</summary>
/// <param name="folders">The full paths of the allowed folders.</param>
/// <param name="dataDirectory">The peer's data directory, which contains private keys.</param>
/// <param name="isOffered">Whether other peers can call the tool. Errors then omit the paths of the folders.</param>
internal sealed class ToolFolders(IReadOnlyList<string> folders, string dataDirectory, bool isOffered = false)
{
    /// <summary>The name of the folders that tools skip, because they hold large amounts of third-party code.</summary>
    public const string PackagesFolder = "node_modules";

    private static readonly EnumerationOptions WalkOptions = new()
    {
        RecurseSubdirectories = true,
        IgnoreInaccessible = true,
        AttributesToSkip = FileAttributes.Hidden | FileAttributes.System | FileAttributes.ReparsePoint,
    };

    /// <summary>
    /// Returns the folders that a tool may read. A tool with a "folder" setting may read only that folder. Without that setting, a tool reserved for this
    /// peer's agents may read the agents' folders. Any other tool has no folder access.
    /// </summary>
    public ToolFolders ForConfiguration(JsonElement configuration)
    {
        if (configuration.GetStringOrNull("folder") is { } folder)
        {
            return new ToolFolders([Path.TrimEndingDirectorySeparator(Path.GetFullPath(folder))], dataDirectory, isOffered: true);
        }

        if (configuration.GetBooleanOrFalse(LocalSetting))
        {
            return this;
        }

        return new ToolFolders([], dataDirectory);
    }

    /// <summary>The name of the setting that marks a tool as available only to this peer's agents.</summary>
    public const string LocalSetting = "local";

    /// <summary>
    /// The name of the setting that marks a tool's calls as private. It is used for tools that read local files. Other peers cannot see the input or output of
    /// a private call.
    /// </summary>
    public const string PrivateSetting = "private";

    /// <summary>The error message for a tool that has no allowed folder.</summary>
    public const string NoAccessMessage =
        "This tool has no access to any folder. Start the peer in the folder that contains the files, or pass --tool-folder DIR.";

    /// <summary>Whether at least one folder is allowed.</summary>
    public bool HasFolders => folders.Count > 0;

    /// <summary>The first allowed folder, or null if there is none.</summary>
    public string? First => folders.Count > 0 ? folders[0] : null;

    private string FolderNames => isOffered ? "the tool's folder" : string.Join(", ", folders);

    /// <summary>Resolves a path to an existing file or folder that tools may read. Returns the full path or a refusal.</summary>
    /// <param name="path">An absolute path, or a path relative to one of the allowed folders.</param>
    public (string? Path, Refusal? Refusal) Resolve(string path)
    {
        if (!HasFolders)
        {
            return Refused(NoAccessMessage);
        }

        var candidates = folders
            .Select(folder => (Folder: folder, Full: Path.GetFullPath(path, folder)))
            .Where(c => FilePaths.IsInside(c.Folder, c.Full))
            .ToList();
        if (candidates.Count == 0)
        {
            return Refused($"'{path}' is outside the folders that tools may read: {FolderNames}. Add a folder with --tool-folder DIR.");
        }

        var existing = candidates.Find(c => Path.Exists(c.Full));
        if (existing.Full is null)
        {
            return Refused($"'{path}' was not found in {FolderNames}.");
        }

        if (IsBlocked(existing.Folder, existing.Full))
        {
            return Refused($"Access to '{path}' is denied. Tools cannot read hidden files, links or the peer's data directory.");
        }

        return (existing.Full, null);
    }

    /// <summary>
    /// Returns whether a path is inside a folder that tools may read. Does not check whether the path itself is blocked, for example because it is a hidden
    /// file.
    /// </summary>
    public bool Contains(string path) => folders.Any(folder => FilePaths.IsInside(folder, path));

    /// <summary>
    /// Converts a full path to the relative path that is shown in tool results. The result is relative to the allowed folder that contains the file.
    /// </summary>
    public string GetRelativeName(string path) =>
        folders.FirstOrDefault(folder => FilePaths.IsInside(folder, path)) is { } folder ? Path.GetRelativePath(folder, path).Replace('\\', '/') : path;

    /// <summary>Enumerates the full paths of the files under an allowed folder, skipping installed packages.</summary>
    public IEnumerable<string> EnumerateFiles(string folder) =>
        IsInDataDirectory(folder)
            ? []
            : new FileSystemEnumerable<string>(folder, (ref entry) => entry.ToFullPath(), WalkOptions)
            {
                ShouldIncludePredicate = (ref entry) => !entry.IsDirectory,
                ShouldRecursePredicate = (ref entry) => entry.FileName is not PackagesFolder && !IsInDataDirectory(entry.ToFullPath()),
            };

    private bool IsBlocked(string folder, string path)
    {
        if (IsInDataDirectory(path))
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

    // Resolve links first, because the data directory or a folder may have been specified through a link.
    private bool IsInDataDirectory(string path) => FilePaths.IsInside(FilePaths.ResolveLinks(Path.GetFullPath(dataDirectory)), FilePaths.ResolveLinks(path));

    private static (string?, Refusal?) Refused(string message) => (null, new Refusal(ErrorCodes.InvalidParams, message));
}
