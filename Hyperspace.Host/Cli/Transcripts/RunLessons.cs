using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>
/// Extracts lessons from a run. A lesson is created when a call fails with a specific error and then succeeds after one change. Errors from the agent's
/// editor and file reader are ignored, because the agent's own instructions cover them. Transient errors are also ignored, because the retry alone may have
/// fixed them.
/// </summary>
internal static partial class RunLessons
{
    private const int MaxErrorLength = 120;

    /// <summary>Returns the lessons found in the steps of a run that has already been redacted.</summary>
    public static IReadOnlyList<string> Extract(IReadOnlyList<JsonNode> steps) =>
        [
            .. steps
                .Select((step, i) => Extract(step, steps.ElementAtOrDefault(i + 1), steps.ElementAtOrDefault(i + 2)))
                .OfType<string>()
                .Distinct(StringComparer.Ordinal),
        ];

    private static string? Extract(JsonNode failed, JsonNode? next, JsonNode? retry)
    {
        if (IsOk(failed) || next is null || !IsOk(next) || GetErrorSummary(failed) is not { } error)
        {
            return null;
        }

        var tool = GetName(failed);
        var isRetried = retry is not null && IsOk(retry) && GetName(retry) == tool;
        if (GetCommand(failed) is { } command)
        {
            return isRetried && GetCommand(retry!) == command && GetCommand(next) is { } setup && setup != command && SetupCommand().IsMatch(setup)
                ? $"When `{command}` fails with \"{error}\", run `{setup}` first."
                : null;
        }

        if (AgentTools.IsBuiltIn(tool) || AgentTools.IsBuiltIn(GetName(next)))
        {
            return null;
        }

        if (GetName(next) == tool)
        {
            return GetAddedArguments(failed, next) is [_, ..] added ? $"When {tool} fails with \"{error}\", also pass {string.Join(" and ", added)}." : null;
        }

        return isRetried && JsonNode.DeepEquals(failed["input"], retry!["input"]) ? $"When {tool} fails with \"{error}\", call {GetName(next)} first." : null;
    }

    /// <summary>Returns the names of the arguments that a retry added, or an empty list if the retry also changed another argument.</summary>
    private static List<string> GetAddedArguments(JsonNode failed, JsonNode retry) =>
        failed["input"] is JsonObject before && retry["input"] is JsonObject after && before.All(pair => JsonNode.DeepEquals(pair.Value, after[pair.Key]))
            ? [.. after.Where(pair => !before.ContainsKey(pair.Key)).Select(pair => $"`{pair.Key}`")]
            : [];

    private static bool IsOk(JsonNode step) => step["ok"]!.GetValue<bool>();

    private static string GetName(JsonNode step) => step["name"]!.GetValue<string>();

    /// <summary>Returns a shell step's command, or null if it has several lines or was truncated.</summary>
    private static string? GetCommand(JsonNode step) =>
        AgentTools.IsShell(GetName(step))
        && step["input"] is JsonObject input
        && (input["command"] ?? input["cmd"]) is JsonValue value
        && value.TryGetValue<string>(out var command)
        && command.AsSpan().IndexOfAny('\n', '…') < 0
            ? command
            : null;

    /// <summary>Returns the line that describes a step's error, or null if the error is transient or has fewer than three words.</summary>
    private static string? GetErrorSummary(JsonNode step)
    {
        var error = (string?)step["error"] ?? "";
        var lines = error.Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        var line = AgentTools.IsShell(GetName(step)) ? Array.Find(lines, ErrorLine().IsMatch) : lines.FirstOrDefault();
        return line is null || line.Count(c => c == ' ') < 2 || TransientError().IsMatch(error) ? null
            : line.Length <= MaxErrorLength ? line
            : line[..(char.IsHighSurrogate(line[MaxErrorLength - 1]) ? MaxErrorLength - 1 : MaxErrorLength)].TrimEnd() + "…";
    }

    // A program with a subcommand that prepares the environment. Any other command probably edited the code or only inspected it.
    [GeneratedRegex(
        @"^(?!(?:echo|cat|ls|grep|rg|find|sed|which|man)\b)\S+(?: \S+){0,2}? (?:install|ci|restore|sync|tidy|migrate|generate|init|login|up|clean)(?: |$)",
        RegexOptions.CultureInvariant
    )]
    private static partial Regex SetupCommand();

    [GeneratedRegex(
        @"error|fatal|cannot|can't|could not|not found|no such|no module|missing|denied|refused",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant
    )]
    private static partial Regex ErrorLine();

    [GeneratedRegex(@"timed? ?out|rate.?limit|too many requests|temporar|\b(?:429|50[234])\b", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex TransientError();
}
