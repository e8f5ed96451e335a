using System.Text.Json;
using Hyperspace.Actors.Learning.Skills;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Client.Api;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>Presents skills as free tools that return their files, so that they cost no tool definition.</summary>
internal static class SkillReader
{
    private const int MaxSkills = 3;
    private const int MaxQueryLength = 2000;
    private const int MaxDescriptionLength = 400;

    /// <summary>Returns whether a capability ID names a skill.</summary>
    public static bool IsSkill(string id) => id.Split('/') is [_, "skill", _];

    /// <summary>Returns the skills that suit a task. Strangers' skills are listed only if there are no others.</summary>
    public static async Task<List<Hit>> FindAsync(AgentRun run, string task, CancellationToken cancellationToken)
    {
        var query = UntrustedText.ToLine(task, MaxQueryLength);
        if (query.Length == 0)
        {
            return [];
        }

        var hits = await run.Api.CallAsync(new MatrixSearch(query, ["skill"], MaxSkills, SuitableOnly: true), cancellationToken);
        var includesStrangers = hits is [var best, ..] && IsFromStranger(best);
        return [.. hits.Where(hit => includesStrangers || !IsFromStranger(hit))];
    }

    /// <summary>Describes a skill for a model.</summary>
    public static string Format(Hit hit)
    {
        var description = IsFromStranger(hit)
            ? StrangerTools.FormatDescription(hit.Description)
            : LessonText.Indent(UntrustedText.ToLine(hit.Description, MaxDescriptionLength));
        return $"{hit.Name} (skill, free) [{hit.Trust}]\n  tool: {hit.Id}\n  {description}\n  arguments: {{}} returns its instructions";
    }

    /// <summary>Returns the file that the argument <c>file</c> names, or the instructions and the list of files.</summary>
    public static async Task<(string Text, bool IsTrusted)> ReadAsync(AgentRun run, string id, JsonElement arguments, CancellationToken cancellationToken)
    {
        var file = arguments.FindString("file");
        var shown = await run.Api.CallAsync(new SkillsShow(id, file ?? SkillFormat.MainFile), cancellationToken);
        var text = shown.Text ?? "The file is binary.";
        if (file is not null)
        {
            return (text, shown.Trusted);
        }

        if (shown.Files.Count > 1)
        {
            text += $"\n\nFiles, to read with {{\"file\": PATH}}: {string.Join(", ", shown.Files)}\nTo run scripts, ask the user to install the skill.";
        }

        text += "\nAfterwards, pass the skill's ID to report_outcome in 'helped' or 'wrong'.";
        return (text, shown.Trusted);
    }

    private static bool IsFromStranger(Hit hit) => hit.Trust == "stranger";
}
