using System.Text.Json.Nodes;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>
/// Sentences for the playbook that a run shows by itself: a call failed, another tool was called, and the very same call worked. Commands are left
/// out: that a test passes after an edit teaches nothing. Pure.
/// </summary>
internal static class RunLessons
{
    private const int MaxErrorLength = 120;

    /// <summary>The lessons in the steps of a run that is redacted already.</summary>
    public static IReadOnlyList<string> Of(IReadOnlyList<JsonNode> steps)
    {
        var lessons = new List<string>();
        for (var i = 0; i + 2 < steps.Count; i++)
        {
            var (failed, between, worked) = (steps[i], steps[i + 1], steps[i + 2]);
            if (
                !IsOk(failed)
                && IsOk(between)
                && IsOk(worked)
                && Name(failed) == Name(worked)
                && Name(between) != Name(failed)
                && JsonNode.DeepEquals(failed["input"], worked["input"])
                && !RecordedForm.IsShell(Name(failed))
                && ErrorOf(failed) is { Length: > 0 } error
            )
            {
                lessons.Add($"When {Name(failed)} fails with \"{error}\", call {Name(between)} first.");
            }
        }

        return [.. lessons.Distinct(StringComparer.Ordinal)];
    }

    private static bool IsOk(JsonNode step) => step["ok"]!.GetValue<bool>();

    private static string Name(JsonNode step) => step["name"]!.GetValue<string>();

    private static string ErrorOf(JsonNode step)
    {
        var line = ((string?)step["error"] ?? "").Split('\n')[0].Trim();
        return line.Length <= MaxErrorLength ? line : line[..MaxErrorLength].TrimEnd() + "…";
    }
}
