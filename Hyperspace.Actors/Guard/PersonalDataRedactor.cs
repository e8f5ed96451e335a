using System.Text.RegularExpressions;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Guard;

/// <summary>
/// Redacts secrets like <see cref="Redactor"/>, and also redacts details that reveal where the text came from. These details are file paths, repositories, and
/// the names of people and projects. The names are taken from the user's folder paths, repository URLs and accounts. Use this type only for text that was not
/// written to be shared. Do not use it for runs that an agent records deliberately, because the file paths in those runs must be preserved.
/// </summary>
public sealed partial class PersonalDataRedactor
{
    private const RegexOptions Linear = RegexOptions.NonBacktracking | RegexOptions.CultureInvariant;
    private const int MaxNames = 128;
    private const int MaxNameLength = 48;
    private const int MinSubstringMatchLength = 5;

    // Common folder and account names, which identify no one.
    private static readonly HashSet<string> CommonNames = new(StringComparer.OrdinalIgnoreCase)
    {
        "home",
        "users",
        "root",
        "user",
        "admin",
        "ubuntu",
        "runner",
        "vscode",
        "node",
        "shared",
        "public",
        "default",
        "mnt",
        "tmp",
        "temp",
        "var",
        "opt",
        "srv",
        "usr",
        "private",
        "documents",
        "desktop",
        "downloads",
        "projects",
        "project",
        "repos",
        "repo",
        "source",
        "sources",
        "src",
        "code",
        "dev",
        "work",
        "workspace",
        "workspaces",
        "github",
        "git",
        "http",
        "https",
        "ssh",
        "com",
        "org",
        "www",
        "gitlab",
        "bitbucket",
        "the",
        "and",
        "test",
        "tests",
        "app",
        "lib",
        "bin",
        "docs",
        "main",
        "master",
        "api",
        "web",
        "server",
        "client",
        "service",
        "services",
        "backend",
        "frontend",
        "packages",
        "tools",
        "data",
    };

    // One path character, or a placeholder for a part that is already redacted.
    private const string PathCharacter = @"(?:[\w.@+~$%{}*-]|\[redacted:[a-z-]+\])";

    // Match URLs whole, so that a URL's path is not mistaken for a file path.
    private static readonly Regex PathLike = new(
        @"[A-Za-z][A-Za-z0-9+.-]*://[^\s""'<>]+|(?:\b[A-Za-z]:)?" + PathCharacter + @"*(?:[/\\]+" + PathCharacter + @"+)+[/\\]?",
        Linear
    );

    private static readonly Regex PersonWithAddress = new(@"\p{L}[\p{L}.'-]*(?: \p{L}[\p{L}.'-]*){0,3} <\[redacted:email\]", Linear);

    private readonly Regex? _names;
    private readonly Audience _audience;

    /// <summary>
    /// Creates a redactor that hides the names of people and projects. The names are taken from the given locations, such as folder paths and repository URLs.
    /// </summary>
    /// <param name="locations">Folders, repository URLs and account names. Only the first 128 names found in them are used.</param>
    /// <param name="isPublic">Whether the text goes to the public, which must not see addresses either.</param>
    public PersonalDataRedactor(IEnumerable<string> locations, bool isPublic = true)
    {
        _audience = isPublic ? Audience.Public : Audience.Private;
        var names = locations
            .SelectMany(location => location.Split(['/', '\\', ':', '@', ' '], StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries))
            .Select(name => name.EndsWith(".git", StringComparison.OrdinalIgnoreCase) ? name[..^4] : name)
            .Where(name => name.Length is >= 2 and <= MaxNameLength && !CommonNames.Contains(name) && !CodeHost().IsMatch(name))
            .Distinct(StringComparer.OrdinalIgnoreCase)
            .Take(MaxNames)
            .OrderByDescending(name => name.Length)
            .Select(CreateNamePattern)
            .OfType<string>()
            .ToList();
        _names = names.Count == 0 ? null : new Regex(string.Join('|', names), RegexOptions.IgnoreCase | Linear);
    }

