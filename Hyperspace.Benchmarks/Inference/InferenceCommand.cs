using System.CommandLine;
using System.Diagnostics;
using System.Net.Http.Json;
using System.Text.Json.Nodes;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Host.Cli.Demo;
using Hyperspace.Tests;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Benchmarks.Inference;

/// <summary>Compares paid model requests through two peers with the backend alone, Portkey's gateway and <c>tool.stream</c>. The routes take turns.</summary>
internal static class InferenceCommand
{
    private const string Folder = "gateway-bench";
    private const int FirstTokenRequests = 100;

    private static readonly InferenceLoad[] Loads =
    [
        new("1 stream at 100 tokens/s", 1, 400, 10),
        new("16 streams at 50 tokens/s", 16, 300, 20),
        new("1 stream without a pause", 1, 5000, 0),
    ];

    public static Command Create(Option<bool> json)
    {
        var rounds = new Option<int>("--rounds") { Description = "The number of turns of each route. Results are medians.", DefaultValueFactory = _ => 3 };
        var command = new Command("inference", "Compare paid model requests with the backend alone, Portkey's gateway and tool.stream. Needs Linux.") { rounds };
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                var directory = Directory.CreateTempSubdirectory("hyperspace-inference-");
                try
                {
                    var report = new FigureReport(await RunAsync(directory.FullName, parsed.GetValue(rounds), cancellationToken));
                    Console.Out.WriteLine(parsed.GetValue(json) ? report.ToJson() : report.ToMarkdown());
                    return 0;
                }
                finally
                {
                    directory.Delete(recursive: true);
                }
            }
        );
        return command;
    }

    private static async Task<List<Figure>> RunAsync(string directory, int rounds, CancellationToken cancellationToken)
    {
        if (await NpmFolder.InstallAsync(Folder) is { } reason)
        {
            throw new InvalidOperationException(reason);
        }

        await using var backend = await PacedBackend.StartAsync();
        await using var seller = await ChildPeer.StartAsync(new("seller", Path.Combine(directory, "seller")), cancellationToken);
        await using var buyer = await ChildPeer.StartAsync(new("buyer", Path.Combine(directory, "buyer")), cancellationToken);
        await TestCircles.CreateAsync([seller.Api, buyer.Api]);
        var (url, port) = (backend.Urls.First(), PaidPair.FreePort());
        await seller.Api.CallAsync("models.sell", new JsonObject { ["backend"] = url, ["priceIn"] = 1, ["priceOut"] = 1, ["concurrency"] = 16 }, cancellationToken);
        var provider = new JsonObject { ["type"] = "http", ["url"] = $"{url}/v1/chat/completions" };
        await seller.Api.CallAsync("tool.register", new JsonObject { ["name"] = "chat", ["description"] = "Chats.", ["price"] = 1, ["perTokens"] = 1_000_000, ["provider"] = provider }, cancellationToken);
        var session = (string)(await buyer.Api.CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 5 } }, cancellationToken))!["id"]!;

        using var http = new HttpClient { DefaultRequestHeaders = { Authorization = new("Bearer", buyer.Token.Trim()) } };
        using var gateway = Process.Start(new ProcessStartInfo("node", [Path.Combine(NpmFolder.PathOf(Folder), "start.mjs"), "--headless", $"--port={port}"]) { RedirectStandardOutput = true })!;
        try
        {
            while (await gateway.StandardOutput.ReadLineAsync(cancellationToken) is { } line && !line.Contains("Ready", StringComparison.Ordinal)) { }

            int[] peers = [seller.ProcessId, buyer.ProcessId];
            var mesh = new InferenceRoute(http, peers, chat => Post($"{buyer.ApiUrl}v1/chat/completions", chat));
            var figures = await MeasureAsync(
                rounds,
                new(http, [], chat => Post($"{url}/v1/chat/completions", chat)),
                new(http, [gateway.Id], chat => Post($"http://127.0.0.1:{port}/v1/chat/completions", chat, ("x-portkey-provider", "openai"), ("x-portkey-custom-host", $"{url}/v1"))),
                new(http, peers, chat => Post($"{buyer.ApiUrl}rpc", CreateToolCall(chat), ("Accept", "application/x-ndjson"))),
                mesh
            );

            var due = ((mesh.Totals.Requests * PacedBackend.InputTokens) + mesh.Totals.Tokens) / 1_000_000m;
            await Eventually.PollAsync(
                () => seller.Api.CallAsync("ledger.income", cancellationToken: cancellationToken),
                income => income!.AsArray().Any(sum => (string?)sum!["name"] == "model:m" && (decimal)sum["amount"]! == due)
            );
            return figures;
        }
        finally
        {
            gateway.Kill();
        }

        JsonObject CreateToolCall(JsonObject chat)
        {
            var call = new JsonObject { ["toolId"] = $"{seller.PeerId}/chat", ["sessionId"] = session, ["maxCost"] = 0.01m, ["maxPrice"] = 1, ["perTokens"] = 1_000_000, ["params"] = chat };
            return new JsonObject { ["jsonrpc"] = "2.0", ["id"] = 1, ["method"] = "tool.stream", ["params"] = call };
        }
    }

    private static async Task<List<Figure>> MeasureAsync(int rounds, InferenceRoute direct, InferenceRoute gateway, InferenceRoute tool, InferenceRoute mesh)
    {
        InferenceRoute[] routes = [direct, gateway, tool, mesh];
        var (firstTokens, results) = (new List<(InferenceRoute Route, double Ms)>(), new List<(InferenceRoute Route, InferenceLoad Load, LoadResult Result)>());

        // Round 0 warms up the JIT compilers.
        foreach (var (round, route) in Enumerable.Range(0, rounds + 1).SelectMany(round => routes.Select(route => (round, route))))
        {
            await Console.Error.WriteLineAsync($"round {round} of {rounds}, route {Array.IndexOf(routes, route) + 1} of {routes.Length}");
            for (var n = 0; n < FirstTokenRequests; n++)
            {
                var milliseconds = await route.StreamAsync(2, 5);
                firstTokens.AddRange(round == 0 ? [] : [(route, milliseconds)]);
            }

            foreach (var load in Loads)
            {
                var result = await route.RunAsync(load);
                results.AddRange(round == 0 ? [] : [(route, load, result)]);
            }
        }

        double Added(InferenceRoute route) => Median(firstTokens.Where(f => f.Route == route).Select(f => f.Ms)) - Median(firstTokens.Where(f => f.Route == direct).Select(f => f.Ms));
        List<Figure> figures = [new("added time to first token, both peers", Added(mesh), "ms", Added(gateway), "Portkey", RatioAtMost: 0.25)];
        foreach (var load in Loads)
        {
            double Get(InferenceRoute route, Func<LoadResult, double> value) => Median(results.Where(r => r.Route == route && r.Load == load).Select(r => value(r.Result)));
            double? Target(double ratio) => load.IntervalMs > 0 ? ratio : null;
            figures.Add(new($"{load.Name}: throughput", Get(mesh, r => r.TokensPerSecond), "tokens/s", Get(direct, r => r.TokensPerSecond), "backend", RatioAtLeast: Target(0.97)));
            figures.AddRange(
                ((string[])["seller", "buyer"]).Select((side, i) =>
                    new Figure($"{load.Name}: {side}'s CPU per token", Get(mesh, r => r.CpuMicrosecondsPerToken[i]), "µs", Get(gateway, r => r.CpuMicrosecondsPerToken[0]), "Portkey", RatioAtMost: Target(1))
                )
            );
            figures.Add(new($"{load.Name}: disk writes per token", Get(mesh, r => r.DiskBytesPerToken), "B", Get(tool, r => r.DiskBytesPerToken), "tool.stream", RatioAtMost: Target(0.05)));
        }

        return figures;
    }

    private static double Median(IEnumerable<double> values) => values.Order().ToList() is var sorted ? sorted[sorted.Count / 2] : 0;

    private static HttpRequestMessage Post(string url, JsonObject body, params (string Name, string Value)[] headers)
    {
        var request = new HttpRequestMessage(HttpMethod.Post, url) { Content = JsonContent.Create(body) };
        Array.ForEach(headers, header => request.Headers.Add(header.Name, header.Value));
        return request;
    }
}
