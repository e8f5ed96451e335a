using System.Diagnostics;
using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Memory;

/// <summary>Measures how many notes a peer receives when it joins six other peers, compared with its fair share.</summary>
internal static class JoinPart
{
    private const int Peers = 6;
    private const int Notes = 3_000;
    private const int ReplicationFactor = 3;
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(3);

    // Each author repairs its own ring, up to 15 seconds after the ring has changed.
    private static readonly TimeSpan QuietPeriod = TimeSpan.FromSeconds(20);

    public static async Task<IReadOnlyList<Figure>> RunAsync(Action<string> progress, CancellationToken cancellationToken)
    {
        await using var peers = await MemoryPeers.StartAsync(Peers, cancellationToken);
        await Parallel.ForEachAsync(
            Enumerable.Range(0, Notes),
            new ParallelOptions { MaxDegreeOfParallelism = 32, CancellationToken = cancellationToken },
            async (i, token) => await MemoryPeers.StoreAsync(peers[i % Peers], $"Note {i} of the day.", $"s{i}", token)
        );
        progress("a seventh peer joins");
        var joining = Stopwatch.StartNew();
        var joined = await peers.JoinAsync(cancellationToken);
        var ideal = (double)ReplicationFactor * Notes / (Peers + 1);
        var (held, since) = (0, Stopwatch.StartNew());
        var last = TimeSpan.Zero;
        while (since.Elapsed < Timeout && (held == 0 || since.Elapsed - last < QuietPeriod))
        {
            var now = (await joined.Api.CallAsync("memory.status", null, cancellationToken))!["held"]!.GetValue<int>();
            (held, last) = now == held ? (held, last) : (now, since.Elapsed);
            await Task.Delay(100, cancellationToken);
        }

        return
        [
            new Figure("notes received by a seventh peer", held, "", ideal, "fair share"),
            new Figure("time to receive the notes", (joining.Elapsed - (since.Elapsed - last)).TotalSeconds, "s"),
        ];
    }
}
