using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Network.Access;

/// <summary>Normalizes the paths of project folders, so that all paths to a folder share the same settings.</summary>
public static class ProjectFolders
{
    /// <summary>Resolves the symbolic links in an absolute path. Returns null if the path is relative or invalid. The folder does not have to exist.</summary>
    public static string? Normalize(string path) =>
        Path.IsPathFullyQualified(path) && !path.Contains('\0', StringComparison.Ordinal)
            ? Path.TrimEndingDirectorySeparator(FilePaths.ResolveLinks(Path.TrimEndingDirectorySeparator(Path.GetFullPath(path))))
            : null;
}
