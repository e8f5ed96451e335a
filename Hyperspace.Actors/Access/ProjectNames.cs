namespace Hyperspace.Actors.Access;

/// <summary>Names the Git repository that contains a folder, so that clones on different machines get the same name.</summary>
public static class ProjectNames
{
    /// <summary>The maximum length of a project name.</summary>
    public const int MaxLength = 64;

    private const int MaxLines = 1_000;

    /// <summary>
    /// Returns the last segment of the repository's <c>origin</c> URL in lowercase, or else the name of the repository's root folder. Returns null if the
    /// folder is not in a repository or cannot be read.
    /// </summary>
    public static string? Find(string? folder)
    {
        try
        {
            for (var root = folder is null ? null : ProjectFolders.Normalize(folder); root is not null; root = Path.GetDirectoryName(root))
            {
                if (FindGitFolder(root) is { } git)
                {
                    return Normalize(ReadOriginUrl(Path.Combine(git, "config")) ?? "") ?? Normalize(root);
                }
            }

            return null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The project is only a label, so an unreadable repository must not fail the request.
            return null;
        }
    }

    // In a worktree or a submodule, .git is a file that names the real folder.
    private static string? FindGitFolder(string root)
    {
        var git = Path.Combine(root, ".git");
        if (ReadLines(git).FirstOrDefault()?.Split("gitdir:", 2) is [_, var linked])
        {
            git = Path.GetFullPath(linked.Trim(), root);
            return ReadLines(Path.Combine(git, "commondir")).FirstOrDefault() is { } common ? Path.GetFullPath(common.Trim(), git) : git;
        }

        return Directory.Exists(git) ? git : null;
    }

    private static string? ReadOriginUrl(string config) =>
        ReadLines(config)
            .Select(line => line.Trim())
            .SkipWhile(line => line != "[remote \"origin\"]")
            .Skip(1)
            .TakeWhile(line => !line.StartsWith('['))
            .Select(line => line.Split('=', 2, StringSplitOptions.TrimEntries))
            .FirstOrDefault(pair => pair is ["url", _])
            ?[1];

    private static IEnumerable<string> ReadLines(string path) => new FileInfo(path) is { Exists: true, Length: > 0 } ? File.ReadLines(path).Take(MaxLines) : [];

    // A local origin can end in "." or ".git". A lesson with a project name that has no letter or digit is invalid.
    private static string? Normalize(string location) =>
        location
            .ToLowerInvariant()
            .Split('/', '\\', ':')
            .Select(name => string.Concat((name.EndsWith(".git", StringComparison.Ordinal) ? name[..^4] : name).Where(IsAllowed).Take(MaxLength)))
            .LastOrDefault(name => name.Any(char.IsLetterOrDigit));

    private static bool IsAllowed(char c) => char.IsLetterOrDigit(c) || c is '.' or '_' or '-';
}
