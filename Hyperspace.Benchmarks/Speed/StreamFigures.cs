using System.Diagnostics;
using Hyperspace.Benchmarks.Libp2p;
using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Speed;

/// <summary>Compares the throughput of one libp2p stream with encrypted TCP, each between two processes.</summary>
internal static class StreamFigures
{
    private const int Warmup = 2;
    private const int Rounds = 9;
    private const double MiB = 1 << 20;
    private const double MinRatio = 0.7;

    public static async Task<IReadOnlyList<Figure>> MeasureAsync(CancellationToken cancellationToken)
    {
        await using var peers = await Libp2pImplementation.Hyperspace.StartAsync(2);
        await peers.DialAllAsync();
        await using var server = await ServerProcess.StartAsync(EncryptedTcp.Name, [], cancellationToken);
        using var tcp = await EncryptedTcp.ConnectAsync(server.Address, cancellationToken);
        List<double>[] ours =

            [
                [],
                [],
            ],
            theirs =

            [
                [],
                [],
            ];
        for (var round = 0; round < Warmup + Rounds; round++)
        {
            cancellationToken.ThrowIfCancellationRequested();
            ours[0].Add(await PairScenario.PerfAsync(peers, PairScenario.Bytes, 0, "uploadMs"));
            theirs[0].Add(await MeasureThroughputAsync(tcp, PairScenario.Bytes, 1, cancellationToken));
            ours[1].Add(await PairScenario.PerfAsync(peers, 0, PairScenario.Bytes, "downloadMs"));
            theirs[1].Add(await MeasureThroughputAsync(tcp, 1, PairScenario.Bytes, cancellationToken));
        }

        Figure CreateFigure(string name, int direction) =>
            new(
                name,
                Comparison.Median(ours[direction].Skip(Warmup)),
                "MiB/s",
                Comparison.Median(theirs[direction].Skip(Warmup)),
                "TCP with ChaCha20-Poly1305",
                RatioAtLeast: MinRatio
            );
        return [CreateFigure("one stream, upload, 128 MiB", 0), CreateFigure("one stream, download, 128 MiB", 1)];
    }

    private static async Task<double> MeasureThroughputAsync(EncryptedTcp tcp, long upload, long download, CancellationToken cancellationToken)
    {
        var start = Stopwatch.GetTimestamp();
        await tcp.ExchangeAsync(upload, download, cancellationToken);
        return PairScenario.Bytes / MiB / Stopwatch.GetElapsedTime(start).TotalSeconds;
    }
}
