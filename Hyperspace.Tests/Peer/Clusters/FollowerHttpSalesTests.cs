using System.Net;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests HTTP 402 sales at a follower's own port, on a local chain.</summary>
[Collection(PostgresCollection.Name)]
[Nightly]
public class FollowerHttpSalesTests(PostgresServer server, PayClients clients) : IClassFixture<PayClients>
{
    private const ulong Price = 1000;

    [ThoroughFact]
    public async Task Follower_serves_vouchers_once_at_the_current_price_and_forwards_other_requests()
    {
        Skip.If(await LocalChain.GetSkipReasonAsync() is not null, "No local chain is available.");
        await using var chain = await LocalChain.StartBaseAsync();
        await using var cluster = await LocalCluster.StartAsync(server, [chain.Options], new PayOptions { Listen = new(IPAddress.Loopback, 0) });
        var (leader, listen) = (cluster.Leader, new IPEndPoint(IPAddress.Loopback, PaidPair.FreePort()));
        var follower = await cluster.JoinAsync(options => options with { Pay = new PayOptions { Listen = listen } });
        var (atFollower, atLeader) = (new Uri($"http://{listen}/pay/count"), new Uri(leader.Process.PayUrl!, "/pay/count"));
        var buyer = new BatchBuyer("cluster", chain.Options, leader.Wallet, leader.Wallet);
        await chain.MintAsync(buyer.Terms.Payer.Memory, 1_000_000);
        await chain.CallRpcAsync("anvil_setBalance", Hex.Encode(leader.Wallet.Span), "0xde0b6b3a7640000");
        using var http = new HttpClient();
        await Eventually.TrueAsync(async () =>
        {
            using var challenge = await http.GetAsync(atFollower);
            var offers = JsonNode.Parse(Convert.FromBase64String(challenge.Headers.GetValues("PAYMENT-REQUIRED").Single()))!["accepts"]!.AsArray();
            return offers.Any(offer => (string?)offer!["scheme"] == "batch-settlement");
        });

        // The unmodified x402 client deposits with its first call, which the leader serves.
        var steps = Enumerable.Range(1, 3).Select(number => new { call = $$"""{"number":{{number}}}""" });
        await clients.RunAsync(
            "batch-client.mjs",
            new
            {
                url = atFollower,
                rpc = chain.AnvilUrl,
                privateKey = buyer.PrivateKey,
                steps,
            }
        );
        Assert.Equal((3, 2), (cluster.Tool.Served, follower.Status.ServedCallCount));

        var copies = await Task.WhenAll(Enumerable.Range(0, 8).Select(i => PayAsync(i % 2 == 0 ? atFollower : atLeader, buyer.Voucher(4 * Price), "same")));
        Assert.Equal(200, Assert.Single(copies.Distinct()).Status);

        await leader.OfferAsync("count", new JsonObject { ["type"] = "http", ["url"] = cluster.Tool.Url.ToString() }, 2 * LocalCluster.Price);
        Assert.Equal(402, (await PayAsync(atFollower, buyer.Voucher(5 * Price))).Status);
        Assert.Equal((4, 4 * LocalCluster.Price), (cluster.Tool.Served, await leader.SumAsync("payee", "spent")));
        Assert.Contains("\"list\"", await http.GetStringAsync(new Uri(atFollower, "/v1/models")), StringComparison.Ordinal);

        // The follower leaves during a call, so the channel's lock is free while the tool still runs.
        await leader.OfferAsync("count", new JsonObject { ["type"] = "http", ["url"] = cluster.Tool.Url.ToString() });
        await cluster.WaitForReplicationAsync(follower);
        using var gate = cluster.Tool.Close();
        var interrupted = PayAsync(atFollower, buyer.Voucher(5 * Price), "interrupted");
        await gate.Reached;
        await follower.LeaveAsync();
        await ((Task)interrupted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        gate.Open();
        await Eventually.TrueAsync(() => cluster.Tool.Served == 5);
        var retry = await Eventually.PollAsync(() => PayAsync(atLeader, buyer.Voucher(5 * Price), "interrupted"), response => response.Status is 200 or 409);
        Assert.Equal(5, cluster.Tool.Served);

        // Between two leases, the follower forwards the call to the leader, which completes it.
        Assert.Equal((retry.Status == 409 ? 4 : 5) * LocalCluster.Price, await leader.SumAsync("payee", "spent"));

        await Assert.ThrowsAsync<HttpRequestException>(() => http.GetAsync(atFollower));
        Assert.Null(follower.JoinProblem);

        Task<(int Status, string Body)> PayAsync(Uri url, JsonObject payload, string? key = null) =>
            BatchBuyer.PostAsync(http, url, """{"number":4}""", payload, Price, key);
    }
}
