using System.Text.RegularExpressions;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>
/// Collects strings that identify the local user, so that they can be redacted. These are the account name, the home folder, and the names, emails and remote
/// URLs in the git configuration.
/// </summary>
internal static partial class LocalUserIdentifiers
{
    private const int MaxFileBytes = 64 * 1024;

    /// <summary>Returns the user's identifiers, including those from the git repositories that contain the given folders.</summary>
    public static IEnumerable<string> Collect(IEnumerable<string> folders)
    {
        var home = Environment.GetFolderPath(Environment.SpecialFolder.UserProfile);
        var files = folders
            .Where(IsLocal)
            .SelectMany(GetSelfAndAncestors)
            .Distinct(StringComparer.Ordinal)
            .Select(folder => Path.Combine(folder, ".git", "config"))
            .Append(Path.Combine(home, ".gitconfig"))
            .Append(Path.Combine(home, ".config", "git", "config"));
        return [Environment.UserName, home, .. files.SelectMany(ReadGitConfig)];
    }

    /// <summary>
    /// Returns whether a folder is an absolute path on this machine. Folder names come from untrusted transcripts, so a network path must never be opened.
    /// </summary>
    public static bool IsLocal(string folder) => HasLocalRoot(folder, OperatingSystem.IsWindows()) && folder.IndexOfAny(Path.GetInvalidPathChars()) < 0;

    /// <summary>
    /// Returns whether a path starts at a drive's root on Windows, or with a single slash elsewhere. Windows has many spellings for network and device
    /// paths, so all other forms are rejected. A share that the user has mounted or mapped to a drive counts as local.
    /// </summary>
    internal static bool HasLocalRoot(string path, bool isWindows)
    {
        if (isWindows)
        {
            return path is [var drive, ':', '\\' or '/', ..] && char.IsAsciiLetter(drive);
        }

        return path is ['/'] or ['/', not '/', ..];
    }

    /// <summary>Returns a folder and its ancestors, any of which can be the repository root.</summary>
    private static IEnumerable<string> GetSelfAndAncestors(string folder)
    {
        for (var at = folder; at is not null; at = Path.GetDirectoryName(at))
        {
            yield return at;
        }
    }

    private static IReadOnlyList<string> ReadGitConfig(string path)
    {
        try
        {
            var file = new FileInfo(path);
            return file.Exists && file.Length <= MaxFileBytes
                ? [.. GitIdentityPattern().Matches(File.ReadAllText(path)).Select(match => match.Groups[1].Value)]
                : [];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            Terminal.Error.WriteLine(
                $"Cannot read the Git configuration {path}, so the names in it will not be redacted from shared data. Reason: {e.Message}"
            );
            return [];
        }
    }

    [GeneratedRegex(@"^[ \t]*(?:url|name|email)[ \t]*=[ \t]*(.+?)[ \t\r]*$", RegexOptions.Multiline | RegexOptions.CultureInvariant)]
    private static partial Regex GitIdentityPattern();
}
