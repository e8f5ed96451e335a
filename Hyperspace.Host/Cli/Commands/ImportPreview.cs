using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Transcripts;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The result of scanning transcripts for runs.</summary>
/// <param name="Runs">The runs that were found, newest first.</param>
/// <param name="Files">The number of files that were read.</param>
/// <param name="SkippedLines">The number of lines that could not be parsed.</param>
/// <param name="Known">The number of runs that an earlier import already recorded.</param>
internal sealed record FoundRuns(IReadOnlyList<PastRun> Runs, int Files, int SkippedLines, int Known);

/// <summary>A run from a transcript, in the form in which it would be shared.</summary>
/// <param name="Id">The run's ID, as derived from the transcript.</param>
/// <param name="Parameters">The parameters of the API call that records the run.</param>
/// <param name="Preview">The result of <c>selfImproving.preview</c>.</param>
/// <param name="Lessons">The lessons to add to the playbook, one sentence each.</param>
internal sealed record PreviewedRun(string Id, JsonObject Parameters, JsonObject Preview, IReadOnlyList<string> Lessons)
{
    public string TaskType => Parameters["taskType"]!.GetValue<string>();
}

/// <summary>Prints the data that an import would share, before the user is asked to confirm.</summary>
internal static partial class ImportPreview
{
    /// <summary>Returns the preview as JSON, with every run exactly as it would be shared.</summary>
    public static JsonObject Json(IReadOnlyList<PreviewedRun> runs, FoundRuns found, bool recorded) =>
        new()
        {
            ["recorded"] = recorded,
            ["runs"] = new JsonArray([.. runs.Select(run => run.Preview["run"]!.DeepClone())]),
            ["lessons"] = new JsonArray([.. LessonsOf(runs).Select(lesson => (JsonNode?)lesson)]),
            ["files"] = found.Files,
            ["skippedLines"] = found.SkippedLines,
            ["alreadyRecorded"] = found.Known,
        };

    /// <summary>Prints each run's input, tool calls and output as human-readable text.</summary>
    /// <param name="runs">The runs to print.</param>
    /// <param name="length">The length at which strings are truncated.</param>
    public static void PrintRuns(IReadOnlyList<PreviewedRun> runs, int length)
    {
        foreach (var run in runs)
        {
            var shared = run.Preview["run"]!;
            Console.Out.WriteLine($"{run.TaskType}, reward {shared["reward"]}: {Line(shared["input"], length)}");
            foreach (var step in shared["steps"]!.AsArray())
            {
                var isOk = step!["ok"]!.GetValue<bool>();
                var output = Line(isOk ? step["output"] : step["error"], length);
                Console.Out.WriteLine($"  {(isOk ? '✔' : '✘')} {Line(step["name"], length)} {Line(step["input"], length)} → {output}");
            }

            Console.Out.WriteLine($"  = {Line(shared["output"], length)}");
        }
    }

    /// <summary>Prints the number of runs found, the redactions, and the lessons that would be learned.</summary>
    public static void PrintSummary(IReadOnlyList<PreviewedRun> runs, FoundRuns found)
    {
        Console.Out.WriteLine(
            $"Found {runs.Count} runs in {found.Files} transcripts. "
                + $"Skipped {found.Known} runs that were already recorded and {found.SkippedLines} unreadable lines."
        );
        var takenOut = runs.SelectMany(run => TakenOut().Matches(run.Preview["run"]!.ToJsonString()))
            .CountBy(match => match.Groups[1].Value)
            .OrderByDescending(kind => kind.Value)
            .Select(kind => $"{kind.Key} {kind.Value}×")
            .ToList();
        if (takenOut.Count > 0)
        {
            Console.Out.WriteLine($"Redacted: {string.Join(", ", takenOut)}.");
        }

        foreach (var lesson in LessonsOf(runs))
        {
            Console.Out.WriteLine($"• {Print.OnOneLine(lesson)}");
        }
    }

    private static IEnumerable<string> LessonsOf(IEnumerable<PreviewedRun> runs) => runs.SelectMany(run => run.Lessons).Distinct(StringComparer.Ordinal);

    private static string Line(JsonNode? value, int length)
    {
        var text = value is JsonValue scalar && scalar.TryGetValue<string>(out var plain) ? plain : value?.ToJsonString(JsonText.Plain) ?? "";
        var line = Print.OnOneLine(text);
        return line.Length <= length ? line : line[..length] + "…";
    }

    [GeneratedRegex(@"\[redacted:([a-z-]+)\]", RegexOptions.CultureInvariant)]
    private static partial Regex TakenOut();
}
