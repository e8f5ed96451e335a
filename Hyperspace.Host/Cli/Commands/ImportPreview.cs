using System.Text.RegularExpressions;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Transcripts;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The result of scanning transcripts for runs.</summary>
/// <param name="Runs">The runs that were found, newest first.</param>
/// <param name="Files">The number of files that were read.</param>
/// <param name="SkippedLines">The number of lines that could not be parsed.</param>
/// <param name="AlreadyImported">The number of runs that an earlier import already recorded.</param>
internal sealed record FoundRuns(IReadOnlyList<TranscriptRun> Runs, int Files, int SkippedLines, int AlreadyImported);

/// <summary>A run extracted from an agent's transcript, exactly as it would be shared with other peers.</summary>
/// <param name="Id">The run's ID, as derived from the transcript.</param>
/// <param name="Parameters">The parameters of the API call that records the run.</param>
/// <param name="Preview">The run as its audience would receive it.</param>
/// <param name="Project">The repository name that is shared with the run, or null if none is shared.</param>
internal sealed record PreviewedRun(string Id, SelfImprovingRecordTrajectory Parameters, RunPreview Preview, string? Project)
{
    public string TaskType => Parameters.TaskType;
}

/// <summary>Prints the data that an import would share, before the user is asked to confirm.</summary>
internal static partial class ImportPreview
{
    /// <summary>Returns the preview as JSON, with every run exactly as it would be shared.</summary>
    public static object ToJson(IReadOnlyList<PreviewedRun> runs, FoundRuns found, List<InstructionImport> instructions, bool recorded) =>
        new
        {
            recorded,
            Runs = runs.Select(run => run.Preview.Run),
            Recipients = runs.Select(run => new { run.Preview.Audience, run.Project }),
            instructions,
            found.Files,
            found.SkippedLines,
            AlreadyRecorded = found.AlreadyImported,
        };

    /// <summary>Prints each run's input, tool calls and output as human-readable text.</summary>
    /// <param name="runs">The runs to print.</param>
    /// <param name="maxLength">The length at which strings are truncated.</param>
    public static void PrintRuns(IReadOnlyList<PreviewedRun> runs, int maxLength)
    {
        foreach (var run in runs)
        {
            var shared = run.Preview.Run;
            Print.Lines($"{run.TaskType}, reward {shared.Reward}: {FormatLine(shared.Input, maxLength)}");
            foreach (var step in shared.Steps)
            {
                var output = FormatLine(step.Ok ? step.Output : step.Error, maxLength);
                Print.Lines($"  {(step.Ok ? '✔' : '✘')} {FormatLine(step.Name, maxLength)} {FormatLine(step.Input, maxLength)} → {output}");
            }

            Print.Lines($"  = {FormatLine(shared.Output, maxLength)}");
            var project = run.Project is null ? "" : $", with the project name '{run.Project}'";
            Print.Lines($"  For {LessonFormatter.DescribeAudience(run.Preview.Audience)}{project}.");
        }
    }

    /// <summary>Prints the number of runs found, the redactions, and the audiences.</summary>
    public static void PrintSummary(IReadOnlyList<PreviewedRun> runs, FoundRuns found)
    {
        Print.Lines(
            $"Found {runs.Count} runs in {found.Files} transcripts. "
                + $"Skipped {found.AlreadyImported} runs that were already recorded and {found.SkippedLines} unreadable lines."
        );
        var redactions = runs.SelectMany(run => RedactionPattern().Matches(Print.ToJson(run.Preview.Run)))
            .CountBy(match => match.Groups[1].Value)
            .OrderByDescending(kind => kind.Value)
            .Select(kind => $"{kind.Key} {kind.Value}×")
            .ToList();
        if (redactions.Count > 0)
        {
            Print.Lines($"Redacted: {string.Join(", ", redactions)}.");
        }

        if (runs.Count > 0)
        {
            var audiences = runs.CountBy(run => LessonFormatter.DescribeAudience(run.Preview.Audience)).Select(to => $"{to.Key} ({to.Value} runs)");
            var hasOutlines = runs.Any(run => run.Preview.Outline is not null);
            var outlines = hasOutlines ? " The public receives an outline of each run, without its text or task type." : "";
            Print.Lines($"Audience of the runs: {string.Join(", ", audiences)}.{outlines}");
        }
    }

    private static string FormatLine(object? value, int maxLength)
    {
        var line = Print.Format(value);
        return line.Length <= maxLength ? line : line[..maxLength] + "…";
    }

    [GeneratedRegex(@"\[redacted:([a-z-]+)\]", RegexOptions.CultureInvariant)]
    private static partial Regex RedactionPattern();
}
