using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Contracts.Circles;
using Hyperspace.Libp2p;
using Hyperspace.Tests.Libp2p.Relay;
using Hyperspace.Tests.Libp2p.Switch;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Circles;

/// <summary>Tests two full peers that listen only at a relay with go-libp2p's limits.</summary>
public class LimitedRelayTests() : RealTimeTest(usesTcp: true)
{
    private const decimal Price = 0.001m;

    [ThoroughFact]
    public async Task Peers_trade_and_form_a_circle_and_a_result_larger_than_a_circuit_is_delivered()
    {
        await using var relay = (await RelayPeer.StartRelayAsync()).Peer;
        await using var tool = await CountingTool.StartAsync();
        var ada = Network.Add("ada", o => o with { Listen = [], Relays = [relay.Address] });
        var bob = Network.Add("bob", o => o with { Listen = [], Relays = [relay.Address] });
        var sessionId = await ConnectAsync(relay, ada, bob);
        var toolId = await RegisterAsync(ada, bob, tool, "counter", "public");
        Assert.Equal(Price, (await InvokeAsync(bob, toolId, sessionId, "small", new { }))["cost"]!.GetValue<decimal>());

        await ChangePriceAsync(Price / 2);
        await ChangePriceAsync(Price);

        tool.Padding = 200_000;
        var large = await InvokeAsync(bob, toolId, sessionId, "large", new { });
        Assert.Equal((true, Price, 2), (large["ok"]!.GetValue<bool>(), large["cost"]!.GetValue<decimal>(), tool.Served));

        await Network.CreateCircleAsync([ada, bob]);
        await RegisterAsync(ada, bob, tool, "team-counter", TestNetwork.CircleName);
        Assert.Empty(bob.Get<ISwitch>().ConnectedPeers);
        Assert.Equal("relayed", Assert.Single((await bob.CallAsync("node.peers")).AsArray())!["path"]!.ToString());

        // The cache is read directly, because a search could refresh it.
        async Task ChangePriceAsync(decimal price)
        {
            await ada.CallAsync("tool.price", new { name = "counter", price });
            await Eventually.TrueAsync(() => bob.Get<CachedTools>().Find(toolId, ProjectScope.Unrestricted)?.Definition.Price.MicroUnits == price * 1_000_000);
        }
    }

    /// <summary>Starts both peers, connects them through the relay, and returns the id of the buyer's session.</summary>
    private static async Task<string> ConnectAsync(TestSwitch relay, TestPeer provider, TestPeer buyer)
    {
        // An IPFS node runs no Hyperspace protocol.
        relay.Switch.Unhandle(TestSwitch.Echo);
        await Task.WhenAll(provider.StartAsync(), buyer.StartAsync());
        await Eventually.TrueAsync(() => provider.Get<ISwitch>().ListenAddresses.Count > 0);
        await buyer.CallAsync("node.connect", new { multiaddr = RelayPeer.Through(relay.Address, PeerId.Parse(provider.Id)).ToString() });
        return (await buyer.CallAsync("state.begin", new { budget = new { max = 1 } }))["id"]!.ToString();
    }

    private static Task<JsonNode> InvokeAsync(TestPeer buyer, string toolId, string sessionId, string idempotencyKey, object parameters) =>
        buyer.CallAsync(
            "tool.invoke",
            new
            {
                toolId,
                sessionId,
                idempotencyKey,
                @params = parameters,
                maxPrice = Price,
                timeoutMs = HangGuard.Timeout.TotalMilliseconds,
            }
        );

    private static async Task<string> RegisterAsync(TestPeer seller, TestPeer buyer, CountingTool tool, string name, string audience)
    {
        var provider = new { type = "http", url = tool.Url };
        var definition = new
        {
            name,
            description = "Counts.",
            inputSchema = new { },
            provider,
            price = Price,
            audience,
        };
        var id = (await seller.CallAsync("tool.register", definition))["toolId"]!.ToString();
        await Eventually.PollAsync(
            () => buyer.CallAsync("tool.discover", new { query = name, timeoutMs = 500 }),
            found => found.AsArray().Any(candidate => candidate!["id"]!.ToString() == id)
        );
        return id;
    }
}
