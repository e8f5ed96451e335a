using System.CommandLine;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>The <c>learn</c> command, which measures whether the network improves with every run and whether attackers can poison it.</summary>
internal static class LearnCommand
{
    public static Command Create(Option<bool> json)
    {
        var data = new Option<DirectoryInfo>("--data")
        {
            Description = "The folder that contains plugin_des.json and queries.csv from ToolE (github.com/HowieHwong/MetaTool).",
            Required = true,
        };
        var seeds = new Option<int>("--seeds")
        {
            Description = "The number of repetitions. Each uses a different data split and different random choices.",
            DefaultValueFactory = _ => 5,
        };
        var peers = new Option<int>("--peers") { Description = "The number of peers that learn together.", DefaultValueFactory = _ => 16 };
        var runs = new Option<int>("--runs") { Description = "The number of runs per peer.", DefaultValueFactory = _ => 240 };
        var recorded = new Option<int>("--recorded")
        {
            Description = "The number of runs per peer to record as trajectories. The rest are reported only to the matrix.",
            DefaultValueFactory = _ => 64,
        };
        var evaluated = new Option<int>("--evaluated")
        {
            Description = $"The number of held-out queries to evaluate each peer on, out of {ToolQueries.HeldOut}.",
            DefaultValueFactory = _ => 1000,
        };
        var simulated = new Option<int>("--simulated") { Description = "The number of peers in the simulated network.", DefaultValueFactory = _ => 1000 };
        var only = new Option<string[]>("--only")
        {
            Description = $"The parts to run: {string.Join(", ", LearnScenario.PartNames)}. Can be repeated (default: all).",
            AllowMultipleArgumentsPerToken = true,
        }.AcceptOnlyFromAmong([.. LearnScenario.PartNames]);
        var attacks = new Option<string[]>("--attack")
        {
            Description = $"The attacks to run in the poison part: {string.Join(", ", PoisonPart.AttackNames)}. Can be repeated (default: all).",
            AllowMultipleArgumentsPerToken = true,
        }.AcceptOnlyFromAmong([.. PoisonPart.AttackNames]);
        var tries = new Option<int>("--tries")
        {
            Description = "The maximum number of tools to try for a query in curve and liars.",
            DefaultValueFactory = _ => 1,
        };
        var words = new Option<bool>("--words-only") { Description = "Run the peers without the embedding model." };
        var plot = new Option<FileInfo?>("--plot") { Description = "Write an SVG plot of the learning curves to this file." };
        var command = new Command(
            "learn",
            "Compare the held-out accuracy of peers that share experience with isolated peers and a centralized learner. "
                + "Also measure it under attack and in a large simulated network."
        )
        {
            data,
            seeds,
            peers,
            runs,
            recorded,
            evaluated,
            simulated,
            only,
            attacks,
            tries,
            words,
            plot,
        };
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                var settings = new LearnSettings(
                    ToolQueries.Load(parsed.GetValue(data)!),
                    parsed.GetValue(seeds),
                    parsed.GetValue(peers),
                    parsed.GetValue(runs),
                    parsed.GetValue(recorded),
                    Math.Min(parsed.GetValue(evaluated), ToolQueries.HeldOut),
                    parsed.GetValue(simulated),
                    parsed.GetValue(attacks) ?? []
                )
                {
                    Tries = parsed.GetValue(tries),
                };
                SharedEmbedder.IsEnabled = !parsed.GetValue(words);
                var report = await LearnScenario.RunAsync(
                    settings,
                    parsed.GetValue(only) ?? [],
                    parsed.GetValue(json) ? _ => { } : Console.Error.WriteLine,
                    cancellationToken
                );
                if (parsed.GetValue(plot) is { } file && report.Plot() is { } svg)
                {
                    await File.WriteAllTextAsync(file.FullName, svg, cancellationToken);
                }

                Console.Out.WriteLine(parsed.GetValue(json) ? report.ToJson() : report.ToMarkdown());
                return report.IsMet ? 0 : 1;
            }
        );
        return command;
    }
}
