namespace Hyperspace.Actors.Access;

/// <summary>Normalizes the paths of project folders, so that a folder has the same settings under each of its names.</summary>
public static class ProjectFolders
{
    private const int MaxLinks = 40;

    /// <summary>Resolves the symbolic links in an absolute path. Returns null if the path is relative or invalid. The folder does not have to exist.</summary>
    public static string? Normalize(string path) =>
        Path.IsPathFullyQualified(path) && !path.Contains('\0', StringComparison.Ordinal) ? Resolve(Path.GetFullPath(path), MaxLinks) : null;

    private static string Resolve(string path, int remainingLinks)
    {
        path = Path.TrimEndingDirectorySeparator(path);
        if (Path.GetDirectoryName(path) is not { } parent)
        {
            return path;
        }

        parent = Resolve(parent, remainingLinks);
        path = Path.Join(parent, Path.GetFileName(path));
        return remainingLinks > 0 && Directory.Exists(path) && new DirectoryInfo(path).LinkTarget is { } target
            ? Resolve(Path.GetFullPath(target, parent), remainingLinks - 1)
            : path;
    }
}
