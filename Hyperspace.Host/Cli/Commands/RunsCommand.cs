using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace runs</c> command.</summary>
internal static class RunsCommand
{
    private const int MaxLineLength = 78;
    private const string NoRuns = "No runs were found. To list the task types, run 'hyperspace playbook status'.";

    public static Command Create() =>
        new("runs", "Record, rate and inspect runs: agents' steps for a task.")
        {
            new ApiCommand<RunsList>("list", "List the latest runs of this peer and its circle, with their feedback.")
                .Argument(r => r.TaskType)
                .With(r => r.Limit, r => r.Offset, r => r.Verdict, r => r.Lesson, r => r.Input, r => r.IncludePublic)
                .Shows(FormatList),
            Show(),
            new ApiCommand<RunsExport>("export", "Print all runs and unrated tasks as JSON Lines, which 'hyperspace practice' reads.")
                .Argument(r => r.TaskType)
                .Runs(ExportAsync),
            Record(),
            new ApiCommand<LearningFeedback>("rate", "Rate or correct an agent's run, so that its task type learns from it.")
                .Argument(r => r.RunId, "ID", "The run's ID, as shown by 'hyperspace runs list', or a task's ID.")
                .Argument(r => r.Reward, help: "true, false, or a number from 0 to 1.", parse: ParseReward)
                .Option(r => r.By, help: "'reviewer' for yourself or a check, or 'user' for an end user's opinion.", initial: "reviewer")
                .Option(r => r.Correction, help: "A remark, or the right answer itself.")
                .With(r => r.Rater)
                .Shows(receipt => receipt.Status == "recorded" ? $"Recorded the feedback. {receipt.Hint}".TrimEnd() : receipt.Hint!),
            new ApiCommand<RunsErase>("erase", "Delete an end user's runs and feedback, or one run, at every member of the circle.")
                .Argument(r => r.User)
                .With(r => r.Id, r => r.TaskType)
                .Shows(FormatErased),
            new ApiCommand<SelfImprovingCurriculum>("suggest", "Suggest task inputs to practice next. Prefers inputs on which agents succeed only sometimes.")
                .Argument(r => r.TaskType)
                .With(r => r.Limit)
                .ShowsTable(
                    new Table<PracticeGoal>("Nothing to suggest: no input of this task type has both failed and succeeded.")
                        .Text("INPUT", goal => goal.Input)
                        .Number("SUCCESS", goal => $"{goal.SuccessRate * 100:0}%")
                        .Number("ATTEMPTS", goal => goal.Attempts)
                        .Label("WHY", goal => goal.Why)
                        .Optional("FAILED RUN", goal => goal.Failed)
                ),
        };

    private static Command Show()
    {
        var id = new Argument<string>("ID") { Description = "The run's ID, as shown by 'hyperspace runs list'." };
        return new Command("show", "Show a run, its steps and its feedback.") { id }.Runs(async cli =>
        {
            const string Unknown = "No run has this ID. It may have expired or been erased, or be on another peer. For the IDs, run 'hyperspace runs list'.";
            var found = await cli.CallAsync(new RunsList(Id: cli.Get(id)));
            await cli.PrintAsync(found is [var run] ? run : throw new CommandException(Unknown, ErrorCodes.NotFound), PrintRun);
        });
    }

    private static Command Record()
    {
        var json = new Argument<string>("JSON") { Description = "The run as a JSON object. Use - to read from standard input." };
        return new ApiCommand<SelfImprovingRecordTrajectory>("record", "Record a run for your circle. The public receives an outline without text.") { json }
            .With(r => r.Audience, r => r.Preview)
            .Runs(
                (cli, r) =>
                {
                    var text = cli.Get(json) == "-" ? UserFile.ReadTextOrInput("-", UserFileLimits.MaxJsonBytes) : cli.Get(json);
                    var given = Values.ToElement(Values.Object(text));
                    var run = (SelfImprovingRecordTrajectory)RequestReader.Read(ApiRecord.For(r.GetType()), given);
                    run = run with { Audience = r.Audience ?? run.Audience, Folder = run.Folder ?? r.Folder, Preview = r.Preview || run.Preview };
                    return cli.ShowAsync(run, PrintRecorded);
                }
            );
    }

    private static async Task ExportAsync(CommandContext cli, RunsExport request)
    {
        var total = 0;
        var cases = 0;

        // A rated task precedes its worker's run, which would repeat its case.
        HashSet<string> workerRuns = [];
        do
        {
            var page = await cli.Api.CallAsync(request, cli.Token);
            workerRuns.UnionWith(page.Runs.Select(run => run.WorkerRunId).OfType<string>());
            foreach (var run in page.Runs.Where(run => run.RunId is null || !workerRuns.Contains(run.RunId)))
            {
                Print.Verbatim(Print.ToJson(run));
                total++;
                cases += run.Expected is null ? 0 : 1;
            }

            request = request with { Cursor = page.Next };
        } while (request.Cursor is not null);

        Print.Notices(total == 0 ? NoRuns : $"Runs exported: {total}. 'hyperspace practice' reads those that a reviewer accepted or corrected: {cases}.");
    }

