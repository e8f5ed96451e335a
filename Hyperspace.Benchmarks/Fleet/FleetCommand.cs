using System.CommandLine;
using Hyperspace.Benchmarks.Compare;
using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Fleet;

/// <summary>The <c>fleet</c> command, which measures the cost of a rated run.</summary>
internal static class FleetCommand
{
    public static Command Create(Option<bool> json)
    {
        var build = new Option<DirectoryInfo>("--build") { Description = "A folder created by build.fsx -- pack (default: this build)." }.AcceptExistingOnly();
        var baseline = new Option<DirectoryInfo>("--baseline") { Description = "The packed build to compare with." }.AcceptExistingOnly();
        var only = new Option<string[]>("--only")
        {
            Description = $"The parts to run: {string.Join(", ", FleetScenario.PartNames)} (default: all).",
            AllowMultipleArgumentsPerToken = true,
        }.AcceptOnlyFromAmong([.. FleetScenario.PartNames]);
        var lessons = new Option<int>("--lessons") { Description = "The number of stored lessons.", DefaultValueFactory = _ => 5000 };
        var runs = new Option<int>("--runs") { Description = "The number of earlier runs.", DefaultValueFactory = _ => 2200 };
        var history = new Option<int>("--history") { Description = "The number of runs in a long history.", DefaultValueFactory = _ => 200_000 };
        var seconds = new Option<int>("--seconds") { Description = "The duration of each measurement, in seconds.", DefaultValueFactory = _ => 15 };
        var command = new Command("fleet", "Compare the cost of a rated run with a baseline build, a bare SQLite server and Mem0. Requires Linux.")
        {
            build,
            baseline,
            only,
            lessons,
            runs,
            history,
            seconds,
            FleetSoakCommand.Create(json),
        };
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                var settings = new FleetSettings(
                    FindProgram(parsed.GetValue(build)),
                    FindProgram(parsed.GetValue(baseline)),
                    parsed.GetValue(only) is [_, ..] parts ? parts : FleetScenario.PartNames,
                    parsed.GetValue(lessons),
                    parsed.GetValue(runs),
                    parsed.GetValue(history),
                    TimeSpan.FromSeconds(parsed.GetValue(seconds))
                );
                var home = Directory.CreateTempSubdirectory("hyperspace-bench-");
                try
                {
                    var report = new FigureReport(await new FleetScenario(settings, home.FullName, Console.Error.WriteLine, cancellationToken).RunAsync());
                    Console.Out.WriteLine(parsed.GetValue(json) ? report.ToJson() : report.ToMarkdown());
                    return 0;
                }
                finally
                {
                    home.Delete(recursive: true);
                }
            }
        );
        return command;
    }

    private static string? FindProgram(DirectoryInfo? folder) =>
        folder is null ? null : BuildLocator.FindProgram(folder) ?? throw new ArgumentException($"{folder} holds no build. Run build.fsx -- pack.");
}
