using System.Globalization;
using System.Text;
using System.Text.Json;
using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Churn;

/// <summary>A snapshot of the resource usage of the peer under test.</summary>
/// <param name="Seconds">The seconds since the soak test started.</param>
/// <param name="RssMiB">The resident memory, in MiB.</param>
/// <param name="HeapMiB">The live managed memory after a full garbage collection, in MiB.</param>
/// <param name="Handles">The number of open file descriptors.</param>
/// <param name="Streams">The number of streams across all connections.</param>
/// <param name="Connections">The number of connections.</param>
/// <param name="Delivered">The number of gossip messages received since the start.</param>
/// <param name="Partners">The number of js-libp2p peers started so far.</param>
internal sealed record ChurnSample(double Seconds, double RssMiB, double HeapMiB, int Handles, int Streams, int Connections, long Delivered, int Partners);

/// <summary>
/// The samples of a soak test, and whether resource usage is flat. Usage is flat if no metric grows by more than its allowance along a line fitted to the last
/// two thirds of the samples.
/// </summary>
internal sealed record ChurnReport(IReadOnlyList<ChurnSample> Samples, int Pings, int Failures)
{
    private static readonly JsonSerializerOptions CamelCase = new(JsonSerializerDefaults.Web);

    // The allowance is a fraction of the mean, with a small absolute minimum, because churn gives every fitted line some slope.
    private static readonly (string Name, Func<ChurnSample, double> Of, double Share, double AtLeast)[] Metrics =
    [
        ("resident memory, MiB", s => s.RssMiB, 0.05, 4),
        ("managed heap, MiB", s => s.HeapMiB, 0.10, 1),
        ("handles", s => s.Handles, 0.10, 6),
        ("streams", s => s.Streams, 0.10, 12),
    ];

    public bool IsFlat => GetGrowth().All(g => g.Growth <= g.Allowed);

    public string ToJson() =>
        JsonSerializer.Serialize(
            new
            {
                samples = Samples,
                pings = Pings,
                failures = Failures,
                growth = GetGrowth()
                    .Select(g => new
                    {
                        g.Name,
                        g.Growth,
                        g.Allowed,
                    }),
                flat = IsFlat,
            },
            CamelCase
        );

    public string ToMarkdown()
    {
        var text = new StringBuilder(
            $"{FigureReport.DescribeMachine()}\n\n| s | RSS, MiB | heap, MiB | handles | streams | connections | messages | js peers started "
                + $"|\n|---|---|---|---|---|---|---|---|\n"
        );
        foreach (var s in Samples)
        {
            text.Append(
                CultureInfo.InvariantCulture,
                $"| {s.Seconds:0} | {s.RssMiB:0.0} | {s.HeapMiB:0.00} | {s.Handles} | {s.Streams} | {s.Connections} | {s.Delivered} | {s.Partners} |\n"
            );
        }

        text.Append(CultureInfo.InvariantCulture, $"\n{Pings} pings, {Failures} failed commands\n\n| after warm-up | growth | allowed |\n|---|---|---|\n");
        foreach (var (name, growth, allowed) in GetGrowth())
        {
            text.Append(CultureInfo.InvariantCulture, $"| {name} | {growth:0.00} | {allowed:0.00} |\n");
        }

        return text.Append(IsFlat ? "\nflat\n" : "\nNOT flat\n").ToString();
    }

    private IEnumerable<(string Name, double Growth, double Allowed)> GetGrowth()
    {
        var after = Samples.Skip(Samples.Count / 3).ToList();
        return Metrics.Select(w => (w.Name, Slope(after, w.Of) * (after[^1].Seconds - after[0].Seconds), Math.Max(w.AtLeast, w.Share * after.Average(w.Of))));
    }

    /// <summary>Returns the least-squares slope of a metric, per second.</summary>
    private static double Slope(IReadOnlyList<ChurnSample> samples, Func<ChurnSample, double> selector)
    {
        var (x, y) = (samples.Average(s => s.Seconds), samples.Average(selector));
        var spread = samples.Sum(s => (s.Seconds - x) * (s.Seconds - x));
        return spread == 0 ? 0 : samples.Sum(s => (s.Seconds - x) * (selector(s) - y)) / spread;
    }
}
