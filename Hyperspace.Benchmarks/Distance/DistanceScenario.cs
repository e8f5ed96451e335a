namespace Hyperspace.Benchmarks.Distance;

/// <summary>Runs the parts of the distance benchmark in order. The builds and round-trip times of one part run concurrently, each on its own link.</summary>
internal static class DistanceScenario
{
    /// <summary>Returns all parts. The idle part is first, so that the other parts run during its window.</summary>
    public static IReadOnlyList<IDistancePart> CreateParts(TimeSpan idleWindow) =>
        [
            new IdlePart(idleWindow),
            new SearchPart(),
            new CallsPart(),
            new FirstCallsPart(),
            new LargePart(),
            new JoiningPart(),
            new LossPart(),
            new TaskPart(),
            new WorkloadPart(),
        ];

    /// <param name="settings">The builds and the link.</param>
    /// <param name="only">The names of the parts to run, or an empty collection for all parts except the workload.</param>
    /// <param name="progress">Receives progress messages.</param>
    /// <param name="cancellationToken">Cancels the benchmark.</param>
    public static async Task<DistanceReport> RunAsync(
        DistanceSettings settings,
        IReadOnlyCollection<string> only,
        Action<string> progress,
        CancellationToken cancellationToken
    )
    {
        settings.Logs?.Create();
        var runs = new List<(IDistancePart Part, List<Trial> Trials, Task Ended)>();
        try
        {
            foreach (var part in CreateParts(settings.IdleWindow).Where(part => only.Count == 0 ? part is not WorkloadPart : only.Contains(part.Name)))
            {
                cancellationToken.ThrowIfCancellationRequested();
                var trials = GetVariants(part, settings).Select(variant => new Trial(part.Name, variant, settings, progress, cancellationToken)).ToList();
                var prepared = Task.WhenAll(trials.Select(trial => trial.Prepared));
                trials.ForEach(trial => trial.AllPrepared = prepared);
                progress($"{part.Name}: starting {string.Join(", ", trials.Select(trial => trial.Variant))}");
                runs.Add((part, trials, Task.WhenAll(trials.Select(trial => RunTrialAsync(part, trial)))));
                await (part is IdlePart ? prepared : runs[^1].Ended);
            }
        }
        finally
        {
            await Task.WhenAll(runs.Select(run => run.Ended));
        }

        return new DistanceReport(
            settings.RoundTripsMs,
            [.. runs.SelectMany(run => run.Part.Rows.Select(row => DistanceFigure.From(row, run.Trials)))],
            [.. runs.SelectMany(run => run.Trials).SelectMany(trial => trial.Failures)]
        );
    }

    // Byte counts hardly depend on the delay, so the parts that count bytes use one round-trip time.
    private static IEnumerable<TrialVariant> GetVariants(IDistancePart part, DistanceSettings settings) =>
        from isBaseline in settings.Baseline is null || part is WorkloadPart ? new[] { false } : [false, true]
        from roundTrip in part is IdlePart or WorkloadPart ? settings.RoundTripsMs.Take(1) : settings.RoundTripsMs
        select new TrialVariant(isBaseline, roundTrip);

    private static async Task RunTrialAsync(IDistancePart part, Trial trial)
    {
        await using (trial)
        {
            await trial.RunAsync(part.Name, () => part.RunAsync(trial));
        }
    }
}
