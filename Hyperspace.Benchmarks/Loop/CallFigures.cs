using System.Diagnostics;
using System.Globalization;
using System.Text.Json.Nodes;
using Hyperspace.Benchmarks.Speed;
using Hyperspace.Tests;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Benchmarks.Loop;

/// <summary>Measures tool calls between two peers: the first calls, and the calls after the JIT compiler has become idle. CPU times cover both peers.</summary>
internal sealed class CallFigures(PeerPair pair, CancellationToken cancellationToken)
{
    private const decimal Price = 0.0001m;
    private const int Concurrency = 64;
    private const int EchoCalls = 20;
    private const int MaxWarmupRounds = 30;
    private const double IdleJitShare = 0.02;

    // Below a session's limit of operations per second.
    private const int MaxCallsPerTurn = 4000;
    private static readonly TimeSpan WarmupTurn = TimeSpan.FromMilliseconds(250);

    private readonly ChildPeer[] _peers = [pair.Caller, pair.Provider];
    private readonly List<Load> _loads = [];
    private readonly List<Figure> _figures = [];
    private int _calls;

    /// <summary>Returns the figures of each build, with one value per round. The builds take turns, so that background load affects them equally.</summary>
    /// <param name="programs">The builds' programs. Null is the current build.</param>
    /// <param name="rounds">The number of times to measure each kind of call.</param>
    /// <param name="duration">The maximum duration of one measurement.</param>
    /// <param name="cancellationToken">Cancels the benchmark.</param>
    public static async Task<IReadOnlyList<IReadOnlyList<Figure>>> MeasureAsync(
        IReadOnlyList<string?> programs,
        int rounds,
        TimeSpan duration,
        CancellationToken cancellationToken
    )
    {
        var pairs = new List<PeerPair>();
        var builds = new List<CallFigures>();
        try
        {
            foreach (var program in programs)
            {
                pairs.Add(await PeerPair.StartAsync(cancellationToken, program: program));
                builds.Add(new CallFigures(pairs[^1], cancellationToken));
                await builds[^1].MeasureFirstCallsAsync();
                await builds[^1].WarmUpAsync();
            }

            var turns =
                from round in Enumerable.Range(0, rounds)
                from kind in Enumerable.Range(0, builds[0]._loads.Count)
                from build in round % 2 == 0 ? builds : Enumerable.Reverse(builds)
                select (build, build._loads[kind]);
            foreach (var (build, load) in turns)
            {
                build._figures.AddRange(await build.RunAsync(load, duration));
            }

            // Last, because reading a peer's metrics turns on their collection.
            foreach (var build in builds)
            {
                await build.MeasureEchoAsync();
            }

            return [.. builds.Select(build => build._figures)];
        }
        finally
        {
            await Task.WhenAll(pairs.Select(started => started.DisposeAsync().AsTask()));
        }
    }

    private async Task MeasureFirstCallsAsync()
    {
        var local = new Load("local call", await pair.RegisterSearchAsync(pair.Caller, cancellationToken));
        var free = new Load("free remote call", await pair.RegisterSearchAsync(pair.Provider, cancellationToken));
        var paid = new Load("paid call", await pair.RegisterSearchAsync(pair.Provider, cancellationToken, Price));
        _loads.AddRange(local, free, paid);
        foreach (var load in _loads)
        {
            var clock = Stopwatch.StartNew();
            await pair.CallAsync(load.Tool, new JsonObject { ["query"] = "fox" }, cancellationToken);
            _figures.Add(new Figure($"first {load.Name}", clock.Elapsed.TotalMilliseconds, "ms"));
        }

        _loads.Add(new Load($"{Concurrency} concurrent free calls", free.Tool, Concurrency));
        _loads.Add(new Load($"{Concurrency} concurrent paid calls", paid.Tool, Concurrency));
        _loads.Add(new Load($"{Concurrency} concurrent paid calls in separate sessions", paid.Tool, Concurrency, Sessions: Concurrency));
    }

    // The runtime postpones its work while new methods are being called, so one quiet round is not enough. Without /proc, all rounds run.
    private async Task WarmUpAsync()
    {
        var jitShare = double.NaN;
        for (int round = 0, quietRounds = 0; round < MaxWarmupRounds && quietRounds < 2; round++)
        {
            var cpuBefore = _peers.Sum(LoopScenario.GetCpuMs);
            var jitBefore = ReadJitThreads();
            foreach (var load in _loads)
            {
                await RunAsync(load, WarmupTurn);
            }

            if (OperatingSystem.IsLinux())
            {
                var jitMs = ReadJitThreads().Sum(thread => thread.Value - jitBefore.GetValueOrDefault(thread.Key));
                jitShare = jitMs / (_peers.Sum(LoopScenario.GetCpuMs) - cpuBefore);
            }

            quietRounds = jitShare < IdleJitShare ? quietRounds + 1 : 0;
        }

        if (OperatingSystem.IsLinux())
        {
            _figures.Add(new Figure("JIT compiler's share of the last warm-up round", 100 * jitShare, "%"));
        }
    }

