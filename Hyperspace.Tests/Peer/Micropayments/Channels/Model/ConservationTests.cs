using System.Diagnostics;
using Xunit.Abstractions;

namespace Hyperspace.Tests.Micropayments.Channels.Model;

/// <summary>
/// Tests that no micro-unit is created, lost or charged twice, and that nothing is served unpaid. Random histories include payments, broken streams, crashes of
/// either side before and after a write, lost, duplicated and reordered messages, top-ups, cooperative and forced closes, and chain reorganizations.
/// Channels use credit or either escrow, and a payee can vanish at any point without locking the deposit.
/// </summary>
public class ConservationTests(ITestOutputHelper output)
{
    private static readonly int Histories = Thorough.Of(5_000, 1_000);

    [Fact]
    public void Money_is_conserved_in_every_history()
    {
        var clock = Stopwatch.StartNew();
        var first = Random.Shared.Next(0, int.MaxValue - Histories);
        Parallel.For(first, first + Histories, new ParallelOptions { MaxDegreeOfParallelism = Environment.ProcessorCount }, Run);
        output.WriteLine($"{Histories} histories from seed {first} in {clock.Elapsed.TotalSeconds:0.0} s");
    }

    /// <summary>Replays the seeds of histories that failed in the past.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Money_is_conserved_in_a_history_that_previously_failed(int seed) => Run(seed);

    private static void Run(int seed)
    {
        try
        {
            new World(seed).Run(50 + (seed % 200));
        }
        catch (Exception e)
        {
            throw new Xunit.Sdk.XunitException($"The history with seed {seed} failed: {e}");
        }
    }
}
