using System.Diagnostics;
using Hyperspace.Benchmarks.Libp2p;
using Hyperspace.Tests.Interop;

namespace Hyperspace.Benchmarks.Churn;

/// <summary>
/// A soak test that runs one <c>hyperspace net</c> peer while js-libp2p peers of both major versions join, gossip, ping, echo and leave. Half of the js-libp2p
/// peers close the connection, and the other half are killed.
/// </summary>
internal sealed class ChurnSoak
{
    private const string Topic = "churn";
    private const int JsPeerCount = 4;
    private const int Rate = 20;
    private const double MiB = 1 << 20;
    private static readonly TimeSpan SampleInterval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan PingInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MinPeerLifetime = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan MaxPeerLifetime = TimeSpan.FromSeconds(30);
    private readonly Random _random = new(1);
    private int _started;
    private int _pings;
    private int _failures;

    /// <exception cref="InvalidOperationException">js-libp2p cannot be installed on this machine.</exception>
    public async Task<ChurnReport> RunAsync(TimeSpan duration, Action<string> progress, CancellationToken cancellationToken)
    {
        foreach (var majorVersion in (int[])[2, 3])
        {
            if (await NpmFolder.InstallAsync($"libp2p-{majorVersion}") is { } missing)
            {
                throw new InvalidOperationException(missing);
            }
        }

        await using var local = await Libp2pImplementation.Hyperspace.StartOneAsync();
        await local.CallAsync("subscribe", new { topic = Topic, quiet = true });
        IgnoreFailure(
            local.CallAsync(
                "publish",
                new
                {
                    topic = Topic,
                    size = 256,
                    count = int.MaxValue,
                    rate = Rate,
                },
                Timeout.InfiniteTimeSpan
            )
        );
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var peerLoops = Enumerable.Range(0, JsPeerCount).Select(i => RunJsPeersAsync(local, 2 + (i % 2), stop.Token)).ToList();
        var samples = new List<ChurnSample>();
        var clock = Stopwatch.StartNew();
        try
        {
            using var timer = new PeriodicTimer(SampleInterval);
            while (clock.Elapsed < duration)
            {
                await timer.WaitForNextTickAsync(cancellationToken);
                var s = await local.CallAsync("stats", new { collect = true });
                samples.Add(
                    new ChurnSample(
                        clock.Elapsed.TotalSeconds,
                        s.GetProperty("rssBytes").GetInt64() / MiB,
                        s.GetProperty("heapBytes").GetInt64() / MiB,
                        s.GetProperty("handles").GetInt32(),
                        s.GetProperty("streams").GetInt32(),
                        s.GetProperty("connections").GetInt32(),
                        s.GetProperty("delivered").GetInt64(),
                        Volatile.Read(ref _started)
                    )
                );
                progress($"{samples[^1]}");
            }
        }
        finally
        {
            await stop.CancelAsync();
            await Task.WhenAll(peerLoops);
        }

        return new ChurnReport(samples, _pings, _failures);
    }

    private async Task RunJsPeersAsync(JsonLinesPeer local, int majorVersion, CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            await using var js = (await JsPeer.StartAsync(majorVersion)).Lines;
            Interlocked.Increment(ref _started);
            try
            {
                await RunJsPeerAsync(local, js, cancellationToken);
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                // The soak test has ended.
            }
            catch (InvalidOperationException e)
            {
                Interlocked.Increment(ref _failures);
                await Console.Error.WriteLineAsync(e.Message);
            }
        }
    }

    private async Task RunJsPeerAsync(JsonLinesPeer local, JsonLinesPeer js, CancellationToken cancellationToken)
    {
        TimeSpan lifetime;
        bool isGracefulExit,
            isLocalDialer;
        lock (_random)
        {
            lifetime = MinPeerLifetime + (_random.NextDouble() * (MaxPeerLifetime - MinPeerLifetime));
            (isGracefulExit, isLocalDialer) = (_random.Next(2) == 0, _random.Next(2) == 0);
        }

        await (isLocalDialer ? local : js).CallAsync("dial", new { ma = $"{(isLocalDialer ? js : local).Addresses[0]}" });
        await js.CallAsync("subscribe", new { topic = Topic, quiet = true });
        IgnoreFailure(
            js.CallAsync(
                "publish",
                new
                {
                    topic = Topic,
                    size = 256,
                    count = int.MaxValue,
                    rate = Rate,
                },
                Timeout.InfiniteTimeSpan
            )
        );
        using var timer = new PeriodicTimer(PingInterval);
        for (var clock = Stopwatch.StartNew(); clock.Elapsed < lifetime; )
        {
            await timer.WaitForNextTickAsync(cancellationToken);
            await local.CallAsync("ping", new { peer = $"{js.PeerId}" });
            await js.CallAsync("ping", new { peer = $"{local.PeerId}" });
            await local.CallAsync("echo", new { peer = $"{js.PeerId}", bytes = 10_000 });
            Interlocked.Add(ref _pings, 2);
        }

        if ((await js.CallAsync("received", new { topic = Topic })).GetProperty("count").GetInt64() == 0)
        {
            throw new InvalidOperationException("A js-libp2p peer received no gossip during its lifetime.");
        }

        if (isGracefulExit)
        {
            await js.CallAsync("quit");
        }
    }

    /// <summary>Observes and ignores the failure of a publish command, which ends only when its process exits.</summary>
    private static void IgnoreFailure(Task publishing) => publishing.ContinueWith(t => t.Exception, TaskContinuationOptions.OnlyOnFaulted);
}
