using System.Diagnostics;
using System.Text.Json.Nodes;
using Hyperspace.Tests;

namespace Hyperspace.Benchmarks.Loop;

/// <summary>Benchmarks two real peer processes on loopback through their local APIs, as an agent would use them.</summary>
internal static class LoopScenario
{
    /// <summary>The name of the gossip part, in which two builds can be measured together by alternating messages.</summary>
    public const string Gossip = "gossip";

    /// <summary>The name of the idle part, which mostly waits and can therefore run for two builds concurrently.</summary>
    public const string Idle = "idle";

    /// <summary>The name of the part that <see cref="CallFigures"/> measures.</summary>
    public const string ToolCalls = "calls";

    private const int Warmup = 200;
    private const int Calls = 1000;
    private const int ConcurrentPaidCallers = 64;

    /// <summary>The names of the parts that can be measured individually. The part "start" measures startup time and memory.</summary>
    public static readonly IReadOnlyList<string> PartNames = [Idle, "start", ToolCalls, "sessions", Gossip];

    public static async Task<FigureReport> RunAsync(TimeSpan duration, Action<string> progress, CancellationToken cancellationToken)
    {
        var figures = await MeasureAsync(program: null, [], duration, progress, cancellationToken);
        progress(ToolCalls);
        var calls = await CallFigures.MeasureAsync([null], rounds: 1, duration, cancellationToken);
        progress(Idle);
        var idle = await IdleFigures.MeasureAsync(program: null, cancellationToken);
        progress("signatures");
        return new FigureReport([.. figures, .. calls[0], .. idle, SignatureFigures.MeasureEnvelope(duration)]);
    }

    /// <summary>Measures the peers of one build, excluding <see cref="CallFigures"/> and <see cref="IdleFigures"/>.</summary>
    /// <param name="program">The build's <c>hyperspace.dll</c>, or null for the current build.</param>
    /// <param name="parts">A subset of <see cref="PartNames"/>, or an empty collection for all parts.</param>
    /// <param name="duration">The duration of each throughput measurement.</param>
    /// <param name="progress">Receives progress messages.</param>
    /// <param name="cancellationToken">Cancels the measurement.</param>
    public static async Task<IReadOnlyList<Figure>> MeasureAsync(
        string? program,
        IReadOnlyCollection<string> parts,
        TimeSpan duration,
        Action<string> progress,
        CancellationToken cancellationToken
    )
    {
        bool BeginPart(string part)
        {
            var isSelected = parts.Count == 0 || parts.Contains(part);
            if (isSelected)
            {
                progress(part);
            }

            return isSelected;
        }

        var directory = Directory.CreateTempSubdirectory("hyperspace-bench-");
        try
        {
            var figures = new List<Figure>();
            await using var provider = await ChildPeer.StartAsync(
                new ChildPeerOptions("provider", Path.Combine(directory.FullName, "provider")) { Program = program },
                cancellationToken
            );
            await using var caller = await ChildPeer.StartAsync(
                new ChildPeerOptions("caller", Path.Combine(directory.FullName, "caller"), provider.Listen) { Program = program },
                cancellationToken
            );
            await BenchmarkCircle.FormAsync(provider.Api, caller.Api);

            // Measure memory before the time-limited parts. A faster build does more work in them and would retain more data.
            if (BeginPart("start"))
            {
                figures.Add(new Figure("start to ready, new data directory", (provider.StartUp + caller.StartUp).TotalMilliseconds / 2, "ms"));
                await UseLessonsAsync(caller, cancellationToken);
                figures.AddRange(IdleFigures.MeasureMemory(caller, "a peer that searches lessons"));
            }

            if (BeginPart("sessions"))
            {
                var (alone, _) = await MeasureSessionsAsync(caller, 1, duration, cancellationToken);
                figures.Add(new Figure("session begin + end, sequential", alone, "/s"));
                var (perSecond, cpuMs) = await MeasureSessionsAsync(caller, 16, duration, cancellationToken);
                figures.Add(new Figure("session begin + end, 16 concurrent", perSecond, "/s"));
                figures.Add(new Figure("peer CPU time per session, 16 concurrent", cpuMs, "ms"));
            }

            if (BeginPart(Gossip))
            {
                using var pair = await GossipFigures.SubscribeAsync(provider, caller, cancellationToken);
                figures.AddRange((await GossipFigures.MeasureAsync([pair], cancellationToken))[0]);
            }

            return figures;
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    // The pauses give the embedding model time to load in the background.
    private static async Task UseLessonsAsync(ChildPeer peer, CancellationToken cancellationToken)
    {
        for (var i = 0; i < 20; i++)
        {
            await peer.Api.CallAsync("lessons.add", new JsonObject { ["text"] = $"Set TZ=UTC for the tests of service{i}." }, cancellationToken);
            await peer.Api.CallAsync("learning.recall", new JsonObject { ["query"] = $"service{i} fails in another time zone" }, cancellationToken);
            await Task.Delay(TimeSpan.FromMilliseconds(100), cancellationToken);
        }
    }

    public static double GetWorkingSetMiB(ChildPeer peer)
    {
        using var process = Process.GetProcessById(peer.ProcessId);
        return process.WorkingSet64 / (1024.0 * 1024.0);
    }

    public static double GetCpuMs(ChildPeer peer)
    {
        using var process = Process.GetProcessById(peer.ProcessId);
        return process.TotalProcessorTime.TotalMilliseconds;
    }

    public static async Task<(double PerSecond, double ProcessorMs)> MeasureSessionsAsync(
        ChildPeer peer,
        int workers,
        TimeSpan duration,
        CancellationToken cancellationToken
    )
    {
        async Task RunSessionAsync()
        {
            var session = await peer.Api.CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 1 } }, cancellationToken);
            await peer.Api.CallAsync("state.end", new JsonObject { ["sessionId"] = session!["id"]!.DeepClone() }, cancellationToken);
        }

