using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Guard;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Circles;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>
/// Converts a run that was read from a transcript to the parameters of <c>selfImproving.recordTrajectory</c>. Text is redacted and truncated.
/// </summary>
internal static partial class TranscriptRunConverter
{
    private const int MaxText = 200;
    private const int MaxRequest = 1000;
    private const int MaxSteps = 48;
    private const int MaxInput = 2000;
    private const int ScanFactor = 4;
    private const int Margin = 400;
    private const int MaxMembers = 16;
    private const int MaxDepth = 4;
    private const double AbortedReward = 0;

    // Between the failure and success thresholds of learning, because a wrong reply says little about the tools.
    private const double CorrectedReward = 0.4;
    private const double LastCallFailedReward = 0.5;
    private const double MaxReward = 0.9;
    private const double FailedCallPenalty = 0.2;

    /// <summary>Converts a run to the parameters of <c>selfImproving.recordTrajectory</c>.</summary>
    /// <param name="run">The run.</param>
    /// <param name="taskType">The task type, or null to infer it from the tools that the run used.</param>
    /// <param name="details">The paths and names to redact, or null to redact only credentials.</param>
    public static SelfImprovingRecordTrajectory ToRecordParameters(TranscriptRun run, string? taskType, PersonalDataRedactor? details) =>
        new(
            taskType ?? InferTaskType(run, details),
            [.. run.Calls.TakeLast(MaxSteps).Select(call => ConvertStep(call, details))],
            EstimateReward(run),
            Values.ToElement(run.Request.Length == 0 ? null : RedactAndTruncate(run.Request, details, MaxRequest)),
            Values.ToElement(run.Answer is null ? null : RedactAndTruncate(run.Answer, details, MaxRequest)),
            PrivateTaskType: true
        );

    /// <summary>
    /// Estimates a run's reward from 0 to 1. A transcript can show that nothing went wrong, but not that the result was correct. The reward is therefore at
    /// most 0.9.
    /// </summary>
    public static double EstimateReward(TranscriptRun run) =>
        run.Ending switch
        {
            TranscriptRunOutcome.Interrupted or TranscriptRunOutcome.Failed => AbortedReward,
            TranscriptRunOutcome.Corrected or TranscriptRunOutcome.Denied => CorrectedReward,
            _ when !run.Calls[^1].Ok => LastCallFailedReward,
            _ => Math.Round(MaxReward - (FailedCallPenalty * run.Calls.Count(call => !call.Ok) / run.Calls.Count), 2),
        };

    /// <summary>
    /// Infers a run's task type from the tools that it called. Well-known tools, such as editors and shells, map to predefined task types. Otherwise the task
    /// type is the name of the most frequently called tool.
    /// </summary>
    private static string InferTaskType(TranscriptRun run, PersonalDataRedactor? details)
    {
        var known = TranscriptTools.Kinds.FirstOrDefault(kind => run.Calls.Any(call => kind.Tools.Contains(call.Name))).TaskType;
        var otherCalls = run.Calls.Where(call => !TranscriptTools.IsBuiltIn(call.Name)).ToList();
        if (known is "code-change" || otherCalls.Count == 0)
        {
            return known ?? "general";
        }

        var mostCalled = otherCalls.CountBy(call => call.Name).MaxBy(tool => tool.Value).Key;
        var name = InvalidTaskTypeCharacters().Replace(Redact(mostCalled, details).ToLowerInvariant(), "-").Trim('-', '_');
        return name.Length == 0 ? "general" : name[..Math.Min(name.Length, 64)];
    }

    private static RunStep ConvertStep(TranscriptToolCall call, PersonalDataRedactor? details)
    {
        var input = RedactJson(call.Input, details, 0);
        var output = RedactAndTruncate(call.Output, details, MaxText);
        return new(
            RedactAndTruncate(call.Name, details, MaxText),
            Input: Values.ToElement(input?.ToJsonString(JsonText.Plain).Length > MaxInput ? "…" : input),
            Output: Values.ToElement(call.Ok ? output : null),
            DurationMs: call.Duration.TotalMilliseconds,
            Ok: call.Ok,
            Error: call.Ok ? null : output
        );
    }

    private static JsonNode? RedactJson(JsonElement value, PersonalDataRedactor? details, int depth)
    {
        switch (value.ValueKind)
        {
            case JsonValueKind.String:
                return RedactAndTruncate(value.GetString()!, details, MaxText);
            case JsonValueKind.Object or JsonValueKind.Array when depth == MaxDepth:
                return "…";
            case JsonValueKind.Array:
                return new JsonArray([.. value.EnumerateArray().Take(MaxMembers).Select(item => RedactJson(item, details, depth + 1))]);
            case JsonValueKind.Object:
                var members = new JsonObject();
                foreach (var member in value.EnumerateObject().Take(MaxMembers))
                {
                    members[RedactAndTruncate(member.Name, details, MaxText)] =
                        details is not null && member.Value.ValueKind == JsonValueKind.String && PathMember().IsMatch(member.Name)
                            ? PersonalDataRedactor.GetPathPlaceholder(member.Value.GetString()!)
                            : RedactJson(member.Value, details, depth + 1);
                }

                return members;
            case JsonValueKind.Undefined or JsonValueKind.Null:
                return null;
            default:
                return JsonSerializer.SerializeToNode(value);
        }
    }

    /// <summary>
    /// Redacts text and then truncates it. Truncating first could cut a name in half. The remaining half would escape redaction but could still identify
    /// someone. For a long text, only a prefix is scanned for names. The end of that prefix is then discarded, because it may contain a partial name.
    /// </summary>
    private static string RedactAndTruncate(string text, PersonalDataRedactor? details, int length)
    {
        var isLong = text.Length > (length * ScanFactor) + Margin;
        var cleaned = Redact(isLong ? text[..((length * ScanFactor) + Margin)] : text, details);
        var used = Math.Min(length, isLong ? Math.Max(0, cleaned.Length - Margin) : cleaned.Length);
        if (used == cleaned.Length)
        {
            return cleaned;
        }

        return cleaned[..(used > 0 && char.IsHighSurrogate(cleaned[used - 1]) ? used - 1 : used)] + "…";
    }

    private static string Redact(string text, PersonalDataRedactor? details) => details?.Apply(text) ?? Redactor.Apply(text, Audience.Private);

    [GeneratedRegex(@"(?:^|_)(?:path|file|dir|directory|cwd|workdir)$|(?:Path|Dir|Directory)$", RegexOptions.CultureInvariant)]
    private static partial Regex PathMember();

    [GeneratedRegex("[^a-z0-9_-]+", RegexOptions.CultureInvariant)]
    private static partial Regex InvalidTaskTypeCharacters();
}
