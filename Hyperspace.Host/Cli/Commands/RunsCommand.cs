using System.CommandLine;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace runs</c> command. The API calls a run a trajectory.</summary>
internal static class RunsCommand
{
    private const string IdHelp = "The run's ID, as shown by 'hyperspace runs list'.";

    public static Command Create() =>
        new("runs", "Record and inspect runs: the steps that agents took for a task.")
        {
            new ApiCommand<SelfImprovingQuery>("list", "List the best runs of a task type.")
                .Argument(r => r.TaskType)
                .With(r => r.Input, r => r.Limit)
                .ShowsTable(x => x.TrajectoryId, x => x.PeerId, x => x.Trusted, x => x.Reward, x => x.RecordedAt, x => x.Input),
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
            new ApiCommand<LearningTaskTypes>("types", "List the task types of this peer, its circles and its neighbors.")
                .Argument(r => r.Query)
                .With(r => r.Limit)
                .ShowsTable(),
            new ApiCommand<LearningFollow>("follow", "Subscribe to the public runs and lessons of a task type.").Shows(Print.Fields),
            new ApiCommand<SelfImprovingCurriculum>("suggest", "Suggest task inputs to practice next. Prefers inputs on which agents succeed only sometimes.")
                .Argument(r => r.TaskType)
                .With(r => r.Limit)
                .ShowsTable(x => x.Input, x => x.SuccessRate, x => x.Attempts, x => x.Value, x => x.Why, x => x.Failed),
        };

    private static Command Record()
    {
        var json = new Argument<string>("JSON") { Description = "The run as a JSON object. Use - to read from standard input." };
        return new ApiCommand<SelfImprovingRecordTrajectory>("record", "Record a run for your circle. The public receives an outline without text.") { json }
            .With(r => r.Audience, r => r.Preview)
            .Runs(
                (cli, r) =>
                {
                    var given = Values.ToElement(Values.Object(cli.Get(json) == "-" ? Console.In.ReadToEnd() : cli.Get(json)));
                    var run = (SelfImprovingRecordTrajectory)RequestReader.Read(ApiRecord.For(r.GetType()), given);
                    run = run with { Audience = r.Audience ?? run.Audience, Folder = run.Folder ?? r.Folder, Preview = r.Preview || run.Preview };
                    return cli.ShowAsync(run, PrintRecorded);
                }
            );
    }

    private static void PrintRecorded(RecordedRun result)
    {
        if (result.Preview is { } preview)
        {
            PrintRun(preview.Run);
            Print.Table(preview.Replacements);
        }

        if (result.Preview?.Outline is { } outline)
        {
            Print.Lines($"Outline: task type {outline.TaskType}, reward {outline.Reward}, and these calls to public tools:");
            Print.Table(outline.Steps, x => x.Name, x => x.Cost, x => x.Ok);
        }

        var outlined = result.Outline ? " Audience of the outline, which has no text: the public." : "";
        Print.Lines(result.Preview is null ? $"Recorded run {result.TrajectoryId}." : $"The run has {result.Preview.Bytes} bytes. Nothing was recorded.");
        Print.Lines($"Audience: {LessonFormatter.DescribeAudience(result.Audience)}.{outlined}\n{result.Hint}".TrimEnd());
    }

    private static void PrintRun(Run run)
    {
        Print.Fields(run with { Steps = null! });
        Print.Table(run.Steps, x => x.Kind, x => x.Name, x => x.Input, x => x.Output, x => x.DurationMs, x => x.Cost, x => x.Ok, x => x.Error);
    }
}
