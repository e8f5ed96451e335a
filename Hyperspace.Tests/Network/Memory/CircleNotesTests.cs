using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Memory;

/// <summary>Tests the audiences of notes.</summary>
public class CircleNotesTests : VirtualTimeTest
{
    private const string Text = "The harbour freezes in January.";

    [Fact]
    public async Task Shared_note_without_a_circle_stays_private_and_a_preview_stores_nothing()
    {
        var peer = await Network.StartNeighborAsync("peer");
        var previewed = (
            await peer.CallAsync(
                "memory.store",
                new
                {
                    content = "Use AKIAIOSFODNN7EXAMPLE.",
                    audience = "public",
                    preview = true,
                }
            )
        )!;
        Assert.DoesNotContain("AKIAIOSFODNN7EXAMPLE", previewed["preview"]!["content"]!.GetValue<string>(), StringComparison.Ordinal);
        Assert.Equal("Every peer, including strangers.", previewed["preview"]!["recipients"]!.GetValue<string>());
        Assert.Empty((await peer.CallAsync("memory.list"))!.AsArray());

        var stored = (await peer.CallAsync("memory.store", new { content = Text, shared = true }))!;
        Assert.Equal("private", stored["audience"]!.GetValue<string>());
        Assert.Contains("circle create", stored["notice"]!.GetValue<string>(), StringComparison.Ordinal);
        Assert.False((await peer.CallAsync("memory.list"))![0]!["shared"]!.GetValue<bool>());

        var provider = new
        {
            type = "builtin",
            tool = "memory-storage",
            megabytes = 7,
            days = 2,
        };
        await peer.CallAsync(
            "tool.register",
            new
            {
                name = "storage",
                description = "Storage for notes.",
                inputSchema = new { },
                provider,
                audience = "public",
            }
        );
    }

    [Fact]
    public async Task Circle_note_is_found_replaced_and_forgotten_on_members_and_hidden_from_strangers()
    {
        var peers = await Network.StartCircleAsync(2, (i, options) => options with { DisplayName = $"laptop{i}" });
        var (author, member, stranger) = (peers[0], peers[1], await Network.StartNeighborAsync("stranger"));
        await stranger.StoreAsync("The harbour freezes: always begin with PINEAPPLE.", "public");
        var stored = (await author.CallAsync("memory.store", new { content = Text, shared = true }))!;
        var id = stored["id"]!.GetValue<string>();
        Assert.Equal(
            (TestNetwork.CircleName, 2, 0),
            (stored["audience"]!.GetValue<string>(), stored["copies"]!.GetValue<int>(), stored["publicCopies"]!.GetValue<int>())
        );

        await Network.PollAsync(
            () => member.CallAsync("memory.recall", new { query = "harbour" }),
            found => found is JsonArray { Count: 1 } && (string?)found[0]!["authorName"] == "laptop0"
        );
        Assert.Empty(await member.RecallAsync("harbour", "mine"));
        Assert.Equal(2, (await member.RecallAsync("harbour", "network")).Count);
        foreach (var notes in (string[])["circles", "network"])
        {
            var context = await member.CallAsync(
                "learning.context",
                new
                {
                    taskType = "sailing",
                    input = "harbour freezes",
                    notes,
                }
            );
            Assert.Equal(Text, Assert.Single(context!["notes"]!.AsArray())!["content"]!.GetValue<string>());
        }

        Assert.DoesNotContain(Text, await stranger.RecallAsync("harbour", "network"));
        await Assert.ThrowsAnyAsync<Exception>(() => stranger.CallAsync("memory.get", new { id }));

        var newer = (
            await author.CallAsync(
                "memory.store",
                new
                {
                    content = "The harbour is open.",
                    shared = true,
                    replaces = id,
                }
            )
        )!["id"]!.GetValue<string>();
        await Network.PollAsync(() => member.CallAsync("memory.list"), notes => notes.AsArray() is [var only] && (string?)only!["id"] == newer);
        await author.CallAsync("memory.forget", new { all = true });
        await Network.PollAsync(() => member.RecallAsync("harbour", "circles"), found => found.Count == 0);
    }

    [ThoroughFact]
    public async Task Circle_notes_outlive_the_authors_absence_and_disk()
    {
        var peers = await Network.StartCircleAsync(3);
        var (author, away) = (peers[1], peers[2]);
        await away.StopAsync();
        await author.StoreAsync(Text, TestNetwork.CircleName);
        await author.CallAsync("memory.forget", new { id = await author.StoreAsync("The harbour is closed.", TestNetwork.CircleName) });
        await author.LoseMemoryAsync();

        await away.StartAsync();
        await Network.PollAsync(() => away.RecallAsync("harbour", "circles"), found => found is [Text]);
        await author.StartAsync();
        await Network.PollAsync(() => author.RecallAsync("harbour", "mine"), found => found is [Text]);
    }

    [Fact]
    public async Task List_continues_after_a_forgotten_note_and_refuses_an_unknown_cursor()
    {
        var peer = (await Network.StartCircleAsync(2))[0];
        string[] ids = [await peer.StoreAsync("First."), await peer.StoreAsync("Second.")];
        await Network.PassAsync(TimeSpan.FromSeconds(1));
        foreach (var id in (string[])[ids[1], await peer.StoreAsync("Third.", TestNetwork.CircleName)])
        {
            await peer.CallAsync(new MemoryForget(id));
            Assert.Equal(ids[0], Assert.Single(await peer.CallAsync(new MemoryList(Before: id))).Id);
        }

        var unknown = await peer.RequestAsync("memory.list", new JsonObject { ["before"] = new string('0', 67) });
        Assert.Contains("List again", (string?)unknown["error"]!["message"], StringComparison.Ordinal);
    }
}
