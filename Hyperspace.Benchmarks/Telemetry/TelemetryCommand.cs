using System.CommandLine;
using Hyperspace.Benchmarks.Compare;
using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Telemetry;

/// <summary>The <c>telemetry</c> command, which measures the overhead that exporting metrics, traces and logs adds to a tool call.</summary>
internal static class TelemetryCommand
{
    public static Command Create(Option<bool> json)
    {
        var rounds = new Option<int>("--rounds") { Description = "The number of rounds. Each round starts new peers.", DefaultValueFactory = _ => 2 };
        var build = new Option<DirectoryInfo?>("--build")
        {
            Description = "The build to measure, as a folder created by build.fsx -- pack (default: this build).",
        };
        var command = new Command("telemetry", "Compare calls on peers that export metrics and traces with the same calls on peers that do not.")
        {
            rounds,
            build,
        };
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                var folder = parsed.GetValue(build);
                var program = folder is null ? null : BuildLocator.FindProgram(folder);
                if (folder is not null && program is null)
                {
                    await Console.Error.WriteLineAsync($"No hyperspace.dll was found in {folder.FullName}. Create it with: dotnet fsi build.fsx -- pack");
                    return 2;
                }

                Action<string> progress = parsed.GetValue(json) ? _ => { } : Console.Error.WriteLine;
                var report = new FigureReport(await TelemetryScenario.RunAsync(program, parsed.GetValue(rounds), progress, cancellationToken));
                Console.Out.WriteLine(parsed.GetValue(json) ? report.ToJson() : report.ToMarkdown());
                return report.Figures.All(f => f.Met != false) ? 0 : 1;
            }
        );
        var collector = new Command(CollectorProcess.Command, "Run the stub collector that the peers export to.") { Hidden = true };
        collector.SetAction((_, cancellationToken) => CollectorProcess.ServeAsync(cancellationToken));
        command.Add(collector);
        return command;
    }
}
