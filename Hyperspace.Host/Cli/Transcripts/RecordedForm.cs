using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Guard;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>Converts a transcript run to the parameters of <c>selfImproving.recordTrajectory</c>, redacting paths and names and truncating long text.</summary>
internal static partial class RecordedForm
{
    private const int MaxText = 200;
    private const int MaxRequest = 1000;
    private const int MaxSteps = 48;
    private const int MaxInput = 2000;
    private const int LookedAt = 4;
    private const int Margin = 400;
    private const int MaxMembers = 16;
    private const int MaxDepth = 4;
    private const double Nothing = 0;

    // Between the failure and success thresholds of learning, because a wrong reply says little about the tools.
    private const double WasCorrected = 0.4;
    private const double EndedInAFailure = 0.5;
    private const double NothingAgainstIt = 0.9;
    private const double FailuresOnTheWay = 0.2;

    private static readonly HashSet<string> Shells = new(["bash", "shell", "local_shell", "shell_command", "exec_command"], StringComparer.OrdinalIgnoreCase);

    // Task types by agent tool name. The first kind that a run used determines its task type.
    private static readonly (string TaskType, HashSet<string> Tools)[] Kinds =
    [
        ("code-change", new(["edit", "multiedit", "write", "notebookedit", "apply_patch", "edit_file", "write_file"], StringComparer.OrdinalIgnoreCase)),
        ("web-research", new(["websearch", "webfetch", "web_search", "web_fetch"], StringComparer.OrdinalIgnoreCase)),
        ("shell", Shells),
        ("code-question", new(["read", "grep", "glob", "ls", "read_file", "list_dir", "grep_files"], StringComparer.OrdinalIgnoreCase)),
    ];

    /// <summary>Converts a run to the parameters of <c>selfImproving.recordTrajectory</c>.</summary>
    /// <param name="run">The run.</param>
    /// <param name="taskType">The task type, or null to infer it from the tools that the run used.</param>
    /// <param name="details">The personal details to redact.</param>
    public static JsonObject Of(PastRun run, string? taskType, PersonalDataRedactor details)
    {
        return new JsonObject
        {
            ["taskType"] = taskType ?? TaskTypeOf(run, details),
            ["input"] = run.Request.Length == 0 ? null : Text(run.Request, details, MaxRequest),
            ["steps"] = new JsonArray([.. run.Calls.TakeLast(MaxSteps).Select(call => (JsonNode?)Step(call, details))]),
            ["output"] = run.Answer is null ? null : Text(run.Answer, details, MaxRequest),
            ["reward"] = RewardOf(run),
        };
    }

    /// <summary>Returns whether a tool runs shell commands.</summary>
    public static bool IsShell(string tool) => Shells.Contains(tool);

    /// <summary>Estimates a run's reward from 0 to 1. A transcript can show only the absence of failure, so the reward is at most 0.9.</summary>
    public static double RewardOf(PastRun run) =>
        run.Ending switch
        {
            PastEnding.Interrupted or PastEnding.Failed => Nothing,
            PastEnding.Corrected => WasCorrected,
            _ when !run.Calls[^1].Ok => EndedInAFailure,
            _ => Math.Round(NothingAgainstIt - (FailuresOnTheWay * run.Calls.Count(call => !call.Ok) / run.Calls.Count), 2),
        };

    /// <summary>Infers the task type from a known kind of tool, or else from the name of the most frequently called tool.</summary>
    private static string TaskTypeOf(PastRun run, PersonalDataRedactor details)
    {
        var known = Kinds.FirstOrDefault(kind => run.Calls.Any(call => kind.Tools.Contains(call.Name))).TaskType;
        var others = run.Calls.Where(call => !Array.Exists(Kinds, kind => kind.Tools.Contains(call.Name))).ToList();
        if (known is "code-change" || (known is not null && others.Count == 0))
        {
            return known;
        }

        var most = others.CountBy(call => call.Name).MaxBy(tool => tool.Value).Key;
        var name = NoTaskType().Replace(details.Apply(most).ToLowerInvariant(), "-").Trim('-', '_');
        return name.Length == 0 ? "general" : name[..Math.Min(name.Length, 64)];
    }

    private static JsonObject Step(PastCall call, PersonalDataRedactor details)
    {
        var input = Plain(call.Input, details, 0);
        var output = call.Output is null ? null : Text(call.Output, details, MaxText);
        return new JsonObject
        {
            ["name"] = Text(call.Name, details, MaxText),
            ["input"] = input?.ToJsonString(JsonText.Plain).Length > MaxInput ? "…" : input,
            ["output"] = call.Ok ? output : null,
            ["error"] = call.Ok ? null : output ?? "No result.",
            ["durationMs"] = call.Duration.TotalMilliseconds,
            ["ok"] = call.Ok,
        };
    }

    private static JsonNode? Plain(JsonElement value, PersonalDataRedactor details, int depth)
    {
        switch (value.ValueKind)
        {
            case JsonValueKind.String:
                return Text(value.GetString()!, details, MaxText);
            case JsonValueKind.Object or JsonValueKind.Array when depth == MaxDepth:
                return "…";
            case JsonValueKind.Array:
                return new JsonArray([.. value.EnumerateArray().Take(MaxMembers).Select(item => Plain(item, details, depth + 1))]);
            case JsonValueKind.Object:
                var members = new JsonObject();
                foreach (var member in value.EnumerateObject().Take(MaxMembers))
                {
                    members[Text(member.Name, details, MaxText)] =
                        member.Value.ValueKind == JsonValueKind.String && PathMember().IsMatch(member.Name)
                            ? PersonalDataRedactor.GetPathPlaceholder(member.Value.GetString()!)
                            : Plain(member.Value, details, depth + 1);
                }

                return members;
            case JsonValueKind.Undefined or JsonValueKind.Null:
                return null;
            default:
                return JsonSerializer.SerializeToNode(value);
        }
    }

    /// <summary>
    /// Redacts text and then truncates it, because half a name is still identifying. For long text, only the beginning is scanned, and the end of the scanned
    /// part is discarded because it may contain a partial name.
    /// </summary>
    private static string Text(string text, PersonalDataRedactor details, int length)
    {
        var isLong = text.Length > (length * LookedAt) + Margin;
        var cleaned = details.Apply(isLong ? text[..((length * LookedAt) + Margin)] : text);
        var used = Math.Min(length, isLong ? Math.Max(0, cleaned.Length - Margin) : cleaned.Length);
        if (used == cleaned.Length)
        {
            return cleaned;
        }

        return cleaned[..(used > 0 && char.IsHighSurrogate(cleaned[used - 1]) ? used - 1 : used)] + "…";
    }

    [GeneratedRegex(@"(?:^|_)(?:path|file|dir|directory|cwd|workdir)$|(?:Path|Dir|Directory)$", RegexOptions.CultureInvariant)]
    private static partial Regex PathMember();

    [GeneratedRegex("[^a-z0-9_-]+", RegexOptions.CultureInvariant)]
    private static partial Regex NoTaskType();
}