    // The peer validates the range, and explains any other text.
    /// <summary>Reads a reward: true, false or a number.</summary>
    public static JsonNode ParseReward(string text) =>
        text switch
        {
            "true" or "false" => text == "true" ? 1 : 0,
            _ when decimal.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out var number) => number,
            _ => text,
        };

    private static string FormatList(IReadOnlyList<Run> runs) => runs.Count == 0 ? NoRuns : string.Join("\n\n", runs.Select(FormatSummary));

    private static string FormatSummary(Run run)
    {
        string[] details =
        [
            $"task      {(run.Outline ? "(an outline without text)" : run.Input)}",
            $"answer    {run.Output}",
            .. (run.Feedback ?? []).Select(feedback => $"{feedback.By, -10}{FormatFeedback(feedback)}"),
        ];
        var shown = details.Select(line => Print.EscapeLine(line.TrimEnd())).Where(line => line.Contains(' ', StringComparison.Ordinal));
        var author = run.Trusted ? PeerNames.Replace(run.PeerId) : "a stranger";
        string[] lines = [run.RunId!, $"{run.TaskType}, {run.Verdict}, {Print.Format(run.RecordedAt)}, from {author}", .. shown.Select(Shorten)];
        return string.Join("\n  ", lines);

        static string Shorten(string line) =>
            Terminal.IsOutputRedirected || line.Length <= MaxLineLength ? line : $"{Truncation.GetPrefix(line, MaxLineLength - 1)}…";
    }

    private static string FormatFeedback(RunFeedback feedback) =>
        $"{feedback.Reward} {(feedback.Link is { } name ? $"({name}) " : "")}{feedback.Correction}".TrimEnd();

    private static string? FormatLessons(LessonExposure? seen) =>
        seen is null ? null : string.Join(' ', seen.Lessons.Select(LessonFormatter.Shorten).Concat(seen.HeldOut ? ["(held out)"] : []).DefaultIfEmpty("none"));

    private static string FormatErased(ErasedRuns erased)
    {
        var others = erased.Circles.Count == 0 ? "" : $" The peers of {LessonFormatter.DescribeAudience(erased.Circles)} delete theirs";
        var time = erased.Waiting ? " when they come online." : ".";
        var deleted = $"Runs deleted on this peer: {erased.Runs}." + (others.Length > 0 ? others + time : "");
        var withheld = erased.Withheld.Select(LessonFormatter.Shorten).Select(id => $"Withheld lesson {id}. To erase its text: hyperspace lessons delete {id}");
        return string.Join('\n', [deleted, .. withheld, "Not erased:", .. erased.Left.Select(left => $"- {left}")]);
    }

    private static void PrintRecorded(RecordedRun result)
    {
        if (result.Preview is { } preview)
        {
            PrintRun(preview.Run);
            new Table<Replacement>("Nothing was redacted.")
                .Label("REDACTED", r => r.Kind)
                .Label("FIELD", r => r.Field)
                .Number("COUNT", r => r.Count)
                .Print(preview.Replacements);
        }

        if (result.Preview?.Outline is { } outline)
        {
            Print.Lines($"Outline: task type {outline.TaskType}, reward {outline.Reward}, and these calls to public tools:");
            new Table<KnownStep>("none").Label("TOOL", step => step.Name).Number("COST", step => step.Cost).Label("OK", step => step.Ok).Print(outline.Steps);
        }

        var outlined = result.Outline ? " Audience of the outline, which has no text: the public." : "";
        Print.Lines(result.Preview is null ? $"Recorded run {result.TrajectoryId}." : $"The run has {result.Preview.Bytes} bytes. Nothing was recorded.");
        Print.Lines($"Audience: {LessonFormatter.DescribeAudience(result.Audience)}.{outlined}\n{result.Hint}".TrimEnd());
        if (result.Exclusion is { } exclusion)
        {
            Print.Lines(exclusion);
        }
    }

    private static void PrintRun(Run run)
    {
        Print.Rows([
            new("task", run.Input),
            new("answer", run.Output),
            new("verdict", run.Feedback is [] ? run.Verdict : $"{run.Verdict}, reward {Quantities.Score(run.Reward)}"),
            .. (run.Feedback ?? []).Select(feedback => new Field(feedback.By, FormatFeedback(feedback))),
            new("example", run.Exclusion),
            new("lessons", FormatLessons(run.Exposure)),
            new("attempts", run.Tries > 1 ? $"{run.Successes} of {run.Tries} succeeded" : null),
            new("type", run.TaskType),
            new("from", run.Trusted ? PeerNames.Replace(run.PeerId) : $"stranger {run.PeerId}"),
            new("audience", run.SharedWith),
            new("recorded", run.RecordedAt),
            new("ID", run.RunId),
            new("repairs", run.Repairs),
            new("note", run.BodyBytes is null ? null : "The public copy of this run is truncated."),
        ]);
        foreach (var (index, step) in run.Steps.Index())
        {
            var summary = $"{step.Kind} {PeerNames.Replace(step.Name)}: {(step.Ok ? "ok" : "failed")}";
            Terminal.Out.WriteLine();
            Print.Rows([
                new($"step {index + 1, -3}", $"{summary} in {Quantities.Milliseconds(step.DurationMs)}, cost {step.Cost}"),
                new("thought", step.Thought),
                new("input", step.Input),
                new("output", step.Output),
                new("error", step.Error),
            ]);
        }
    }
}
