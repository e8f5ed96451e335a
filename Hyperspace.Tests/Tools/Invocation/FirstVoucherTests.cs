using System.Text.Json.Nodes;
using Hyperspace.Tests.Host;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>Tests the first payment between two full peers. A deposit of 5 shows that the voucher's opening was accepted.</summary>
public sealed class FirstVoucherTests(PaidPeerFixture payee) : IClassFixture<PaidPeerFixture>, IAsyncLifetime
{
    private readonly PeerProcessFixture _payer = new();

    public Task InitializeAsync() => _payer.InitializeAsync();

    public Task DisposeAsync() => _payer.DisposeAsync();

    [Theory]
    [InlineData(10, 5)]
    [InlineData(0.5, 0.5)]
    public async Task Concurrent_first_calls_share_one_channel_within_the_granted_credit(decimal limit, decimal deposit)
    {
        await payee.Peer.CallAsync("ledger.limit", new JsonObject { ["peer"] = _payer.PeerId, ["limit"] = limit });
        await CallAsync("node.connect", new JsonObject { ["multiaddr"] = payee.Peer.Address.ToString() });
        var session = (await CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 1 } }))["id"]!.GetValue<string>();
        var served = payee.Tool.Served;
        var results = await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => InvokeAsync(session)));

        Assert.All(results, result => Assert.True(result["ok"]!.GetValue<bool>()));
        Assert.Equal(served + 8, payee.Tool.Served);
        var channel = Assert.Single((await CallAsync("micropayments.channel.list", [])).AsArray())!;
        Assert.Equal((deposit, 0.008m), (channel["deposit"]!.GetValue<decimal>(), channel["accepted"]!.GetValue<decimal>()));
        Assert.True((await CallAsync("ledger.audit", []))["ok"]!.GetValue<bool>());
    }

    private Task<JsonNode> InvokeAsync(string session) =>
        CallAsync(
            "tool.invoke",
            new JsonObject
            {
                ["toolId"] = $"{payee.PeerId}/count",
                ["params"] = new JsonObject(),
                ["sessionId"] = session,
                ["maxPrice"] = 0.001,
            }
        );

    private async Task<JsonNode> CallAsync(string method, JsonObject parameters)
    {
        var reply = await _payer.CallAsync(method, parameters);
        return reply["result"] ?? throw new InvalidOperationException(reply.ToJsonString());
    }
}
