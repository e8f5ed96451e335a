using System.Diagnostics;
using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Speed;

/// <summary>Measures several kinds of calls in alternation, so that background load on the machine affects all of them equally.</summary>
internal static class InterleavedRunner
{
    private const int WarmupRounds = 5;
    private const int Rounds = 15;
    private const int CallsPerTurn = 200;

    /// <summary>Returns the latencies for each kind of call, in the given order. Each call receives its sequence number.</summary>
    public static async Task<IReadOnlyList<Latencies>> MeasureAsync(IReadOnlyList<Func<int, Task>> kinds, CancellationToken cancellationToken)
    {
        var latencies = kinds.Select(_ => new Latencies()).ToList();
        for (var round = 0; round < WarmupRounds + Rounds; round++)
        {
            for (var turn = 0; turn < kinds.Count; turn++)
            {
                // Rotate which kind runs first.
                var kind = (round + turn) % kinds.Count;
                for (var i = 0; i < CallsPerTurn; i++)
                {
                    cancellationToken.ThrowIfCancellationRequested();
                    var start = Stopwatch.GetTimestamp();
                    await kinds[kind]((round * CallsPerTurn) + i);
                    if (round >= WarmupRounds)
                    {
                        latencies[kind].Add(Stopwatch.GetElapsedTime(start));
                    }
                }
            }
        }

        return latencies;
    }
}
