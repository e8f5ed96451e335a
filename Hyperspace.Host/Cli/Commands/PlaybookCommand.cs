using System.CommandLine;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace playbook export</c> command, which writes lessons as an Agent Skill for agents that have no peer.</summary>
internal static class PlaybookCommand
{
    private const int PageSize = 1000;

    public static Command Create() => new("playbook", "Export lessons for agents that have no peer.") { Export() };

    private static Command Export()
    {
        var folder = new Argument<DirectoryInfo?>("FOLDER")
        {
            Description = "The skill's folder, whose name becomes the skill's name (default: .agents/skills/team-lessons, or named after the project and tag).",
            Arity = ArgumentArity.ZeroOrOne,
            CustomParser = CommonOptions.ParseDirectory,
        };
        var (tag, project) = (LessonsCommand.CreateTagFilter(), LessonsCommand.CreateProjectFilter());
        var audience = new Option<string?>("--audience")
        {
            Description = "Select the lessons with this audience: private, public or a circle's name (default: all audiences).",
        };
        var limit = new Option<int>("--limit") { Description = "The maximum number of lessons. The best are exported.", DefaultValueFactory = _ => 1000 };
        limit.Validators.Add(result =>
        {
            if (result.Tokens is [var token] && int.TryParse(token.Value, out var count) && count is < 1 or > LessonSkill.MaxLessons)
            {
                result.AddError($"--limit: expected a number from 1 to {LessonSkill.MaxLessons}.");
            }
        });
        return new Command("export", "Write the active lessons as an Agent Skill (SKILL.md), best first.")
        {
            folder,
            tag,
            project,
            audience,
            limit,
        }.WithTypedCall(
            async (parsed, client, ct) =>
            {
                var target = parsed.GetValue(folder)
                    ?? new DirectoryInfo(Path.Combine(".agents", "skills", LessonSkill.GetDefaultName(parsed.GetValue(project), parsed.GetValue(tag))));
                var name = LessonSkill.GetName(target);
                var selected = LessonSkill
                    .ApplyOrigins(await ListActiveAsync(client, parsed.GetValue(tag), parsed.GetValue(project), ct))
                    .Where(lesson => parsed.GetValue(audience) is not { } only || lesson.Audience == only)
                    .ToList();
                if (selected.Count == 0)
                {
                    throw new CommandException("No active lessons match. Nothing was exported. To see the lessons, run 'hyperspace lessons list'.");
                }

                var lessons = LessonSkill.Rank(selected).Take(parsed.GetValue(limit)).ToList();
                var files = await InstallAsync(client, target, LessonSkill.Render(name, lessons), ct);
                return new Exported(
                    name,
                    target.FullName,
                    files,
                    lessons.Count,
                    selected.Count - lessons.Count,
                    lessons.Count(lesson => lesson.Audience == "private"),
                    lessons.Count(lesson => lesson.Audience is not ("private" or "public"))
                );
            },
            FormatSummary
        );
    }

    private static async Task<List<string>> InstallAsync(ApiClient client, DirectoryInfo target, List<(string Path, string Text)> files, CancellationToken ct)
    {
        var (source, paths) = (Directory.CreateTempSubdirectory("hyperspace-"), files.ConvertAll(file => file.Path));
        try
        {
            source.CreateSubdirectory(LessonSkill.ReferencesFolder);
            files.ForEach(file => File.WriteAllText(Path.Combine(source.FullName, file.Path), file.Text));

            // Lessons were redacted when they were written.
            var skill = await client.CallAsync(new SkillsAdd(source.FullName, "private", Examples: paths), ct);
            await SkillsCommand.InstallAsync(client, new(skill.Version, Into: [target.Parent!.FullName]), ct);
            return paths;
        }
        finally
        {
            source.Delete(recursive: true);
        }
    }

    private static async Task<IEnumerable<Lesson>> ListActiveAsync(ApiClient client, string? tag, string? project, CancellationToken cancellationToken)
    {
        var lessons = new List<Lesson>();
        LessonPage page;
        do
        {
            page = await client.CallAsync(
                new LessonsList(TaskType: tag, Project: project, Status: "active", Limit: PageSize, Offset: lessons.Count),
                cancellationToken
            );
            lessons.AddRange(page.Lessons);
        } while (page.Lessons.Count == PageSize);

        // A lesson that arrives between two requests shifts the pages.
        return lessons.DistinctBy(lesson => lesson.Id, StringComparer.Ordinal);
    }

    private static string FormatSummary(Exported result)
    {
        var (_, folder, _, lessons, omitted, privateLessons, circleLessons) = result;
        string?[] lines =
        [
            $"Exported {Count(lessons, "lesson")} to {Path.Combine(folder, "SKILL.md")}.",
            omitted > 0 ? $"Omitted {Count(omitted, "lower-ranked lesson")}. To include more, pass a higher --limit." : null,
            privateLessons > 0 ? $"The skill includes {Count(privateLessons, "private lesson")}. To export a single audience, pass --audience." : null,
            circleLessons > 0 ? $"The skill includes {Count(circleLessons, "circle lesson")}. Share the skill only with those who may read them." : null,
        ];
        return string.Join('\n', lines.OfType<string>());

        static string Count(int count, string noun) => $"{count} {noun}{(count == 1 ? "" : "s")}";
    }

    private sealed record Exported(string Name, string Folder, List<string> Files, int Lessons, int Omitted, int PrivateLessons, int CircleLessons);
}
