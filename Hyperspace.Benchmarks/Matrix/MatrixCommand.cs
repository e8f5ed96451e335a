using System.CommandLine;
using Hyperspace.Benchmarks.Learn;
using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Matrix;

/// <summary>The <c>matrix --data DIR</c> command, which measures the quality and latency of matrix search.</summary>
internal static class MatrixCommand
{
    private static readonly int[] Votes = [0, 1000, 5000];

    public static Command Create(Option<bool> json)
    {
        var data = new Option<DirectoryInfo>("--data")
        {
            Description = "The folder that contains plugin_des.json and queries.csv from ToolE.",
            Required = true,
        };
        var seed = new Option<int>("--seed") { Description = "The random seed for splitting and shuffling the data.", DefaultValueFactory = _ => 1 };
        var command = new Command(
            "matrix",
            "Measure how well each matrix ranker and their fusion rank the ToolE tools after votes, and the search latency over 10,000 and 100,000 "
                + "capabilities. Show each result with its target."
        )
        {
            data,
            seed,
        };
        command.SetAction(parsed =>
        {
            var queries = ToolQueries.Load(parsed.GetValue(data)!);
            Action<string> progress = parsed.GetValue(json) ? _ => { } : Console.Error.WriteLine;
            progress("ranking");
            var figures = new List<Figure>();
            using (var quality = new RankingQuality(queries, parsed.GetValue(seed)))
            {
                figures.AddRange(quality.Measure(Votes));
            }

            foreach (var (capabilities, maxMs) in ((int, double)[])[(10_000, 10), (100_000, 50)])
            {
                progress($"latency at {capabilities} capabilities");
                figures.AddRange(SearchLatency.Measure(queries, capabilities, maxMs, parsed.GetValue(seed)));
            }

            var report = new FigureReport(figures);
            Console.Out.WriteLine(parsed.GetValue(json) ? report.ToJson() : report.ToMarkdown());
            return figures.All(f => f.Met != false) ? 0 : 1;
        });
        return command;
    }
}
