using System.Diagnostics;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Benchmarks.Payments;
using Hyperspace.Contracts.Inference;
using Hyperspace.Tests.Inference;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Benchmarks.Inference;

/// <summary>Compares paid model requests through two peers with the backend alone, Portkey's gateway and <c>tool.stream</c>. The routes take turns.</summary>
/// <param name="parts">The names of the parts to run.</param>
/// <param name="rounds">The number of turns of each route.</param>
/// <param name="isQuick">Whether to shorten every load.</param>
/// <param name="log">Receives progress messages.</param>
internal sealed class InferenceScenario(IReadOnlyList<string> parts, int rounds, bool isQuick, Action<string> log)
{
    private const string Folder = "gateway-bench";
    private const string LlamaPart = "llama";

    private static readonly InferenceLoad FirstToken = new("first-token", "added time to first token", Streams: 1, Requests: 50, Tokens: 2, IntervalMs: 5);
    private static readonly InferenceLoad Unpaced = new("unpaced", "1 stream without a pause", Streams: 1, Requests: 5, Tokens: 1000, IntervalMs: 0);
    private static readonly InferenceLoad[] Loads =
    [
        FirstToken,
        new("single", "1 stream at 100 tokens/s", Streams: 1, Requests: 1, Tokens: 400, IntervalMs: 10),
        new("concurrent", "16 streams at 50 tokens/s", Streams: 16, Requests: 1, Tokens: 300, IntervalMs: 20),
        Unpaced,
    ];

    // Short requests warm up the code that runs per request, and long requests the code that runs per token and per voucher.
    private static readonly InferenceLoad[] Warmups =
    [
        FirstToken with
        {
            Streams = 4,
            Requests = 75,
        },
        Unpaced with
        {
            Streams = 4,
            Requests = 2,
            IntervalMs = 1,
        },
    ];

    public static IReadOnlyList<string> PartNames { get; } = [.. Loads.Select(load => load.Part), LlamaPart];

    public async Task<List<Figure>> RunAsync(string directory, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(rounds);
        using var http = new HttpClient();
        await using var backend = await PacedBackend.StartAsync();
        var url = new Uri(backend.Urls.First());
        var port = PaidPair.FreePort();
        await using var portkey = await StartPortkeyAsync(port, cancellationToken);

        // Each route has its own peers, so that deferred work, such as a journal checkpoint, is never charged to the other route.
        await using var modelPeers = await InferencePeers.StartAsync(http, Path.Combine(directory, "model"), cancellationToken);
        await using var toolPeers = await InferencePeers.StartAsync(http, Path.Combine(directory, "tool"), cancellationToken);
        var (direct, gateway) = (CreateDirect(url, PacedBackend.Model), CreateGateway(url, PacedBackend.Model));
        var tool = await toolPeers.SellToolAsync(url, PacedBackend.Model, cancellationToken);
        var mesh = await modelPeers.SellModelAsync(url, PacedBackend.Model, cancellationToken);

        InferenceRoute[] routes = [direct, gateway, tool, mesh];
        foreach (var route in routes)
        {
            log($"warming up: {route.Name}");
            foreach (var load in Warmups)
            {
                await route.RunAsync(Scale(load), cancellationToken);
            }
        }

        List<Figure> figures = [];
        foreach (var load in Loads.Where(load => parts.Contains(load.Part)))
        {
            var results = await TakeTurnsAsync(load, routes, cancellationToken);
            figures.AddRange(
                load == FirstToken
                    ? [CompareFirstTokens(load.Name, results[direct], results[gateway], results[mesh]) with { RatioAtMost = 0.25 }]
                    : CompareStreams(load, results[direct], results[gateway], results[tool], results[mesh])
            );
        }

        using var llama = parts.Contains(LlamaPart) ? await TryStartLlamaAsync() : null;
        if (llama is not null)
        {
            routes =
            [
                CreateDirect(llama.Url, LlamaPart),
                CreateGateway(llama.Url, LlamaPart),
                await modelPeers.SellModelAsync(llama.Url, LlamaPart, cancellationToken),
            ];
            var first = await TakeTurnsAsync(FirstToken with { Name = $"llama-server: {FirstToken.Name}", Requests = 20 }, routes, cancellationToken);
            var whole = await TakeTurnsAsync(Unpaced with { Name = "llama-server: throughput", Requests = 1 }, routes, cancellationToken);
            figures.Add(CompareFirstTokens($"llama-server: {FirstToken.Name}", first[routes[0]], first[routes[1]], first[routes[2]]));
            figures.Add(new("llama-server: throughput", whole[routes[2]].TokensPerSecond, "tokens/s", whole[routes[0]].TokensPerSecond, "backend"));
        }

        figures.Add(await modelPeers.CheckPaymentAsync());
        return figures;

        // llama-server announces keep-alive but closes the connection after each stream, so a request that reuses the connection can fail.
        InferenceRoute CreateDirect(Uri server, string model) =>
            new("backend", http, new Uri(server, InferenceRoute.ChatPath), model, []) { Headers = model == LlamaPart ? [("Connection", "close")] : [] };

        InferenceRoute CreateGateway(Uri server, string model) =>
            new("Portkey", http, new Uri($"http://127.0.0.1:{port}/{InferenceRoute.ChatPath}"), model, [portkey.ProcessId])
            {
                Headers = [("x-portkey-provider", "openai"), ("x-portkey-custom-host", $"{server}v1")],
            };
    }

