using System.CommandLine;
using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Tasks;

/// <summary>The <c>tasks</c> command, which measures the overhead of a task over a direct call and the quality of worker selection.</summary>
internal static class TasksCommand
{
    private static readonly string[] Parts = ["overhead", "routing"];

    public static Command Create(Option<bool> json)
    {
        var only = new Option<string[]>("--only")
        {
            Description = $"The parts to run: {string.Join(", ", Parts)} (default: both).",
            AllowMultipleArgumentsPerToken = true,
        }.AcceptOnlyFromAmong(Parts);
        var command = new Command("tasks", "Measure the overhead of a single-step task over a direct call, and simulate worker selection.") { only };
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                Action<string> progress = parsed.GetValue(json) ? _ => { } : Console.Error.WriteLine;
                var parts = parsed.GetValue(only) is { Length: > 0 } selected ? selected : Parts;
                var figures = new List<Figure>();
                if (parts.Contains("routing"))
                {
                    figures.AddRange(RoutingSimulation.Run(progress));
                }

                if (parts.Contains("overhead"))
                {
                    figures.AddRange(await OverheadPart.RunAsync(progress, cancellationToken));
                }

                var report = new FigureReport(figures);
                Console.Out.WriteLine(parsed.GetValue(json) ? report.ToJson() : report.ToMarkdown());
                return figures.All(f => f.Met != false) ? 0 : 1;
            }
        );
        return command;
    }
}
