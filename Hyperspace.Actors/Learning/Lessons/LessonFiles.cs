using System.Text.RegularExpressions;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>Ties a lesson to the files that it names and that Git tracked when it was written. Build outputs and ignored files therefore never count.</summary>
internal static partial class LessonFiles
{
    /// <summary>The maximum number of files that a lesson lists.</summary>
    public const int MaxFiles = 8;

    private const int MaxPathLength = 200;
    private const int MaxCandidates = 4 * MaxFiles;

    /// <summary>Returns the tracked files and folders that a text names, relative to the working tree. A name that fits several paths is ignored.</summary>
    public static IReadOnlyList<string> Find(string text, ProjectScope scope)
    {
        var mentioned = PathLike().Matches(text).Select(match => match.Groups["path"].Value);
        var names = mentioned.Where(IsValid).Distinct().Take(MaxCandidates).ToList();
        if (names.Count == 0)
        {
            return [];
        }

        var patterns = names.SelectMany(name => new[] { name, "*/" + name });
        var tracked = GitRepository.Find(scope.Checkout)?.ListTracked(patterns) ?? [];
        return [.. names.Select(Resolve).OfType<string>().Where(IsValid).Distinct().Take(MaxFiles)];

        string? Resolve(string name)
        {
            if (tracked.Any(path => (path + "/").StartsWith(name + "/", StringComparison.Ordinal)))
            {
                return name;
            }

            var matches = tracked.Where(path => path.EndsWith("/" + name, StringComparison.Ordinal)).ToList();
            return matches.Count == 1 ? matches[0] : null;
        }
    }

    /// <summary>Returns whether a lesson can list a path. The path must stay inside the working tree.</summary>
    public static bool IsValid(string path) =>
        path.Length <= MaxPathLength
        && PlaybookRules.IsValidText(path)
        && !path.AsSpan().ContainsAny('\\', ':')
        && path.Split('/').All(part => part is not ("" or ".."));

    /// <summary>Returns the lesson as withheld if the scope is a checkout of its project that lacks one of its files, and otherwise unchanged.</summary>
    public static LessonInfo InCheckout(this LessonInfo lesson, ProjectScope scope)
    {
        if (lesson is not { Files.Count: > 0, IsDelivered: true } || scope.Checkout is not { } root || scope.Project != lesson.Project)
        {
            return lesson;
        }

        var missing = lesson.Files.FirstOrDefault(file => !Path.Exists(Path.Combine(root, file)));
        return missing is null ? lesson : lesson.Because(StageReasons.MissingFile, $"this checkout has no {missing}");
    }

    // A word with a dot or a slash, a folder with a final slash, or a name such as Makefile.
    [GeneratedRegex(@"(?<![\w@./-])(?:\./)?(?<path>[\w@-]*(?:[./]+[\w@-]+)+|[\w-]+(?=/)|\w+file\b)")]
    private static partial Regex PathLike();
}
