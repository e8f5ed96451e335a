using System.Diagnostics;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Tests.Clusters;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Benchmarks.Clusters;

/// <summary>
/// Measures the CPU time of selling a stateless MCP tool to x402 <c>batch-settlement</c> clients, with one process and with three. A sale is a challenge
/// followed by a paid request. In the cluster, the buyers connect to the two followers.
/// </summary>
internal sealed class HttpSalesPart(LocalPostgres server, Action<string> progress, string? program)
{
    private const int Buyers = 8;
    private const ulong Price = 10;
    private static readonly TimeSpan Duration = TimeSpan.FromSeconds(8);

    public async Task<FigureReport> RunAsync(CancellationToken cancellationToken)
    {
        progress("installing and starting the chain");
        await using var chain = await LocalChain.StartBaseAsync();
        var chains = Path.GetTempFileName();
        try
        {
            await File.WriteAllTextAsync(chains, chain.BaseChainsFile(), cancellationToken);
            var (one, three) = (await MeasureAsync(chain, chains, 0, cancellationToken), await MeasureAsync(chain, chains, 2, cancellationToken));
            return new FigureReport([
                new("HTTP sales, three processes", three.PerSecond, "/s", one.PerSecond, "one process"),
                new("leader CPU time per HTTP sale, three processes", three.LeaderMs, "ms", one.LeaderMs, "one process", RatioAtMost: 0.1),
                new("follower CPU time per HTTP sale", three.FollowersMs, "ms"),
            ]);
        }
        finally
        {
            File.Delete(chains);
        }
    }

    private async Task<(double PerSecond, double LeaderMs, double FollowersMs)> MeasureAsync(
        LocalChain chain,
        string chains,
        int followers,
        CancellationToken stop
    )
    {
        progress($"{followers} followers: starting the leader");
        var (database, urls) = (await server.CreateDatabaseAsync(), new List<Uri>());
        var leader = CreateEnvironment();
        await using var pair = await PaidPair.StartAsync(side => side == "payee" ? leader : new Dictionary<string, string>(), program, program);
        await SharedToolsPart.RegisterAsync(pair.Payee, Price / 1_000_000m, stop);
        progress($"{followers} followers: waiting for the followers");
        await using var processes = await ClusterProcesses.StartAsync(pair, database, followers, createEnvironment: CreateEnvironment);
        await processes.WaitForFollowersAsync();

        progress($"{followers} followers: depositing");
        var wallet = Hex.Parse((await pair.Payee.Api.CallAsync("wallet.get"))!["address"]!.GetValue<string>());
        await chain.CallRpcAsync("anvil_setBalance", Hex.Encode(wallet), "0xde0b6b3a7640000");
        var buyers = Enumerable.Range(0, Buyers).Select(i => new BatchBuyer($"{followers}-{i}", chain.Options, wallet, wallet)).ToList();
        var spent = new ulong[Buyers];
        using var http = new HttpClient();
        foreach (var (i, buyer) in buyers.Index())
        {
            await chain.MintAsync(buyer.Terms.Payer.Memory, 1_000_000);
            await PostAsync(i, buyer.Deposit(1_000_000, spent[i] += Price), 200);
        }

        // The first period warms up the JIT. The queries make the ledger post every sale so far, so that this deferred work is counted.
        progress($"{followers} followers: buying");
        await BuyAsync();
        await pair.Payee.Api.CallAsync("ledger.balances", [], stop);
        var (leaderBefore, followersBefore) = (LoopScenario.GetCpuMs(pair.Payee), await processes.GetFollowerCpuMsAsync());
        var sales = await BuyAsync();
        await pair.Payee.Api.CallAsync("ledger.balances", [], stop);
        progress($"{followers} followers: stopping after {sales} sales");
        return (
            sales / Duration.TotalSeconds,
            (LoopScenario.GetCpuMs(pair.Payee) - leaderBefore) / sales,
            (await processes.GetFollowerCpuMsAsync() - followersBefore) / sales
        );

        Dictionary<string, string> CreateEnvironment()
        {
            urls.Add(new Uri($"http://127.0.0.1:{PaidPair.FreePort()}/pay/working.compute"));
            return new(ClusterProcesses.CreateEnvironment(database))
            {
                ["HYPERSPACE_CHAINS"] = chains,
                ["HYPERSPACE_PAY_LISTEN"] = urls[^1].Authority,
                ["HYPERSPACE_PAY_RATE"] = "100000",
                ["HYPERSPACE_EMBEDDER"] = "none",

                // Background recompilation would outlast the warm-up and count as the cost of sales.
                ["DOTNET_TieredCompilation"] = "0",
            };
        }

        async Task<int> BuyAsync()
        {
            var (clock, count) = (Stopwatch.StartNew(), 0);
            await Task.WhenAll(
                buyers.Select(
                    async (buyer, i) =>
                    {
                        for (; clock.Elapsed < Duration; Interlocked.Increment(ref count))
                        {
                            stop.ThrowIfCancellationRequested();
                            await PostAsync(i, null, 402);
                            await PostAsync(i, buyer.Voucher(spent[i] += Price), 200);
                        }
                    }
                )
            );
            return count;
        }

        async Task PostAsync(int buyer, JsonObject? payload, int expected)
        {
            var (status, body) = await BatchBuyer.PostAsync(http, urls[followers == 0 ? 0 : 1 + (buyer % followers)], """{"rounds":1}""", payload, Price);
            if (status != expected)
            {
                throw new InvalidOperationException($"Expected status {expected}, but got {status}: {body}");
            }
        }
    }
}
