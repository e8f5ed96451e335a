namespace Hyperspace.Actors.Runtime.Common;

/// <summary>Path operations for access checks.</summary>
public static class FilePaths
{
    /// <summary>The maximum number of symbolic links in one path. Linux applies the same limit.</summary>
    public const int MaxLinks = 40;

    /// <summary>Returns a full path with all symbolic links resolved. The path does not need to exist.</summary>
    public static string ResolveLinks(string path) => ResolveLinks(path, 0, null);

    /// <summary>Returns the real location of every folder, link and file that is visited while a full path is resolved.</summary>
    public static List<string> GetResolutionSteps(string path)
    {
        List<string> steps = [];
        ResolveLinks(path, 0, steps);
        return steps;
    }

    /// <summary>Returns whether a path is the given folder or is inside it. Links are not resolved.</summary>
    public static bool IsInside(string folder, string path)
    {
        var relative = Path.GetRelativePath(folder, path);
        var startsAtParent = relative is ".." or ['.', '.', '/' or '\\', ..];
        return !startsAtParent && !Path.IsPathRooted(relative);
    }

    /// <summary>Returns whether a folder exists and this process may list it.</summary>
    public static bool IsReadableFolder(string path)
    {
        try
        {
            _ = Directory.EnumerateFileSystemEntries(path).Any();
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    private static string ResolveLinks(string path, int links, List<string>? steps)
    {
        if (links == MaxLinks || Path.GetDirectoryName(path) is not { } parent)
        {
            return path;
        }

        var folder = ResolveLinks(parent, links, steps);
        var resolved = Path.GetFullPath(Path.Combine(folder, Path.GetFileName(path)));
        steps?.Add(resolved);
        return new FileInfo(resolved).LinkTarget is { } target ? ResolveLinks(Path.Combine(folder, target), links + 1, steps) : resolved;
    }
}
