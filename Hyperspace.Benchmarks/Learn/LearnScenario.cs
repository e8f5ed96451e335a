using System.Diagnostics;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>The learning benchmark, in which agents can improve only through the knowledge of their peers.</summary>
internal static class LearnScenario
{
    private static readonly (string Name, Func<LearnSettings, Action<string>, CancellationToken, Task<LearnPart>> RunAsync)[] Parts =
    [
        ("curve", CurvePart.RunAsync),
        ("rounds", RoundsPart.RunAsync),
        ("poison", PoisonPart.RunAsync),
        ("liars", LiarsPart.RunAsync),
        ("sim", SimulatedPart.RunAsync),
    ];

    /// <summary>The names of the parts, in execution order.</summary>
    public static IEnumerable<string> PartNames => Parts.Select(static p => p.Name);

    /// <summary>Runs the named parts, or all parts if none are named.</summary>
    public static async Task<LearnReport> RunAsync(
        LearnSettings settings,
        IReadOnlyCollection<string> only,
        Action<string> progress,
        CancellationToken cancellationToken
    )
    {
        var parts = new List<LearnPart>();
        foreach (var (name, runAsync) in Parts.Where(p => only.Count == 0 || only.Contains(p.Name)))
        {
            var clock = Stopwatch.StartNew();
            var part = await runAsync(settings, text => progress($"{name}: {text}"), cancellationToken);
            parts.Add(part with { Seconds = clock.Elapsed.TotalSeconds });
        }

        return new LearnReport(settings, parts);
    }
}
