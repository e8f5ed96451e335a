using System.CommandLine;
using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Memory;

/// <summary>
/// The <c>memory</c> command, which measures the recall quality and latency of notes across six real peers, and their durability when peers are killed.
/// </summary>
internal static class MemoryCommand
{
    private static readonly string[] Parts = ["locomo", "latency", "kill", "join"];

    public static Command Create(Option<bool> json)
    {
        var data = new Option<DirectoryInfo>("--data")
        {
            Description = "The folder that contains the LoCoMo conversations, one JSON file each. Required for the locomo part.",
        };
        var embedder = new Option<string?>("--embedder")
        {
            Description = "The embedding model for the locomo part, in the format that hyperspace start accepts: onnx=FOLDER.",
        };
        var only = new Option<string[]>("--only")
        {
            Description = $"The parts to run: {string.Join(", ", Parts)}. Can be repeated (default: all parts whose data is available).",
            AllowMultipleArgumentsPerToken = true,
        }.AcceptOnlyFromAmong(Parts);
        var notes = new Option<int>("--notes")
        {
            Description = "The number of notes for the latency part. Each is replicated to three of six peers.",
            DefaultValueFactory = _ => 200_000,
        };
        var keep = new Option<DirectoryInfo>("--keep")
        {
            Description =
                "The folder in which the latency part stores its peers' data. If the data already exists, it is reused and only queries are measured.",
        };
        var rounds = new Option<int>("--rounds") { Description = "The number of rounds for the kill part.", DefaultValueFactory = _ => 50 };
        var command = new Command(
            "memory",
            "Measure recall quality across six peers (LoCoMo), latency compared with a plain SQLite FTS5 database, and durability when peers are killed."
        )
        {
            data,
            embedder,
            only,
            notes,
            keep,
            rounds,
        };
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                Action<string> progress = parsed.GetValue(json) ? _ => { } : Console.Error.WriteLine;
                var parts = parsed.GetValue(only) is { Length: > 0 } selected ? selected : Parts;
                var figures = new List<Figure>();
                if (parts.Contains("locomo") && parsed.GetValue(data) is { } conversations)
                {
                    figures.AddRange(await LocomoPart.RunAsync(conversations, parsed.GetValue(embedder), progress, cancellationToken));
                }

                if (parts.Contains("latency"))
                {
                    figures.AddRange(await LatencyPart.RunAsync(parsed.GetValue(notes), parsed.GetValue(keep), progress, cancellationToken));
                }

                if (parts.Contains("kill"))
                {
                    figures.AddRange(await KillPart.RunAsync(parsed.GetValue(rounds), progress, cancellationToken));
                }

                if (parts.Contains("join"))
                {
                    figures.AddRange(await JoinPart.RunAsync(progress, cancellationToken));
                }

                var report = new FigureReport(figures);
                Console.Out.WriteLine(parsed.GetValue(json) ? report.ToJson() : report.ToMarkdown());
                return figures.All(f => f.Met != false) ? 0 : 1;
            }
        );
        return command;
    }
}