    private static Figure CompareFirstTokens(string name, LoadResult direct, LoadResult gateway, LoadResult mesh) =>
        new($"{name}, both peers", mesh.FirstTokenMs - direct.FirstTokenMs, "ms", gateway.FirstTokenMs - direct.FirstTokenMs, "Portkey");

    private static IEnumerable<Figure> CompareStreams(InferenceLoad load, LoadResult direct, LoadResult gateway, LoadResult tool, LoadResult mesh)
    {
        // Otherwise, 0 of 0 bytes would meet the target.
        if (tool.DiskBytesPerToken == 0)
        {
            throw new InvalidOperationException($"No disk writes were counted in {Path.GetTempPath()}. Set TMPDIR to a directory on a disk.");
        }

        return
        [
            new($"{load.Name}: throughput", mesh.TokensPerSecond, "tokens/s", direct.TokensPerSecond, "backend", RatioAtLeast: Target(0.97)),
            CompareCpu("seller", 0),
            CompareCpu("buyer", 1),
            new($"{load.Name}: disk writes per token", mesh.DiskBytesPerToken, "B", tool.DiskBytesPerToken, "tool.stream", RatioAtMost: Target(0.05)),
        ];

        double? Target(double ratio) => load.IntervalMs > 0 ? ratio : null;

        Figure CompareCpu(string peer, int index) =>
            new(
                $"{load.Name}: {peer}'s CPU time per token",
                mesh.CpuMicrosecondsPerToken[index],
                "µs",
                gateway.CpuMicrosecondsPerToken[0],
                "Portkey",
                RatioAtMost: Target(1)
            );
    }

    private static async Task<NodeServer> StartPortkeyAsync(int port, CancellationToken cancellationToken)
    {
        if (await NpmFolder.InstallAsync(Folder) is { } reason)
        {
            throw new InvalidOperationException(reason);
        }

        var script = Path.Combine(NpmFolder.PathOf(Folder), "start.mjs");
        var process = Process.Start(new ProcessStartInfo("node", [script, "--headless", $"--port={port}"]) { RedirectStandardOutput = true })!;

        // The wait is not cancelable, so that the caller always receives the process and stops it.
        while (await process.StandardOutput.ReadLineAsync(CancellationToken.None) is { } line)
        {
            if (line.Contains("Ready", StringComparison.Ordinal))
            {
                _ = process.StandardOutput.ReadToEndAsync(cancellationToken);
                return new NodeServer(process, line);
            }
        }

        throw new InvalidOperationException("Portkey's gateway exited before it was ready.");
    }

    private async Task<RealModelServer?> TryStartLlamaAsync()
    {
        try
        {
            return await RealModelServer.StartAsync(BackendKind.LlamaCpp, new TinyModel(LlamaPart, " word") { IsEndless = true });
        }
        catch (SkipException e)
        {
            await Console.Error.WriteLineAsync($"Skipped the part '{LlamaPart}': {e.Message}");
            return null;
        }
    }

    private InferenceLoad Scale(InferenceLoad load) =>
        isQuick ? load with { Requests = Math.Max(1, load.Requests / 5), Tokens = Math.Max(2, load.Tokens / 5) } : load;

    /// <summary>Runs a load on each route in every round, and returns each route's medians.</summary>
    private async Task<Dictionary<InferenceRoute, LoadResult>> TakeTurnsAsync(InferenceLoad load, InferenceRoute[] routes, CancellationToken cancellationToken)
    {
        var results = routes.ToDictionary(route => route, _ => new List<LoadResult>());
        for (var round = 0; round < rounds; round++)
        {
            log($"{load.Name}: round {round + 1} of {rounds}");
            for (var turn = 0; turn < routes.Length; turn++)
            {
                // Rotate which route runs first.
                var route = routes[(round + turn) % routes.Length];
                results[route].Add(await route.RunAsync(Scale(load), cancellationToken));
            }
        }

        return results.ToDictionary(pair => pair.Key, pair => LoadResult.GetMedians(pair.Value));
    }
}
