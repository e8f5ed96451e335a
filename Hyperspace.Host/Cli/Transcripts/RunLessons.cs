using System.Text.Json.Nodes;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>
/// Extracts playbook lessons from a run. It looks for a tool call that fails, then a call to a different tool, then a successful retry with the same input.
/// Failed shell commands are ignored, because there is nothing to learn from a test that passes after the code was edited.
/// </summary>
internal static class RunLessons
{
    private const int MaxErrorLength = 120;

    /// <summary>Returns the lessons found in the steps of a run that has already been redacted.</summary>
    public static IReadOnlyList<string> Extract(IReadOnlyList<JsonNode> steps)
    {
        var lessons = new List<string>();
        for (var i = 0; i + 2 < steps.Count; i++)
        {
            var (failed, between, worked) = (steps[i], steps[i + 1], steps[i + 2]);
            if (
                !IsOk(failed)
                && IsOk(between)
                && IsOk(worked)
                && GetName(failed) == GetName(worked)
                && GetName(between) != GetName(failed)
                && JsonNode.DeepEquals(failed["input"], worked["input"])
                && !TranscriptRunConverter.IsShell(GetName(failed))
                && GetErrorSummary(failed) is { Length: > 0 } error
            )
            {
                lessons.Add($"When {GetName(failed)} fails with \"{error}\", call {GetName(between)} first.");
            }
        }

        return [.. lessons.Distinct(StringComparer.Ordinal)];
    }

    private static bool IsOk(JsonNode step) => step["ok"]!.GetValue<bool>();

    private static string GetName(JsonNode step) => step["name"]!.GetValue<string>();

    private static string GetErrorSummary(JsonNode step)
    {
        var line = ((string?)step["error"] ?? "").Split('\n')[0].Trim();
        return line.Length <= MaxErrorLength ? line : line[..MaxErrorLength].TrimEnd() + "…";
    }
}
