using System.Globalization;
using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Tools.Builtin.Review;

/// <summary>A file that a diff changes.</summary>
/// <param name="Path">The file's new path in the repository.</param>
/// <param name="IsNew">Whether the file is new, so that the diff has its complete content.</param>
/// <param name="Added">The added lines, keyed by their 1-based line numbers in the new file.</param>
internal sealed record ChangedFile(string Path, bool IsNew, IReadOnlyDictionary<int, string> Added)
{
    /// <summary>
    /// Returns whether the diff has already been applied to the given file content, meaning that every added line is at its expected position.
    /// </summary>
    public bool IsAppliedTo(string text)
    {
        var lines = text.Split('\n');
        return Added.All(line => line.Key >= 1 && line.Key <= lines.Length && lines[line.Key - 1].TrimEnd('\r') == line.Value);
    }
}

/// <summary>Parses the output of <c>git diff</c>.</summary>
internal static partial class UnifiedDiff
{
    private const string NoFile = "/dev/null";

    /// <summary>Parses a diff and returns the files that have added lines.</summary>
    public static IReadOnlyList<ChangedFile> Parse(string diff)
    {
        var files = new List<ChangedFile>();
        var oldPath = "";
        var path = "";
        var added = new Dictionary<int, string>();
        var line = 0;
        var remainingNewLines = 0;
        var remainingOldLines = 0;
        foreach (var raw in diff.Split('\n'))
        {
            var text = raw.TrimEnd('\r');

            // A line inside a hunk can look like a header, so use the hunk's line counts to find its end.
            if (remainingNewLines > 0 || remainingOldLines > 0)
            {
                var kind = text.Length == 0 ? ' ' : text[0];
                if (kind == '+')
                {
                    added[line] = text[1..];
                }

                if (kind is '+' or ' ')
                {
                    line++;
                    remainingNewLines--;
                }

                if (kind is '-' or ' ')
                {
                    remainingOldLines--;
                }
            }
            else if (text.StartsWith("--- ", StringComparison.Ordinal))
            {
                Flush();
                oldPath = ParseFileName(text);
            }
            else if (text.StartsWith("+++ ", StringComparison.Ordinal))
            {
                path = ParseFileName(text);
            }
            else if (Hunk().Match(text) is { Success: true } hunk)
            {
                remainingOldLines = ParseNumber(hunk.Groups[1]);
                line = ParseNumber(hunk.Groups[2]);
                remainingNewLines = ParseNumber(hunk.Groups[3]);
            }
        }

        Flush();
        return files;

        void Flush()
        {
            if (added.Count > 0 && path.Length > 0 && path != NoFile)
            {
                files.Add(new ChangedFile(RemoveGitPrefix(path, oldPath), oldPath == NoFile, added));
            }

            path = "";
            added = [];
        }
    }

    private static string RemoveGitPrefix(string path, string oldPath) =>
        Prefix().IsMatch(path) && (oldPath == NoFile || Prefix().IsMatch(oldPath)) ? path[2..] : path;

    private static string ParseFileName(string header) => header[4..].Split('\t')[0].Trim('"');

    private static int ParseNumber(Group group)
    {
        if (!group.Success)
        {
            return 1;
        }

        if (int.TryParse(group.Value, NumberStyles.None, CultureInfo.InvariantCulture, out var number))
        {
            return number;
        }

        return 0;
    }

    [GeneratedRegex(@"^@@ -\d+(?:,(\d+))? \+(\d+)(?:,(\d+))? @@")]
    private static partial Regex Hunk();

    [GeneratedRegex("^[a-z]/.")]
    private static partial Regex Prefix();
}
