using System.CommandLine;
using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Inference;

/// <summary>The <c>inference</c> command.</summary>
internal static class InferenceCommand
{
    public static Command Create(Option<bool> json)
    {
        var rounds = new Option<int>("--rounds") { Description = "The number of turns of each route. Results are medians.", DefaultValueFactory = _ => 3 };
        var quick = new Option<bool>("--quick") { Description = "Run one round with short responses, to check that the benchmark works." };
        var only = new Option<string[]>("--only")
        {
            Description = $"The parts to run: {string.Join(", ", InferenceScenario.PartNames)}. Can be repeated (default: all).",
            AllowMultipleArgumentsPerToken = true,
        }.AcceptOnlyFromAmong([.. InferenceScenario.PartNames]);
        var command = new Command("inference", "Compare paid model requests with the backend alone, Portkey's gateway and tool.stream. Needs Linux.")
        {
            rounds,
            quick,
            only,
        };
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                var scenario = new InferenceScenario(
                    parsed.GetValue(only) is [_, ..] parts ? parts : InferenceScenario.PartNames,
                    parsed.GetValue(quick) ? 1 : parsed.GetValue(rounds),
                    parsed.GetValue(quick),
                    parsed.GetValue(json) ? _ => { } : Console.Error.WriteLine
                );
                var directory = Directory.CreateTempSubdirectory("hyperspace-inference-");
                try
                {
                    var report = new FigureReport(await scenario.RunAsync(directory.FullName, cancellationToken));
                    Console.Out.WriteLine(parsed.GetValue(json) ? report.ToJson() : report.ToMarkdown());
                    return 0;
                }
                finally
                {
                    directory.Delete(recursive: true);
                }
            }
        );
        return command;
    }
}
