using System.CommandLine;
using Hyperspace.Benchmarks.Compare;
using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Lessons;

/// <summary>The <c>lessons</c> command, which measures the quality and the latency of lesson retrieval.</summary>
internal static class LessonsCommand
{
    private static readonly string[] Parts = ["quality", "latency", "hooks", "notes", "redaction"];
    private static readonly string[] Sets = [LessonData.Development, LessonData.HeldOut];

    public static Command Create(Option<bool> json)
    {
        var only = new Option<string[]>("--only")
        {
            Description = $"The parts to run: {string.Join(", ", Parts)}. Can be repeated (default: all).",
            AllowMultipleArgumentsPerToken = true,
        }.AcceptOnlyFromAmong(Parts);
        var set = new Option<string[]>("--set")
        {
            Description = "The data for the quality part: development, held-out, or a folder with lessons or ToolE. Can be repeated.",
            DefaultValueFactory = _ => Sets,
        };
        set.Validators.Add(result =>
            result
                .Tokens.Where(token => !Sets.Contains(token.Value) && !Directory.Exists(token.Value))
                .ToList()
                .ForEach(token => result.AddError($"No set or folder is named {token.Value}."))
        );
        var embedder = new Option<string>("--embedder") { Description = "This build's model for the quality part.", DefaultValueFactory = _ => "builtin" };
        var baseline = new Option<DirectoryInfo?>("--baseline")
        {
            Description = "The baseline build for the quality part: a checkout built with -c Release, or a folder that contains its hyperspace.dll.",
        };
        var lessons = new Option<int>("--lessons") { Description = "The number of lessons for the latency part.", DefaultValueFactory = _ => 100_000 };
        var data = new Option<DirectoryInfo>("--data") { Description = "A folder with more lessons.jsonl files for the redaction part." }.AcceptExistingOnly();
        var command = new Command("lessons", "Measure which lessons the recall tool returns, and its latency compared with a plain SQLite FTS5 query.")
        {
            only,
            set,
            embedder,
            baseline,
            lessons,
            data,
        };
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                var folder = parsed.GetValue(baseline);
                var program = folder is null ? null : BuildLocator.FindProgram(folder);
                if (folder is not null && program is null)
                {
                    await Console.Error.WriteLineAsync(
                        $"No hyperspace.dll was found in {folder.FullName}. Build it first: dotnet build -c Release Hyperspace.Host"
                    );
                    return 2;
                }

                Action<string> progress = parsed.GetValue(json) ? _ => { } : Console.Error.WriteLine;
                var parts = parsed.GetValue(only) is { Length: > 0 } selected ? selected : Parts;
                var figures = new List<Figure>();
                foreach (var name in parts.Contains("quality") ? parsed.GetValue(set)! : [])
                {
                    progress($"measuring {name}");
                    var current = await RecallQualityPart.MeasureAsync(name, null, ["--embedder", parsed.GetValue(embedder)!], cancellationToken);
                    var old = program is null ? null : await RecallQualityPart.MeasureAsync(name, program, [], cancellationToken);
                    figures.AddRange(
                        old is null ? current : current.Zip(old, (figure, other) => figure with { Peer = other.Value, PeerName = "baseline build" })
                    );
                }

                if (parts.Contains("latency"))
                {
                    figures.AddRange(await RecallLatencyPart.RunAsync(parsed.GetValue(lessons), progress, cancellationToken));
                }

                if (parts.Contains("hooks"))
                {
                    figures.AddRange(await HookLatencyPart.RunAsync(progress, cancellationToken));
                }

                if (parts.Contains("notes"))
                {
                    figures.AddRange(await NoteSearchPart.RunAsync(progress));
                }

                if (parts.Contains("redaction"))
                {
                    figures.AddRange(RedactionPart.Run(parsed.GetValue(data), progress));
                }

                var report = new FigureReport(figures);
                Console.Out.WriteLine(parsed.GetValue(json) ? report.ToJson() : report.ToMarkdown());
                return figures.All(figure => figure.Met != false) ? 0 : 1;
            }
        );
        return command;
    }
}
