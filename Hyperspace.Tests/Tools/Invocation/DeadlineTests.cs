using System.Text.Json.Nodes;
using Hyperspace.Tests.Host;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>Tests a tool that runs past its caller's deadline, with two full peers connected over loopback.</summary>
public class DeadlineTests(PaidPeerFixture payee, PeerProcessFixture payer) : IClassFixture<PaidPeerFixture>, IClassFixture<PeerProcessFixture>
{
    [ThoroughFact]
    public async Task Call_that_times_out_after_payment_is_charged_once_on_both_peers()
    {
        await CallAsync("node.connect", new JsonObject { ["multiaddr"] = payee.Peer.Address.ToString() });
        var session = (await CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 1 } }))["id"]!.GetValue<string>();
        var served = payee.Tool.Served;
        using var gate = payee.Tool.Close();
        var call = InvokeAsync(session, CountingTool.ShortDeadlineMs);
        await gate.Reached;

        // The next call is paid while the tool is still running, because the channel does not wait for slow tools.
        var next = InvokeAsync(session, CountingTool.ShortDeadlineMs);
        await Eventually.TrueAsync(async () => (await GetChannelTotalsAsync(payee.Peer, "payee")).Accepted == 0.002m);
        foreach (var result in await Task.WhenAll(call, next))
        {
            Assert.Equal((false, 0.001m), (result["ok"]!.GetValue<bool>(), result["cost"]!.GetValue<decimal>()));
            Assert.StartsWith("TIMEOUT", result["error"]!.GetValue<string>(), StringComparison.Ordinal);
        }

        var budget = (await CallAsync("state.get", new JsonObject { ["sessionId"] = session }))["budget"]!;
        Assert.Equal((0.002m, 0m), (budget["spent"]!.GetValue<decimal>(), budget["reserved"]!.GetValue<decimal>()));
        Assert.Equal((0.002m, false), await GetChannelTotalsAsync(payer, "payer"));
        Assert.Equal(0.002m, (await GetChannelTotalsAsync(payee.Peer, "payee")).Accepted);

        // Paid calls run to completion.
        gate.Open();
        await Eventually.TrueAsync(() => payee.Tool.Served == served + 2);
    }

    private static async Task<(decimal Accepted, bool InFlight)> GetChannelTotalsAsync(PeerProcessFixture peer, string side)
    {
        var channels = (await peer.CallAsync("micropayments.channel.list"))["result"]!.AsArray().Where(c => c!["side"]!.GetValue<string>() == side).ToList();
        return (channels.Sum(c => c!["accepted"]!.GetValue<decimal>()), channels.Any(c => c!["inFlight"]?.GetValue<bool>() ?? false));
    }

    private Task<JsonNode> InvokeAsync(string session, int timeoutMs) =>
        CallAsync(
            "tool.invoke",
            new JsonObject
            {
                ["toolId"] = $"{payee.PeerId}/count",
                ["params"] = new JsonObject(),
                ["sessionId"] = session,
                ["maxPrice"] = 0.001m,
                ["timeoutMs"] = timeoutMs,
            }
        );

    private async Task<JsonNode> CallAsync(string method, JsonObject parameters)
    {
        var reply = await payer.CallAsync(method, parameters);
        return reply["result"] ?? throw new InvalidOperationException(reply.ToJsonString());
    }
}
