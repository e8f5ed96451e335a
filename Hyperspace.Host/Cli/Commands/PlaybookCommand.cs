using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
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
        var force = new Option<bool>("--force") { Description = "Overwrite files that this command did not write." };
        return new Command("export", "Write the active lessons as an Agent Skill (SKILL.md), best first.")
        {
            folder,
            tag,
            project,
            audience,
            limit,
            force,
        }.WithApiCall(
            async (parsed, client, ct) =>
            {
                var target = parsed.GetValue(folder)
                    ?? new DirectoryInfo(Path.Combine(".agents", "skills", LessonSkill.GetDefaultName(parsed.GetValue(project), parsed.GetValue(tag))));
                var name = LessonSkill.GetName(target);
                var selected = (await ListActiveAsync(client, parsed.GetValue(tag), parsed.GetValue(project), ct))
                    .Where(lesson => parsed.GetValue(audience) is not { } only || lesson.Audience == only)
                    .ToList();
                if (selected.Count == 0)
                {
                    throw new CommandException("No active lessons match. Nothing was exported. To see the lessons, run 'hyperspace lessons list'.");
                }

                var lessons = LessonSkill.Rank(selected).Take(parsed.GetValue(limit)).ToList();
                var files = LessonSkill.Write(target, lessons, parsed.GetValue(force));
                return new JsonObject
                {
                    ["name"] = name,
                    ["folder"] = target.FullName,
                    ["files"] = JsonSerializer.SerializeToNode(files),
                    ["lessons"] = lessons.Count,
                    ["omitted"] = selected.Count - lessons.Count,
                    ["privateLessons"] = lessons.Count(lesson => lesson.Audience == "private"),
                    ["circleLessons"] = lessons.Count(lesson => lesson.Audience is not ("private" or "public")),
                };
            },
            result => Print.Lines(FormatSummary(result!))
        );
    }

    private static async Task<IEnumerable<Lesson>> ListActiveAsync(ApiClient client, string? tag, string? project, CancellationToken cancellationToken)
    {
        var lessons = new List<Lesson>();
        LessonPage page;
        do
        {
            var filter = new JsonObject
            {
                ["taskType"] = tag,
                ["project"] = project,
                ["status"] = "active",
                ["limit"] = PageSize,
                ["offset"] = lessons.Count,
            };
            page = (await client.CallAsync("lessons.list", filter, cancellationToken)).Deserialize<LessonPage>(ApiJson.Options)!;
            lessons.AddRange(page.Lessons);
        } while (page.Lessons.Count == PageSize);

        // A lesson that arrives between two requests shifts the pages.
        return lessons.DistinctBy(lesson => lesson.Id, StringComparer.Ordinal);
    }

    private static string FormatSummary(JsonNode result)
    {
        var (omitted, privateLessons, circleLessons) = ((int)result["omitted"]!, (int)result["privateLessons"]!, (int)result["circleLessons"]!);
        string?[] lines =
        [
            $"Exported {Count((int)result["lessons"]!, "lesson")} to {Path.Combine((string)result["folder"]!, "SKILL.md")}.",
            omitted > 0 ? $"Omitted {Count(omitted, "lower-ranked lesson")}. To include more, pass a higher --limit." : null,
            privateLessons > 0 ? $"The skill includes {Count(privateLessons, "private lesson")}. To export a single audience, pass --audience." : null,
            circleLessons > 0 ? $"The skill includes {Count(circleLessons, "circle lesson")}. Share the skill only with those who may read them." : null,
        ];
        return string.Join('\n', lines.OfType<string>());

        static string Count(int count, string noun) => $"{count} {noun}{(count == 1 ? "" : "s")}";
    }
}
