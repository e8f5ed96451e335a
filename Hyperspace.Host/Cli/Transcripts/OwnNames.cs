using System.Text.RegularExpressions;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>Names that this machine knows of the person: of the account, and in git's configuration their own and where their work is pushed to.</summary>
internal static partial class OwnNames
{
    private const int MaxFileBytes = 64 * 1024;

    /// <summary>Those for work in some folders.</summary>
    public static IEnumerable<string> Of(IEnumerable<string> folders)
    {
        var home = Environment.GetFolderPath(Environment.SpecialFolder.UserProfile);
        var files = folders
            .Where(IsLocal)
            .SelectMany(Upwards)
            .Distinct(StringComparer.Ordinal)
            .Select(folder => Path.Combine(folder, ".git", "config"))
            .Append(Path.Combine(home, ".gitconfig"))
            .Append(Path.Combine(home, ".config", "git", "config"));
        return [Environment.UserName, home, .. files.SelectMany(InFile)];
    }

    /// <summary>A folder of this machine's form: a transcript may come from anywhere, and must not make this machine ask another one.</summary>
    private static bool IsLocal(string folder) =>
        Path.IsPathFullyQualified(folder)
        && !folder.StartsWith(@"\\", StringComparison.Ordinal)
        && !folder.StartsWith("//", StringComparison.Ordinal)
        && folder.IndexOfAny(Path.GetInvalidPathChars()) < 0;

    /// <summary>A folder and those that it is in: any of them may be the repository's.</summary>
    private static IEnumerable<string> Upwards(string folder)
    {
        for (var at = folder; at is not null; at = Path.GetDirectoryName(at))
        {
            yield return at;
        }
    }

    private static IReadOnlyList<string> InFile(string path)
    {
        try
        {
            var file = new FileInfo(path);
            return file.Exists && file.Length <= MaxFileBytes ? [.. Named().Matches(File.ReadAllText(path)).Select(match => match.Groups[1].Value)] : [];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            Console.Error.WriteLine($"Names in {path} are not known, and so not taken out: {e.Message}");
            return [];
        }
    }

    [GeneratedRegex(@"^[ \t]*(?:url|name|email)[ \t]*=[ \t]*(.+?)[ \t\r]*$", RegexOptions.Multiline | RegexOptions.CultureInvariant)]
    private static partial Regex Named();
}
