using System.Text.Json;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Memory;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Sharing;

/// <summary>Tests <c>shared.list</c> and display names with real peers, through the C# SDK and the CLI.</summary>
[ThoroughClass]
public sealed class SharedListTests : RealTimeTest
{
    [Fact]
    public async Task Outbound_data_is_listed_with_its_recipient_and_survives_a_restart()
    {
        await using var tool = await CountingTool.StartAsync();
        var peers = await Network.StartStrangersAsync(2, (i, o) => o with { DisplayName = i == 0 ? "ada" : "bob" });
        var (ada, bob) = (peers[0], peers[1]);
        using var seller = Connect(ada);
        using var buyer = Connect(bob);
        await seller.CallAsync(new CircleCreate("team"));
        var invitation = await seller.CallAsync(new CircleInvite("team"));
        await buyer.CallAsync(new CircleJoin(invitation.Ticket));

        var provider = new ToolProvider("http", tool.Url.ToString());
        await seller.CallAsync(new ToolRegister("count", "Counts.", JsonElement.Parse("""{"type":"object"}"""), provider, Price: 0.001m, Audience: "public"));
        var found = await Eventually.PollAsync(() => buyer.CallAsync(new ToolDiscover("count")), tools => tools.List!.Count > 0);
        var session = await buyer.CallAsync(new StateBegin(new BudgetTerms(1)));
        await buyer.CallAsync(new ToolInvoke(found.List![0].Id, session.Id, JsonElement.Parse("""{"number":42}""")));
        await buyer.CallAsync(new MicropaymentsFetch(tool.Url.ToString(), session.Id, 0, Method: "POST", Body: JsonElement.Parse("""{"number":7}""")));
        await buyer.CallAsync(new GossipPublish("news", "Hello"u8.ToArray()));
        await bob.StoreAsync("A private plan");

        var call = Assert.Single(await buyer.CallAsync(new SharedList("call", To: "ada")));
        Assert.Equal(("peer", ada.Id, "count for 0.001 USDC: 13 bytes of arguments"), (call.RecipientType, call.Recipient, call.Summary));
        var result = Assert.Single(await seller.CallAsync(new SharedList("result")));
        Assert.Equal((bob.Id, call.Id), (result.Recipient, result.Id));
        Assert.Matches(@"^count: a result of \d+ bytes$", result.Summary);
        Assert.EndsWith("""{"number":7}""", Assert.Single(await buyer.CallAsync(new SharedList(To: tool.Url.ToString()))).Summary, StringComparison.Ordinal);
        Assert.Equal("news: Hello", Assert.Single(await buyer.CallAsync(new SharedList("message", To: "public"))).Summary);
        await Eventually.PollAsync(() => seller.CallAsync(new SharedList("tool", Query: "count")), records => records.Count > 0);
        await Eventually.PollAsync(() => seller.CallAsync(new SharedList("sync", Query: "Digest that renews")), digests => digests.Count > 0);
        Assert.NotEmpty(await buyer.CallAsync(new SharedList("payment", To: ada.Id)));
        Assert.Empty(await buyer.CallAsync(new SharedList("subscription", Query: ada.Id)));
        await Eventually.PollAsync(() => buyer.CallAsync(new SharedList("subscription")), topics => topics.Count > 0);
        await Eventually.PollAsync(() => buyer.CallAsync(new SharedList("note", Query: "Encrypted")), notes => notes.Count > 0);
        Assert.Empty(await buyer.CallAsync(new SharedList(Query: "private plan", All: true)));
        Assert.Equal("Request circle.join", Assert.Single(await buyer.CallAsync(new SharedList("sync", Query: "circle.join"))).Summary);

        await buyer.CallAsync(new GossipPublish("news", "Goodbye"u8.ToArray()));
        await bob.RestartAsync();
        using var restarted = Connect(bob);
        Assert.Equal(["news: Goodbye", "news: Hello"], (await restarted.CallAsync(new SharedList("message"))).Select(item => item.Summary));
    }

    [Fact]
    public async Task Commands_show_display_names_and_keep_ids_that_are_arguments()
    {
        var peers = await Network.StartCircleAsync(3, (i, o) => o with { DisplayName = i == 0 ? "ada" : "laptop" });
        var (ada, bob) = (peers[0], peers[2]);
        var (id, name) = (bob.Id, $"laptop#{bob.Id[^6..]}");
        async Task<string> RunAsync(params string[] arguments) => (await Cli.RunAsync(null, [.. arguments, "--data", ada.DataDirectory])).Output;

        using var client = Connect(ada);
        Assert.Contains(new PeerName(id, name, IsSelf: false), await client.CallAsync(new NodeNames()));
        var peer = Assert.Single(await client.CallAsync(new NodePeers()), peer => peer.PeerId == id);
        Assert.Equal((name, "member"), (peer.DisplayName, peer.Relation));
        Assert.Matches(@"^name +ada\npeer ID .+\ncircles +team\n", await RunAsync("status"));
        Assert.Matches($"{name} +trusted", await RunAsync("trust", id));
        Assert.Matches($"sync +peer {name}", await RunAsync("shared", "--all", "--to", name));
    }

    private static HyperspaceClient Connect(TestPeer member) => new(new HyperspaceClientOptions { DataDirectory = member.DataDirectory });
}
