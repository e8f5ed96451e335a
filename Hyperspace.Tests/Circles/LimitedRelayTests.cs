using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;
using Hyperspace.Tests.Libp2p.Relay;
using Hyperspace.Tests.Libp2p.Switch;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Tests.Circles;

/// <summary>Tests two full peers that listen only at a relay with go-libp2p's limits.</summary>
public class LimitedRelayTests
{
    private const decimal Price = 0.001m;

    [ThoroughFact]
    public async Task Peers_trade_and_form_a_circle_and_a_result_that_does_not_fit_is_refunded()
    {
        await using var relay = (await RelayPeer.StartRelayAsync()).Peer;

        // An IPFS node runs no Hyperspace protocol.
        relay.Switch.Unhandle(TestSwitch.Echo);
        await using var tool = await CountingTool.StartAsync();
        await using var ada = new CirclePeer("ada", o => o with { Listen = [], Relays = [relay.Address], RefundsFailedCalls = false });
        await using var bob = new CirclePeer("bob", o => o with { Listen = [], Relays = [relay.Address] });
        await Task.WhenAll(ada.StartAsync(), bob.StartAsync());
        await Eventually.TrueAsync(() => ada.Get<ISwitch>().ListenAddresses.Count > 0);
        await bob.CallAsync("node.connect", new { multiaddr = RelayPeer.Through(relay.Address, PeerId.Parse(ada.Id)).ToString() });

        var toolId = await RegisterAsync("counter", "public");
        var sessionId = (await bob.CallAsync("state.begin", new { budget = new { max = 1 } }))["id"]!.ToString();
        Assert.Equal(Price, (await InvokeAsync())["cost"]!.GetValue<decimal>());

        tool.Padding = 200_000;
        var large = await InvokeAsync();
        Assert.Equal((false, 0m, Price), (large["ok"]!.GetValue<bool>(), large["cost"]!.GetValue<decimal>(), large["refunded"]!.GetValue<decimal>()));
        Assert.Contains(ErrorCodes.TooLarge, large["error"]!.ToString(), StringComparison.Ordinal);

        await TestCircles.CreateAsync([ada.Api, bob.Api]);
        await RegisterAsync("team-counter", TestCircles.Name);
        Assert.Empty(bob.Get<ISwitch>().ConnectedPeers);
        Assert.Equal("relayed", Assert.Single((await bob.CallAsync("node.peers")).AsArray())!["path"]!.ToString());

        Task<JsonNode> InvokeAsync() =>
            bob.CallAsync(
                "tool.invoke",
                new
                {
                    toolId,
                    sessionId,
                    @params = new { },
                    maxPrice = Price,
                    timeoutMs = HangGuard.Timeout.TotalMilliseconds,
                }
            );

        async Task<string> RegisterAsync(string name, string audience)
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
            var id = (await ada.CallAsync("tool.register", definition))["toolId"]!.ToString();
            await Eventually.PollAsync(
                () => bob.CallAsync("tool.discover", new { query = name, timeoutMs = 500 }),
                found => found.AsArray().Any(candidate => candidate!["id"]!.ToString() == id)
            );
            return id;
        }
    }
}
