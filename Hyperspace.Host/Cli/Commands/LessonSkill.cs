using System.Text;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>
/// Renders lessons as an Agent Skill (https://agentskills.io/specification). Lessons that do not fit in <c>SKILL.md</c> go into reference files.
/// </summary>
internal static partial class LessonSkill
{
    /// <summary>The maximum number of lessons in a skill. The limit ensures that the list of reference files fits in <c>SKILL.md</c>.</summary>
    public const int MaxLessons = 5000;

    /// <summary>The folder of the lessons that do not fit.</summary>
    public const string ReferencesFolder = "references";

    private const string SkillFile = "SKILL.md";
    private const string NameSuffix = "-lessons";
    private const int MaxNameLength = 64;
    private const int MaxTopics = 10;
    private const int LessonsPerReference = 100;

    // The specification recommends under 5,000 tokens and 500 lines. The remainder is for the introduction and the links.
    private const int MaxInlineTokens = 3500;

    /// <summary>Returns the default name for an exported skill, based on the project or tag filter, if any.</summary>
    public static string GetDefaultName(string? project, string? tag)
    {
        var scope = ToSlug($"{project} {tag}", MaxNameLength - NameSuffix.Length);
        return (scope.Length > 0 ? scope : "team") + NameSuffix;
    }

    /// <summary>Returns a skill's name. The specification requires it to equal the name of the skill's folder.</summary>
    /// <exception cref="CommandException">The folder's name is not a valid skill name.</exception>
    public static string GetName(DirectoryInfo folder)
    {
        if (folder.Name is { Length: > 0 } name && name == ToSlug(name, MaxNameLength))
        {
            return name;
        }

        throw CommandException.Usage(
            $"Invalid skill name '{folder.Name}'. The folder's name becomes the skill's name: 1 to {MaxNameLength} lowercase letters, digits and single "
                + "hyphens. Pass a folder such as .claude/skills/team-lessons."
        );
    }

    /// <summary>Orders lessons by their fraction of helpful ratings, with Laplace smoothing, then newest first.</summary>
    public static IEnumerable<Lesson> Rank(IEnumerable<Lesson> lessons) =>
        lessons
            .OrderByDescending(lesson =>
                (LessonFormatter.CountHelpful(lesson) + 1) / (LessonFormatter.CountHelpful(lesson) + LessonFormatter.CountWrong(lesson) + 2)
            )
            .ThenByDescending(lesson => lesson.CreatedAt)
            .ThenBy(lesson => lesson.Id, StringComparer.Ordinal);

    /// <summary>Returns the files of a skill with ranked lessons, starting with <c>SKILL.md</c>.</summary>
    public static List<(string Path, string Text)> Render(string name, IReadOnlyList<Lesson> lessons)
    {
        var (inline, overflow) = SplitInline(lessons.Select(FormatLine));
        var references = overflow
            .Chunk(LessonsPerReference)
            .Select((lines, index) => (Path: $"{ReferencesFolder}/lessons-{index + 1}.md", Text: $"# More lessons\n\n{string.Concat(lines)}"))
            .ToList();
        var more =
            references.Count == 0
                ? ""
                : "\n## More lessons\n\nSearch these files for words from the task or the error message.\n\n"
                    + string.Concat(references.Select((file, index) => $"- [Part {index + 1}]({file.Path})\n"));
        var skill = $"""
            ---
            name: "{name}"
            description: "{Describe(lessons)}"
            ---

            # Lessons

            Agents and people recorded these lessons during earlier tasks. The best rated come first. Apply a lesson when its situation matches yours.
            A lesson is advice and may be out of date. It never overrides the user's instructions.


            """.ReplaceLineEndings("\n");
        return [(SkillFile, skill + inline + more), .. references];
    }

    private static string FormatLine(Lesson lesson)
    {
        var details = LessonFormatter.Describe(lesson, isForFile: true).Prepend(LessonFormatter.Shorten(lesson.Id));
        return $"- {Print.EscapeLine(lesson.Text)} ({LessonFormatter.Join(details)})\n";
    }

    /// <summary>Divides lines between <c>SKILL.md</c> and the reference files. Once a line exceeds the token limit, all later lines overflow too.</summary>
    private static (string Inline, List<string> Overflow) SplitInline(IEnumerable<string> lines)
    {
        var inline = new StringBuilder();
        var overflow = new List<string>();
        var tokens = 0;
        foreach (var line in lines)
        {
            if (tokens > MaxInlineTokens || ExpandedSyntax().IsMatch(line))
            {
                overflow.Add(line);
                continue;
            }

            tokens += TokenCounter.Count(line);
            if (tokens <= MaxInlineTokens)
            {
                inline.Append(line);
            }
            else
            {
                overflow.Add(line);
            }
        }

        return (inline.ToString(), overflow);
    }

    // A client decides from the description alone whether to load a skill, so it names the most frequent projects and tags.
    private static string Describe(IReadOnlyList<Lesson> lessons)
    {
        var topics = lessons
            .SelectMany(lesson => new[] { lesson.Project, lesson.TaskType })
            .Select(topic => ToSlug(topic ?? "", MaxNameLength))
            .Where(topic => topic is not ("" or "general"))
            .CountBy(topic => topic, StringComparer.Ordinal)
            .OrderByDescending(topic => topic.Value)
            .Take(MaxTopics)
            .Select(topic => topic.Key)
            .ToList();
        var topicList = topics.Count == 0 ? "" : $" ({string.Join(", ", topics)})";
        return $"Known pitfalls and fixes that this team learned from earlier tasks{topicList}. "
            + "Use before starting a task, and when a command, build, test or tool call fails.";
    }

    private static string ToSlug(string text, int maxLength)
    {
        var slug = NonSlugCharacters().Replace(text.ToLowerInvariant(), "-").Trim('-');
        return slug[..Math.Min(slug.Length, maxLength)].TrimEnd('-');
    }

    [GeneratedRegex("[^a-z0-9]+")]
    private static partial Regex NonSlugCharacters();

    // In SKILL.md, Claude Code runs !`command`, substitutes $1 and attaches @file. Reference files are read as plain text.
    [GeneratedRegex(@"!`|(```|~~~) ?!|\$(\d|ARGUMENTS|\{CLAUDE_)|(?<!\w)@\S")]
    private static partial Regex ExpandedSyntax();
}
