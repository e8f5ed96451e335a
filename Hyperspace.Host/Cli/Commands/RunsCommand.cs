using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace runs</c> command. The API calls a run a trajectory.</summary>
internal static class RunsCommand
{
    private const string IdHelp = "The run's ID, as shown by 'hyperspace runs list'.";

    public static Command Create() =>
        new("runs", "Record, rate and inspect runs: agents' steps for a task.")
        {
            new ApiCommand<RunsList>("recent", "List the runs that this peer's agents made through the middleware, with their feedback.")
                .Argument(r => r.TaskType)
                .With(r => r.Id, r => r.Lesson, r => r.Verdict, r => r.Limit, r => r.Offset)
                .Shows(FormatRecent),
            new ApiCommand<LearningFeedback>("rate", "Rate or correct an agent's run, so that its task type learns from it.")
                .Argument(r => r.RunId, "ID", "The run's ID, as shown by 'hyperspace runs recent'.")
                .Argument(r => r.Reward, help: "true, false, or a number from 0 to 1.", parse: ParseReward)
                .Option(r => r.By, help: "'reviewer' for yourself or a check, or 'user' for an end user's opinion.", initial: "reviewer")
                .With(r => r.Correction, r => r.Rater)
                .Shows(receipt => receipt.Hint ?? "Recorded the feedback."),
            new ApiCommand<RunsErase>("erase", "Delete an end user's runs and feedback at every member of the circle.").Shows(FormatErased),
            new ApiCommand<SelfImprovingQuery>("list", "List the best example runs of a task type.")
                .Argument(r => r.TaskType)
                .With(r => r.Input, r => r.Limit)
                .Shows(PrintRuns),
            new ApiCommand<SelfImprovingGet>("show", "Show a run and its steps.")
                .Argument(r => r.TaskType)
                .Argument(r => r.TrajectoryId, "ID", IdHelp)
                .With(r => r.Full)
                .Shows(PrintRun),
            Record(),
            new ApiCommand<LearningRetract>("retract", "Retract one of your runs.")
                .Argument(r => r.TaskType)
                .Argument(r => r.Id, help: IdHelp)
                .Shows(result => $"Retracted from {LessonFormatter.DescribeAudience(result.Audiences)}."),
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

    private static Command Record()
    {
        var json = new Argument<string>("JSON") { Description = "The run as a JSON object. Use - to read from standard input." };
        return new ApiCommand<SelfImprovingRecordTrajectory>("record", "Record a run for your circle. The public receives an outline without text.") { json }
            .With(r => r.Audience, r => r.Preview)
            .Runs(
                (cli, r) =>
                {
                    var text = cli.Get(json) == "-" ? Terminal.In.ReadToEnd() : cli.Get(json);
                    var given = Values.ToElement(Values.Object(text));
                    var run = (SelfImprovingRecordTrajectory)RequestReader.Read(ApiRecord.For(r.GetType()), given);
                    run = run with { Audience = r.Audience ?? run.Audience, Folder = run.Folder ?? r.Folder, Preview = r.Preview || run.Preview };
                    return cli.ShowAsync(run, PrintRecorded);
                }
            );
    }

    // The peer validates the range, and explains any other text.
    private static JsonNode ParseReward(string text) =>
        text switch
        {
            "true" or "false" => text == "true",
            _ when decimal.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out var number) => number,
            _ => text,
        };

    private static string FormatRecent(IReadOnlyList<MiddlewareRun> runs) =>
        runs.Count == 0 ? "No runs were found. Agents record them through the middleware." : string.Join("\n\n", runs.Select(FormatRecent));

    private static string FormatRecent(MiddlewareRun run)
    {
        var lessons = run.Exposure.Lessons.Select(LessonFormatter.Shorten).Concat(run.Exposure.HeldOut ? ["(held out)"] : []).DefaultIfEmpty("none");
        string[] lines =
        [
            $"{run.RunId}  {run.TaskType}, {run.Verdict}, {Print.Format(run.RecordedAt)}",
            $"  task      {run.Task}",
            .. run.Calls.Select(call => $"  call      {call.Name}{(call.Ok ? "" : " (failed)")}"),
            $"  answer    {run.Answer}",
            $"  lessons   {string.Join(' ', lessons)}",
            .. run.Feedback.Select(feedback => $"  {feedback.By, -10}{feedback.Reward} {feedback.Correction}".TrimEnd()),
        ];
        return string.Join('\n', lines.Select(Print.EscapeLine));
    }

    private static string FormatErased(ErasedRuns erased)
    {
        var others = erased.Circles.Count == 0 ? "" : $" The members of {LessonFormatter.DescribeAudience(erased.Circles)} delete theirs";
        var time = erased.Waiting ? " when they come online." : ".";
        return $"Runs deleted on this peer: {erased.Runs}." + (others.Length > 0 ? others + time : "");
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
    }

    private static void PrintRuns(IReadOnlyList<Run> runs) =>
        new Table<Run>(
            "No example runs have this task type. For the middleware's runs, run 'hyperspace runs recent'. For the types, run 'hyperspace playbook status'."
        )
            .Label("ID", ShortIds.ForRun)
            .Text("TASK", run => run.Outline ? "(an outline without text)" : run.Input)
            .Number("REWARD", run => Quantities.Score(run.Reward))
            .Label("FROM", run => run.Trusted ? PeerNames.Replace(run.PeerId) : "stranger")
            .Label("WHEN", run => run.RecordedAt)
            .Print(runs);

    private static void PrintRun(Run run)
    {
        Print.Rows([
            new("task", run.Input),
            new("result", run.Output),
            new("reward", run.Reward),
            new("attempts", run.Tries > 1 ? $"{run.Successes} of {run.Tries} succeeded" : null),
            new("type", run.TaskType),
            new("from", run.Trusted ? PeerNames.Replace(run.PeerId) : $"stranger {run.PeerId}"),
            new("audience", run.SharedWith),
            new("recorded", run.RecordedAt),
            new("ID", run.TrajectoryId),
            new("repairs", run.Repairs),
            new("note", run.Full == false ? "This is a summary. To fetch the whole run, pass --full." : null),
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
