using System.IO.Enumeration;

namespace Hyperspace.Actors.Learning.Lessons.Triggers;

/// <summary>
/// Matches paths against globs with <c>*</c>, <c>?</c>, <c>**</c> and one <c>{a,b}</c>. A glob can start in any folder of the project, and a glob that
/// matches a folder covers its files. The time is linear in the length of the path.
/// </summary>
internal static class PathPattern
{
    /// <summary>Returns whether a glob matches a path. Only an absolute glob can name the folders above the working tree.</summary>
    public static bool Matches(string glob, string path, string? checkout)
    {
        var names = Split(path);
        var root = Split(checkout ?? "");
        if (!Path.IsPathRooted(glob) && names.Take(root.Count).SequenceEqual(root))
        {
            names = names[root.Count..];
        }

        return Expand(glob).Any(variant => Matches(Split(variant), names));
    }

    /// <summary>Returns the names of a path's folders and file.</summary>
    public static List<string> Split(string path)
    {
        var names = new List<string>();
        foreach (var name in path.Split('/', '\\'))
        {
            if (name == ".." && names.Count > 0)
            {
                names.RemoveAt(names.Count - 1);
            }
            else if (name is not ("" or "." or "~"))
            {
                names.Add(name);
            }
        }

        return names;
    }

    /// <summary>Returns one glob for each alternative in braces.</summary>
    public static IEnumerable<string> Expand(string glob)
    {
        if (glob.Split(['{', '}'], 3) is not [var start, var choices, var end])
        {
            return [glob];
        }

        return choices.Split(',').Select(choice => start + choice.Trim() + end);
    }

    private static bool Matches(List<string> glob, List<string> names)
    {
        // The positions in the path at which the rest of the glob can continue.
        var positions = Enumerable.Range(0, names.Count).ToList();
        foreach (var part in glob)
        {
            if (part == "**" && positions is [var first, ..])
            {
                positions = [.. Enumerable.Range(first, names.Count - first)];
            }
            else
            {
                var matched = positions.Where(i => i < names.Count && FileSystemName.MatchesSimpleExpression(part, names[i]));
                positions = [.. matched.Select(i => i + 1)];
            }
        }

        return glob.Count > 0 && positions.Count > 0;
    }
}