    /// <summary>Returns the CPU time of each of the peers' background compiler threads, in milliseconds.</summary>
    private Dictionary<string, double> ReadJitThreads()
    {
        const int MillisecondsPerTick = 10;
        var threads = new Dictionary<string, double>();
        foreach (var thread in _peers.Select(peer => $"/proc/{peer.ProcessId}/task").Where(Directory.Exists).SelectMany(Directory.GetDirectories))
        {
            try
            {
                if (File.ReadAllText($"{thread}/stat").Split("(.NET Tiered Com) ") is [_, var fields])
                {
                    // The user and system times; see proc(5).
                    threads[thread] = MillisecondsPerTick * fields.Split(' ')[11..13].Sum(ticks => double.Parse(ticks, CultureInfo.InvariantCulture));
                }
            }
            catch (IOException)
            {
                // The thread has exited since it was listed.
            }
        }

        return threads;
    }

    private async Task<Figure[]> RunAsync(Load load, TimeSpan duration)
    {
        var sessions = await Task.WhenAll(Enumerable.Range(0, load.Sessions).Select(_ => LoopScenario.BeginSessionAsync(pair.Caller, cancellationToken)));
        var callsBefore = _calls;
        var cpuBefore = _peers.Sum(LoopScenario.GetCpuMs);
        var clock = Stopwatch.StartNew();
        var latencies = await Task.WhenAll(Enumerable.Range(0, load.Callers).Select(caller => CallAsync(sessions[caller % sessions.Length])));
        var calls = _calls - callsBefore;
        var speed =
            load.Callers == 1
                ? new Figure($"{load.Name}, p50", latencies[0].Percentile(0.5), "ms")
                : new Figure($"{load.Name}, rate", calls / clock.Elapsed.TotalSeconds, "/s");
        var cpu = new Figure($"{load.Name}, CPU time", (_peers.Sum(LoopScenario.GetCpuMs) - cpuBefore) / calls, "ms");
        return [speed, cpu];

        async Task<Latencies> CallAsync(string session)
        {
            var measured = new Latencies();
            do
            {
                var start = clock.Elapsed;
                await LoopScenario.InvokeOnceAsync(pair.Caller, load.Tool, session, Interlocked.Increment(ref _calls), cancellationToken);
                measured.Add(clock.Elapsed - start);
            } while (clock.Elapsed < duration && _calls - callsBefore < MaxCallsPerTurn);
            return measured;
        }
    }

    private async Task MeasureEchoAsync()
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        await using var server = builder.Build();
        server.MapPost("/", async context =>
        {
            using var body = new MemoryStream();
            await context.Request.Body.CopyToAsync(body, cancellationToken);
            await context.Response.Body.WriteAsync(body.ToArray(), cancellationToken);
        });
        await server.StartAsync(cancellationToken);
        var provider = new JsonObject { ["type"] = "http", ["url"] = server.Urls.Single() };
        var tool = await LoopScenario.RegisterAsync(pair.Provider, "echo", provider, Price, cancellationToken);
        await LoopScenario.DiscoverAsync(pair.Caller, tool, cancellationToken);
        await GetAllocatedBytesAsync();
        await EchoAsync(tool);
        var before = await GetAllocatedBytesAsync();
        var latencies = await EchoAsync(tool);
        _figures.Add(new Figure("paid echo of 1 MB, p50", latencies.Percentile(0.5), "ms"));
        _figures.Add(new Figure("paid echo of 1 MB, allocated", (await GetAllocatedBytesAsync() - before) / EchoCalls / 1e6, "MB"));
    }

    private async Task<Latencies> EchoAsync(string tool)
    {
        var latencies = new Latencies();
        for (var i = 0; i < EchoCalls; i++)
        {
            var text = $"{Guid.NewGuid()}".PadRight(1_000_000, 'x');
            var clock = Stopwatch.StartNew();
            var echoed = await pair.CallAsync(tool, new JsonObject { ["query"] = text }, cancellationToken);
            latencies.Add(clock.Elapsed);
            if (JsonNode.Parse(echoed)!["query"]!.GetValue<string>() != text)
            {
                throw new InvalidOperationException("The echo differs from the text that was sent.");
            }
        }

        return latencies;
    }

    private async Task<double> GetAllocatedBytesAsync()
    {
        var total = 0.0;
        foreach (var peer in _peers)
        {
            using var http = new HttpClient();
            http.DefaultRequestHeaders.Authorization = new("Bearer", peer.Token);
            var metrics = await http.GetStringAsync(new Uri(peer.ApiUrl, "metrics"), cancellationToken);
            var sample = metrics.Split('\n').Single(line => line.StartsWith("dotnet_gc_heap_total_allocated", StringComparison.Ordinal));
            total += double.Parse(sample.Split(' ')[1], CultureInfo.InvariantCulture);
        }

        return total;
    }

    private sealed record Load(string Name, string Tool, int Callers = 1, int Sessions = 1);
}
