using System.Text.Json.Nodes;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>
/// Extracts playbook lessons from one pattern in a run: a call fails, another tool is called, and the identical call then succeeds. Shell commands are
/// excluded, because a test that passes after an edit teaches nothing.
/// </summary>
internal static class RunLessons
{
    private const int MaxErrorLength = 120;

    /// <summary>Returns the lessons found in the steps of a run that has already been redacted.</summary>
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