    /// <summary>Returns the text with secrets and personal data redacted. A redacted path keeps its file extension.</summary>
    public string Apply(string text)
    {
        var safe = Redactor.Apply(text, _audience);
        var withoutPaths = PathLike.Replace(safe, match =>
        {
            if (IsRepository().IsMatch(match.Value))
            {
                return "[redacted:repository]";
            }

            return IsPath(safe, match) ? GetPathPlaceholder(match.Value) : match.Value;
        });
        var withoutPeople = PersonWithAddress.Replace(withoutPaths, "[redacted:name] <[redacted:email]");
        return _names?.Replace(withoutPeople, match => IsName(withoutPeople, match) ? "[redacted:name]" : match.Value) ?? withoutPeople;
    }

    /// <summary>Returns the redaction placeholder for a path. The whole string is treated as one path, even if it contains spaces.</summary>
    public static string GetPathPlaceholder(string path) => "[redacted:path]" + Extension().Match(path).Value;

    /// <summary>Builds a pattern that matches a name, with or without separators between its words.</summary>
    private static string? CreateNamePattern(string name)
    {
        var words = Word().Matches(name).Select(word => Regex.Escape(word.Value)).ToList();
        return words.Count == 0 ? null : string.Join("[-_. ]?", words);
    }

    /// <summary>Returns whether a match should be redacted as a name. A short name must be a whole word, or a whole part of a camel-case identifier.</summary>
    private static bool IsName(string text, Match match)
    {
        if (match.Length >= MinSubstringMatchLength)
        {
            return true;
        }

        var start = match.Index;
        var end = start + match.Length;
        var startsWord = start == 0 || !char.IsLetterOrDigit(text[start - 1]) || IsCamelCaseBoundary(text, start);
        var endsWord = end == text.Length || !char.IsLetterOrDigit(text[end]) || IsCamelCaseBoundary(text, end);
        return startsWord && endsWord;
    }

    private static bool IsCamelCaseBoundary(string text, int index) => char.IsLower(text[index - 1]) && char.IsUpper(text[index]);

    /// <summary>
    /// Returns whether a match is a file path, such as an absolute path, a home-relative path or a path with a file extension. Web URLs, system directories and
    /// phrases like "and/or" are excluded.
    /// </summary>
    private static bool IsPath(string text, Match match)
    {
        var path = match.Value;
        if (path.Contains("://", StringComparison.Ordinal) && !path.StartsWith("file:", StringComparison.OrdinalIgnoreCase))
        {
            return false;
        }

        var endsTag = path[0] == '/' && match.Index > 0 && text[match.Index - 1] == '<';
        if (endsTag || SystemFolder().IsMatch(path) || !path.Any(char.IsLetter))
        {
            return false;
        }

        var hasPathPrefix = path[0] is '/' or '\\' or '~' or '.' or '$' || path.Contains(":\\", StringComparison.Ordinal);
        return hasPathPrefix || Extension().IsMatch(path) || path.Count(c => c is '/' or '\\') > 1;
    }

    [GeneratedRegex(@"^/(?:usr|bin|sbin|dev|proc|sys)(?:/|$)", RegexOptions.CultureInvariant)]
    private static partial Regex SystemFolder();

    [GeneratedRegex(@"\.[A-Za-z][A-Za-z0-9]{0,7}$", RegexOptions.CultureInvariant)]
    private static partial Regex Extension();

    [GeneratedRegex(
        @"^(?:[a-z+]+://)?(?:[^/\s]*@)?(?:www\.)?(?:github\.com|gitlab\.com|bitbucket\.org|codeberg\.org)/[^/\s]+/|^[a-z+]+://\S+\.git$",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant
    )]
    private static partial Regex IsRepository();

    [GeneratedRegex(@"^(?:github|gitlab|bitbucket|codeberg)\.(?:com|org)$", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex CodeHost();

    [GeneratedRegex(@"\p{Lu}?\p{Ll}+|\p{Lu}+(?!\p{Ll})|\p{Lo}+|\d+", RegexOptions.CultureInvariant)]
    private static partial Regex Word();
}
