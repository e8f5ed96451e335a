using System.Text.Json.Nodes;
using Hyperspace.Tests.Host;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>Tests a tool that runs past its caller's deadline, with two full peers connected over loopback.</summary>
public class DeadlineTests(PaidPeerFixture payee, PeerProcessFixture payer) : IClassFixture<PaidPeerFixture>, IClassFixture<PeerProcessFixture>
{
    [ThoroughFact]
    public async Task Call_to_a_tool_that_never_answers_is_refunded_on_both_peers()
    {
        await CallAsync("node.connect", new JsonObject { ["multiaddr"] = payee.Peer.Address.ToString() });
        var session = (await CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 1 } }))["id"]!.GetValue<string>();
        using var gate = payee.Tool.Close();
        var call = InvokeAsync(session, CountingTool.ShortDeadlineMs);
        await gate.Reached;

        // The next call is paid while the tool is still running, because the channel does not wait for slow tools.
        var next = InvokeAsync(session, CountingTool.ShortDeadlineMs);
        await Eventually.TrueAsync(async () => (await GetChannelTotalsAsync(payee.Peer, "payee")).Accepted == 0.002m);
        foreach (var reply in await Task.WhenAll(call, next))
        {
            Assert.Contains("TIMEOUT", reply.ToJsonString(), StringComparison.Ordinal);
        }

        // The tool never answers, so only the cancellation can cause the refunds.
        await Eventually.PollAsync(
            async () => (await CallAsync("state.get", new JsonObject { ["sessionId"] = session }))["budget"]!,
            budget => (budget["spent"]!.GetValue<decimal>(), budget["reserved"]!.GetValue<decimal>()) == (0m, 0m)
        );
        Assert.Equal((0m, false), await GetChannelTotalsAsync(payer, "payer"));
        Assert.Equal(0.002m, (await payee.Peer.CallAsync("micropayments.channel.list"))["result"]![0]!["callRefunds"]!.GetValue<decimal>());
    }

    private static async Task<(decimal Accepted, bool InFlight)> GetChannelTotalsAsync(PeerProcessFixture peer, string side)
    {
        var channels = (await peer.CallAsync("micropayments.channel.list"))["result"]!.AsArray().Where(c => c!["side"]!.GetValue<string>() == side).ToList();
        return (channels.Sum(c => c!["accepted"]!.GetValue<decimal>()), channels.Any(c => c!["inFlight"]?.GetValue<bool>() ?? false));
    }

    private Task<JsonNode> InvokeAsync(string session, int timeoutMs) =>
        payer.CallAsync(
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
