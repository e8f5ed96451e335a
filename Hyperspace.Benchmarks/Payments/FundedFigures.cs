using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Benchmarks.Speed;
using Hyperspace.Tests;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Benchmarks.Payments;

/// <summary>
/// Compares warm paid calls on a funded channel with calls on credit. One seller serves two strangers in alternation, and only one of them has USDC.
/// </summary>
internal static class FundedFigures
{
    private const int CallsPerSession = 100;

    public static async Task<IReadOnlyList<Figure>> MeasureAsync(CancellationToken cancellationToken)
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-bench-");
        try
        {
            await using var chain = await LocalChain.StartBaseAsync();
            await using var facilitator = await Facilitator.StartAsync(chain);
            await using var tool = await CountingTool.StartAsync();
            var chains = Path.Combine(directory.FullName, "chains.json");
            await File.WriteAllTextAsync(chains, chain.BaseChainsFile(facilitator.Url), cancellationToken);
            Task<ChildPeer> StartAsync(string name, string? bootstrap, params string[] arguments) =>
                ChildPeer.StartAsync(new ChildPeerOptions(name, Path.Combine(directory.FullName, name), bootstrap, Arguments: arguments), cancellationToken);

            await using var seller = await StartAsync("seller", null, "--chains", chains);
            await using var funded = await StartAsync("funded", seller.Listen, "--chains", chains);
            await using var credit = await StartAsync("credit", seller.Listen);
            await chain.MintAsync(Convert.FromHexString((await funded.Api.CallAsync("wallet.get"))!["address"]!.GetValue<string>().AsSpan(2)), 10_000_000);
            var registration = new JsonObject
            {
                ["name"] = "count",
                ["description"] = "For the benchmark.",
                ["inputSchema"] = new JsonObject { ["type"] = "object" },
                ["price"] = 0.00001m,
                ["provider"] = new JsonObject { ["type"] = "http", ["url"] = tool.Url.ToString() },
                ["audience"] = "public",
            };
            var toolId = (await seller.Api.CallAsync("tool.register", registration))!["toolId"]!.GetValue<string>();

            var latencies = await InterleavedRunner.MeasureAsync([CreateCaller(funded, toolId), CreateCaller(credit, toolId)], cancellationToken);
            if (await chain.TokensOfAsync(BatchContract.Address) == 0)
            {
                throw new InvalidOperationException("The funded buyer made no deposit, so both buyers paid on credit.");
            }

            return
            [
                new("paid call on a funded channel, p50", latencies[0].Percentile(0.5), "ms", latencies[1].Percentile(0.5), "on credit", RatioAtMost: 1.05),
                new("paid call on a funded channel, p99", latencies[0].Percentile(0.99), "ms", latencies[1].Percentile(0.99), "on credit"),
            ];
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    private static Func<int, Task> CreateCaller(ChildPeer buyer, string toolId)
    {
        string? session = null;
        return async number =>
        {
            if (number % CallsPerSession == 0)
            {
                session = (await buyer.Api.CallAsync("state.begin", new JsonObject { ["budget"] = 1 }))!["id"]!.GetValue<string>();
            }

            await buyer.Api.CallAsync(
                "tool.invoke",
                new JsonObject
                {
                    ["toolId"] = toolId,
                    ["params"] = new JsonObject { ["number"] = number },
                    ["sessionId"] = session,
                    ["maxPrice"] = 0.00001m,
                }
            );
        };
    }
}
