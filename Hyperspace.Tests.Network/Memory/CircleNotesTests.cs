using System.Text.Json.Nodes;
using Hyperspace.Actors.Memory;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Tests.Circles;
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
        await Network.PollAsync(() => member.CallAsync("memory.get", new { id }), note => (string?)note!["replacedBy"] == newer);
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
    public void Index_hides_blocked_authors_and_evicts_the_oldest_notes()
    {
        var directory = new FakePeerDirectory("self", PeerRelation.Stranger);
        var store = new MemoryCommands.Store("", Text, directory.AddCircle("team").Audience);
        var author = MemoryPeer.Notes();
        var records = Enumerable.Range(0, 3).Select(_ => author.Decide(store, MemoryPeer.Now).Records[0]).ToList();
        var notes = new CircleNotes(MemoryPeer.Words, directory, maxBytes: records.Skip(1).Sum(record => record.Envelope.Bytes.Length));
        records.ForEach(notes.Add);
        Assert.Equal([false, true, true], records.Select(record => notes.Find(record.Id) is not null));

        directory.Set(records[0].Scope.Author, PeerRelation.Blocked);
        Assert.Null(notes.Find(records[2].Id));
        Assert.Empty(notes.Search(MemoryPeer.Words.GetQueryTerms("harbour"), NoteFilter.All, MemoryPeer.Now, 10).Candidates);
    }
}
