using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Transcripts;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>Runs that were found in transcripts.</summary>
/// <param name="Runs">The newest first.</param>
/// <param name="Files">How many files were read.</param>
/// <param name="SkippedLines">How many of their lines could not be.</param>
/// <param name="Known">How many runs were recorded by an earlier import.</param>
internal sealed record FoundRuns(IReadOnlyList<PastRun> Runs, int Files, int SkippedLines, int Known);

/// <summary>A run of a transcript as it would be shared.</summary>
/// <param name="Id">The run's own id.</param>
/// <param name="Parameters">As it is recorded.</param>
/// <param name="Preview">The answer of <c>selfImproving.preview</c>.</param>
/// <param name="Lessons">Sentences for the playbook.</param>
internal sealed record PreviewedRun(string Id, JsonObject Parameters, JsonObject Preview, IReadOnlyList<string> Lessons)
{
    public string TaskType => Parameters["taskType"]!.GetValue<string>();
}

/// <summary>Shows what an import would share, before anybody is asked.</summary>
internal static partial class ImportPreview
{
    /// <summary>Every run as it would leave.</summary>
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

    /// <summary>The same for people: each request with its calls and its answer.</summary>
    /// <param name="runs">The runs.</param>
    /// <param name="length">Texts are shortened to it.</param>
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

    /// <summary>What was found and taken out, and what would be learnt.</summary>
    public static void PrintSummary(IReadOnlyList<PreviewedRun> runs, FoundRuns found)
    {
        Console.Out.WriteLine(
            $"{runs.Count} runs of {found.Files} transcripts; {found.Known} were recorded before, {found.SkippedLines} lines could not be read."
        );
        var takenOut = runs.SelectMany(run => TakenOut().Matches(run.Preview["run"]!.ToJsonString()))
            .CountBy(match => match.Groups[1].Value)
            .OrderByDescending(kind => kind.Value)
            .Select(kind => $"{kind.Key} {kind.Value}×")
            .ToList();
        if (takenOut.Count > 0)
        {
            Console.Out.WriteLine($"Taken out: {string.Join(", ", takenOut)}.");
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
