using System.Net;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests HTTP 402 sales at a member's own port, on a local chain.</summary>
[Collection(PostgresCollection.Name)]
[Nightly]
public class MemberHttpSalesTests(PostgresServer server, PayClients clients) : IClassFixture<PayClients>
{
    private const ulong Price = 1000;

    [ThoroughFact]
    public async Task Member_serves_vouchers_once_at_the_current_price_and_forwards_other_requests()
    {
        Skip.If(await LocalChain.GetSkipReasonAsync() is not null, "No local chain is available.");
        await using var chain = await LocalChain.StartBaseAsync();
        await using var cluster = await LocalCluster.StartAsync(server, [chain.Options], new PayOptions { Listen = new(IPAddress.Loopback, 0) });
        var (gateway, listen) = (cluster.Gateway, new IPEndPoint(IPAddress.Loopback, PaidPair.FreePort()));
        var member = await cluster.JoinAsync(options => options with { Pay = new PayOptions { Listen = listen } });
        var (atMember, atLeader) = (new Uri($"http://{listen}/pay/count"), new Uri(gateway.Process.PayUrl!, "/pay/count"));
        var buyer = new BatchBuyer("cluster", chain.Options, gateway.Wallet, gateway.Wallet);
        await chain.MintAsync(buyer.Terms.Payer.Memory, 1_000_000);
        await chain.CallRpcAsync("anvil_setBalance", Hex.Encode(gateway.Wallet.Span), "0xde0b6b3a7640000");
        using var http = new HttpClient();
        await Eventually.TrueAsync(async () =>
        {
            using var challenge = await http.GetAsync(atMember);
            var offers = JsonNode.Parse(Convert.FromBase64String(challenge.Headers.GetValues("PAYMENT-REQUIRED").Single()))!["accepts"]!.AsArray();
            return offers.Any(offer => (string?)offer!["scheme"] == "batch-settlement");
        });

        // The unmodified x402 client deposits with its first call, which the leader serves.
        var steps = Enumerable.Range(1, 3).Select(number => new { call = $$"""{"number":{{number}}}""" });
        await clients.RunAsync(
            "batch-client.mjs",
            new
            {
                url = atMember,
                rpc = chain.Options.RpcUrl,
                privateKey = buyer.PrivateKey,
                steps,
            }
        );
        Assert.Equal((3, 2), (cluster.Tool.Served, member.Status.ServedCallCount));

        var copies = await Task.WhenAll(Enumerable.Range(0, 8).Select(i => PayAsync(i % 2 == 0 ? atMember : atLeader, buyer.Voucher(4 * Price), "same")));
        Assert.Equal(200, Assert.Single(copies.Distinct()).Status);

        await gateway.OfferAsync("count", new JsonObject { ["type"] = "http", ["url"] = cluster.Tool.Url.ToString() }, 2 * LocalCluster.Price);
        Assert.Equal(402, (await PayAsync(atMember, buyer.Voucher(5 * Price))).Status);
        Assert.Equal((4, 4 * LocalCluster.Price), (cluster.Tool.Served, await gateway.SumAsync("payee", "spent")));
        Assert.Contains("\"list\"", await http.GetStringAsync(new Uri(atMember, "/v1/models")), StringComparison.Ordinal);

        // The member leaves during a call, so the channel's lock is free while the tool still runs.
        await gateway.OfferAsync("count", new JsonObject { ["type"] = "http", ["url"] = cluster.Tool.Url.ToString() });
        await cluster.WaitForReplicationAsync(member);
        using var gate = cluster.Tool.Close();
        var interrupted = PayAsync(atMember, buyer.Voucher(5 * Price), "interrupted");
        await gate.Reached;
        await member.LeaveAsync();
        await ((Task)interrupted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        gate.Open();
        await Eventually.TrueAsync(() => cluster.Tool.Served == 5);
        var retry = await Eventually.PollAsync(() => PayAsync(atLeader, buyer.Voucher(5 * Price), "interrupted"), response => response.Status is 200 or 409);
        Assert.Equal(5, cluster.Tool.Served);

        // Between two leases, the member forwards the call to the leader, which completes it.
        Assert.Equal((retry.Status == 409 ? 4 : 5) * LocalCluster.Price, await gateway.SumAsync("payee", "spent"));

        await Assert.ThrowsAsync<HttpRequestException>(() => http.GetAsync(atMember));
        Assert.Null(member.JoinProblem);

        Task<(int Status, string Body)> PayAsync(Uri url, JsonObject payload, string? key = null) =>
            BatchBuyer.PostAsync(http, url, """{"number":4}""", payload, Price, key);
    }
}