        for (var i = 0; i < Warmup / 2; i++)
        {
            await RunSessionAsync();
        }

        var (before, clock) = (GetCpuMs(peer), Stopwatch.StartNew());
        var counts = await Task.WhenAll(
            Enumerable
                .Range(0, workers)
                .Select(async _ =>
                {
                    var count = 0;
                    while (clock.Elapsed < duration)
                    {
                        await RunSessionAsync();
                        count++;
                    }

                    return count;
                })
        );
        return (counts.Sum() / clock.Elapsed.TotalSeconds, (GetCpuMs(peer) - before) / counts.Sum());
    }

    public static Task<string> RegisterAsync(ChildPeer peer, string name, string folder, decimal price, CancellationToken cancellationToken)
    {
        var search = new JsonObject
        {
            ["type"] = "builtin",
            ["tool"] = "docs-search",
            ["folder"] = folder,
        };
        return RegisterAsync(peer, name, search, price, cancellationToken);
    }

    public static async Task<string> RegisterAsync(ChildPeer peer, string name, JsonObject provider, decimal price, CancellationToken cancellationToken)
    {
        var registered = await peer.Api.CallAsync(
            "tool.register",
            new JsonObject
            {
                ["name"] = name,
                ["description"] = "Full-text search.",
                ["capabilities"] = new JsonArray(name),
                ["inputSchema"] = JsonNode.Parse("""{"type":"object","required":["query"],"properties":{"query":{"type":"string"}}}"""),
                ["price"] = price,
                ["provider"] = provider,
                ["audience"] = "public",
            },
            cancellationToken
        );
        return registered!["toolId"]!.GetValue<string>();
    }

    public static async Task DiscoverAsync(ChildPeer peer, string toolId, CancellationToken cancellationToken)
    {
        var clock = Stopwatch.StartNew();
        while (clock.Elapsed < TimeSpan.FromSeconds(20))
        {
            var found = await peer.Api.CallAsync(
                "tool.discover",
                new JsonObject { ["query"] = toolId[(toolId.IndexOf('/', StringComparison.Ordinal) + 1)..] },
                cancellationToken
            );
            if (found!.AsArray().Any(t => t!["id"]!.GetValue<string>() == toolId))
            {
                return;
            }
        }

        throw new TimeoutException($"{toolId} was not discovered within 20 s.");
    }

    public static async Task<IReadOnlyList<Figure>> MeasureInvokeAsync(ChildPeer peer, string name, string toolId, CancellationToken cancellationToken)
    {
        var session = await BeginSessionAsync(peer, cancellationToken);
        var latencies = new Latencies();
        for (var i = 0; i < Warmup + Calls; i++)
        {
            var start = Stopwatch.GetTimestamp();
            await InvokeOnceAsync(peer, toolId, session, i, cancellationToken);
            if (i >= Warmup)
            {
                latencies.Add(Stopwatch.GetElapsedTime(start));
            }
        }

        await peer.Api.CallAsync("state.end", new JsonObject { ["sessionId"] = session }, cancellationToken);
        return [new Figure(name + ", p50", latencies.Percentile(0.5), "ms"), new Figure(name + ", p99", latencies.Percentile(0.99), "ms")];
    }

    public static async Task<string> BeginSessionAsync(ChildPeer peer, CancellationToken cancellationToken)
    {
        var budget = new JsonObject { ["budget"] = new JsonObject { ["max"] = 100 } };
        return (await peer.Api.CallAsync("state.begin", budget, cancellationToken))!["id"]!.GetValue<string>();
    }

    public static async Task InvokeOnceAsync(ChildPeer peer, string toolId, string session, int number, CancellationToken cancellationToken)
    {
        var call = new JsonObject
        {
            ["toolId"] = toolId,
            ["params"] = new JsonObject { ["query"] = "fox " + number },
            ["sessionId"] = session,
        };
        var result = await peer.Api.CallAsync("tool.invoke", call, cancellationToken);
        if (!result!["ok"]!.GetValue<bool>())
        {
            throw new InvalidOperationException($"{toolId} failed: {result.ToJsonString()}");
        }
    }

    /// <summary>Measures the throughput of concurrent paid calls. Each caller has its own session, and all vouchers belong to one channel.</summary>
    public static async Task<Figure> MeasurePaidThroughputAsync(ChildPeer peer, string toolId, int callsPerCaller, CancellationToken cancellationToken)
    {
        var sessions = await Task.WhenAll(Enumerable.Range(0, ConcurrentPaidCallers).Select(_ => BeginSessionAsync(peer, cancellationToken)));
        var clock = Stopwatch.StartNew();
        await Task.WhenAll(
            sessions.Select(async session =>
            {
                for (var i = 0; i < callsPerCaller; i++)
                {
                    await InvokeOnceAsync(peer, toolId, session, i, cancellationToken);
                }
            })
        );
        return new Figure(
            $"paid calls in sessions, {ConcurrentPaidCallers} concurrent",
            ConcurrentPaidCallers * callsPerCaller / clock.Elapsed.TotalSeconds,
            "/s"
        );
    }
}
