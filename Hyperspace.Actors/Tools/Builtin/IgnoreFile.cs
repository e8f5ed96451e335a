using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Tools.Builtin;

/// <summary>
/// The rules of one <c>.gitignore</c> file (git-scm.com/docs/gitignore). Git itself reads them only inside a repository, and the NuGet packages Ignore and
/// MAB.DotIgnore both match <c>/*</c> against nested paths. This type is not thread-safe.
/// </summary>
internal sealed partial class IgnoreFile(string text)
{
    private const int MaxBacktrackingStars = 3;

    private readonly List<Rule> _rules = [.. text.Split('\n').Select(Parse).OfType<Rule>()];

    // Every search asks about the same paths, and a file can have hundreds of rules.
    private readonly Dictionary<string, bool?> _verdicts = [];

    /// <summary>Returns whether the last matching rule ignores a path, or null if no rule matches. The path's parent folders are not considered.</summary>
    /// <param name="path">The path relative to the file's folder, with forward slashes. A folder's path ends with a slash.</param>
    public bool? Ignores(string path)
    {
        if (_verdicts.TryGetValue(path, out var known))
        {
            return known;
        }

        if (_verdicts.Count >= 2 * DocumentLimits.MaxFiles)
        {
            _verdicts.Clear();
        }

        return _verdicts[path] = !_rules.FindLast(rule => rule.Pattern.IsMatch(path))?.IsNegated;
    }

    private static Rule? Parse(string line)
    {
        var glob = TrailingSpace().Replace(line, "");
        if (glob is "" or ['#', ..])
        {
            return null;
        }

        var isNegated = glob[0] == '!';
        glob = isNegated ? glob[1..] : glob;
        var end = glob.EndsWith('/') ? "/" : "/?";
        glob = glob.TrimEnd('/');
        var start = glob.Contains('/', StringComparison.Ordinal) ? "^" : "(?:^|/)";
        var engine = glob.Count('*') > MaxBacktrackingStars ? RegexOptions.NonBacktracking : RegexOptions.None;
        try
        {
            return new Rule(new Regex($@"{start}{Token().Replace(glob.TrimStart('/'), Translate)}{end}\z", engine), isNegated);
        }
        catch (Exception e) when (e is ArgumentException or NotSupportedException)
        {
            // As in Git, a malformed pattern matches nothing.
            return null;
        }
    }

    private static string Translate(Match token) =>
        token.Value switch
        {
            "**/" => "(?:[^/]+/)*",
            "/**" => "/.+",
            "?" => "[^/]",
            "*" when token.Groups["name"].Success => "[^/]+",
            ['*', ..] => "[^/]*",
            ['[', '!' or '^', .. var excluded, ']'] => $"[^{excluded}/]",
            ['[', _, ..] set => set,
            ['\\', var escaped] => Regex.Escape($"{escaped}"),
            var literal => Regex.Escape(literal),
        };

    [GeneratedRegex(@"(?<=^|/)\*\*/|/\*\*$|(?<name>(?<=^|/)\*(?=/|$))|\*+|\[[^\]]+\]|\\.|.")]
    private static partial Regex Token();

    [GeneratedRegex(@"(?<!\\) *\r?$")]
    private static partial Regex TrailingSpace();

    private sealed record Rule(Regex Pattern, bool IsNegated);
}
