using System.CommandLine;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace lessons export</c> command, which writes lessons as an Agent Skill for agents that have no peer.</summary>
internal static class LessonsExportCommand
{
    private const int PageSize = 1000;

    public static Command Create()
    {
        var folder = new Argument<DirectoryInfo?>("FOLDER")
        {
            Description = "The skill's folder, which names the skill (default: .agents/skills/team-lessons, or named after the project and tag).",
            Arity = ArgumentArity.ZeroOrOne,
            CustomParser = CommonOptions.ParseDirectory,
        };
        var limit = CommonOptions.CreateNumber("--limit", "The maximum number of lessons. The best are exported.", 1000, 1, LessonSkill.MaxLessons);
        return new ApiCommand<LessonsList>("export", "Write the shared lessons as a skill (SKILL.md), for agents that have no peer.") { folder, limit }
            .Option(r => r.TaskType, "--tag")
            .With(r => r.Project, r => r.Audience)
            .Runs((cli, r) => ExportAsync(cli, r, cli.Get(folder), cli.Get(limit)));
    }

    private static async Task ExportAsync(CommandContext cli, LessonsList filter, DirectoryInfo? target, int limit)
    {
        target ??= new DirectoryInfo(Path.Combine(".agents", "skills", LessonSkill.GetDefaultName(filter.Project, filter.TaskType)));
        var name = LessonSkill.GetName(target);
        var selected = await ListAllAsync(cli, filter);

        // The folder is usually committed, so private text needs an explicit request.
        var withheld = 0;
        if (filter.Audience is null)
        {
            withheld = selected.RemoveAll(lesson => lesson.Audience == "private");
        }

        var privacy = withheld > 0 ? $"Omitted {Count(withheld, "private lesson")}. To export private lessons, pass --audience private." : null;
        if (selected.Count == 0)
        {
            var remedy = privacy ?? "To see the lessons, run 'hyperspace lessons list'.";
            throw new CommandException($"No active lessons match. Nothing was exported. {remedy}");
        }

        var lessons = LessonSkill.Rank(selected).Take(limit).ToList();
        var files = await InstallAsync(cli.Api, target, LessonSkill.Render(name, lessons), cli.Token);
        var omitted = selected.Count - lessons.Count;
        var own = lessons.Count(lesson => lesson.Audience == "private");
        var shared = lessons.Count(lesson => lesson.Audience is not ("private" or "public"));
        await cli.ReportAsync(
            new Exported(name, target.FullName, files, lessons.Count, omitted, own, shared),
            $"Exported {Count(lessons.Count, "lesson")} to {Path.Combine(target.FullName, "SKILL.md")}.",
            omitted > 0 ? $"Omitted {Count(omitted, "lower-ranked lesson")}. To include more, pass a higher --limit." : null,
            own > 0 ? $"The skill includes {Count(own, "private lesson")}." : privacy,
            shared > 0 ? $"The skill includes {Count(shared, "circle lesson")}. Share the skill only with those who may read them." : null
        );

        static string Count(int count, string noun) => $"{count} {noun}{(count == 1 ? "" : "s")}";
    }

    private static async Task<List<Lesson>> ListAllAsync(CommandContext cli, LessonsList filter)
    {
        var active = new List<Lesson>();
        while (await cli.CallAsync(filter with { ForExport = true, Limit = PageSize, Offset = active.Count }) is { Lessons.Count: > 0 } page)
        {
            active.AddRange(page.Lessons);
        }

        // A lesson that arrives between two requests shifts the pages.
        return [.. active.DistinctBy(lesson => lesson.Id)];
    }

    private static async Task<List<string>> InstallAsync(ApiClient client, DirectoryInfo target, List<(string Path, string Text)> files, CancellationToken ct)
    {
        var source = Directory.CreateTempSubdirectory("hyperspace-");
        var paths = files.ConvertAll(file => file.Path);
        try
        {
            source.CreateSubdirectory(LessonSkill.ReferencesFolder);
            foreach (var (path, text) in files)
            {
                File.WriteAllText(Path.Combine(source.FullName, path), text);
            }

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

    private sealed record Exported(string Name, string Folder, List<string> Files, int Lessons, int Omitted, int PrivateLessons, int CircleLessons);
}
