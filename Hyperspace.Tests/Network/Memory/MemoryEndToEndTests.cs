using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Memory;

/// <summary>Tests notes end to end through the API of real peers.</summary>
public class MemoryEndToEndTests : VirtualTimeTest
{
    [Fact]
    public async Task Single_peer_stores_recalls_replaces_and_forgets_notes()
    {
        var peer = await Network.StartNeighborAsync("peer");
        var stored = (await peer.CallAsync("memory.store", new { sessionId = "ses_1", content = "Market analysis: bullish trend" }))!;
        Assert.Equal(1, stored["copies"]!.GetValue<int>());
        var id = stored["id"]!.GetValue<string>();
        await peer.StoreAsync("The cat sleeps on the keyboard.", "public");

        Assert.Equal(["Market analysis: bullish trend"], await peer.RecallAsync("what was the trend of the markets"));
        Assert.Equal(["The cat sleeps on the keyboard."], await peer.RecallAsync("cats", "network"));
        Assert.Empty(await peer.RecallAsync("cats", "session", "ses_1"));

        await peer.CallAsync("memory.store", new { content = "Market analysis: bearish trend", replaces = id });
        Assert.Equal(["Market analysis: bearish trend"], await peer.RecallAsync("trend"));
        Assert.Equal(2, (await peer.CallAsync("memory.forget", new { all = true }))!["forgotten"]!.GetValue<int>());
        Assert.Empty((await peer.CallAsync("memory.list"))!.AsArray());
    }

    [ThoroughFact]
    public async Task Public_notes_are_found_by_all_peers_and_private_notes_only_by_their_author()
    {
        var peers = await Network.StartCircleAsync(4, (i, options) => options with { Profile = i == 3 ? PeerProfile.Light : PeerProfile.Full });
        var (author, other, light) = (peers[0], peers[1], peers[3]);
        var shared = (await author.CallAsync("memory.store", new { content = "The harbour freezes in January.", audience = "public" }))!;
        var hidden = (await author.CallAsync("memory.store", new { content = "The harbour master drinks." }))!;
        Assert.Equal(3, shared["copies"]!.GetValue<int>());
        Assert.Equal(3, hidden["copies"]!.GetValue<int>());

        foreach (var reader in (TestPeer[])[other, light])
        {
            Assert.Equal(["The harbour freezes in January."], await reader.RecallAsync("frozen harbours", "network"));
            Assert.Empty(await reader.RecallAsync("harbour"));
            Assert.NotNull(await reader.CallAsync("memory.get", new { id = shared["id"]!.GetValue<string>() }));
            var refused = await Assert.ThrowsAnyAsync<Exception>(() => reader.CallAsync("memory.get", new { id = hidden["id"]!.GetValue<string>() }));
            Assert.Contains("No reachable peer", refused.Message, StringComparison.Ordinal);
        }

        var lightly = (await light.CallAsync("memory.store", new { content = "Light peers remember, too: pomegranate.", audience = "public" }))!;
        Assert.InRange(lightly["copies"]!.GetValue<int>(), 3, 4);
        Assert.Equal(["Light peers remember, too: pomegranate."], await other.RecallAsync("pomegranates", "network"));

        await author.CallAsync("memory.forget", new { id = shared["id"]!.GetValue<string>() });
        Assert.Empty(await other.RecallAsync("frozen harbours", "network"));
        Assert.Equal(["The harbour master drinks."], await author.RecallAsync("harbour", "network"));
    }
}
