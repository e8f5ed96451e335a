using System.Text.Json;
using Hyperspace.Client.Api;

namespace Hyperspace.Tests.Network;

/// <summary>Tests that storing a note again adds no duplicate.</summary>
public sealed class RepeatedImportTests : VirtualTimeTest
{
    private static readonly MemoryStore Sunday = new(JsonSerializer.SerializeToElement("Staging is read-only on Sundays."), "manual");
    private static readonly MemoryStore Monday = new(JsonSerializer.SerializeToElement("Staging is read-only on Mondays."), "manual");

    [Theory]
    [InlineData("private")]
    [InlineData("public")]
    [InlineData(null)]
    public async Task Note_exists_once_after_concurrent_imports_a_restart_updates_and_a_deletion(string? audience)
    {
        var (alice, bob) = (await Network.StartAsync("alice"), await Network.StartAsync("bob"));
        await Network.CreateCircleAsync([alice, bob]);
        var note = Sunday with { Shared = true, Audience = audience };
        var id = Assert.Single((await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => StoreAsync(alice, note)))).Distinct());
        await alice.StopAsync();
        await alice.StartAsync();
        Assert.Equal(id, await StoreAsync(alice, note));

        await Task.WhenAll(Enumerable.Range(0, 4).Select(i => StoreAsync(alice, note with { Tags = [$"draft{i}"] })));
        id = await StoreAsync(alice, note with { Tags = ["final"] });
        Assert.Equal(["final"], Assert.Single(await alice.CallAsync(new MemoryList())).Tags);

        await alice.CallAsync(new MemoryForget(id));
        Assert.Empty(await alice.CallAsync(new MemoryRecall("staging")));
        id = await StoreAsync(alice, note);
        var reader = audience is null ? bob : alice;
        await Network.PollAsync(() => reader.CallAsync(new MemoryRecall("staging")), found => found is [var only] && only.Id == id);
    }

    [Fact]
    public async Task Import_with_other_tags_keeps_corrections_and_dated_notes()
    {
        var peer = await Network.StartAsync("alice");
        var monday = await StoreAsync(peer, Monday with { Replaces = await StoreAsync(peer, Sunday) });
        var sunday = await StoreAsync(peer, Sunday with { Tags = ["ops"] });
        var listed = await peer.CallAsync(new MemoryList());
        Assert.Equal([(sunday, monday), (monday, null)], listed.Select(note => (note.Id, note.ReplacedBy)));

        var entry = Sunday with { SessionId = "diary" };
        await StoreAsync(peer, entry with { At = DateTimeOffset.UnixEpoch.AddYears(30) });
        await StoreAsync(peer, entry with { At = Network.Time.GetUtcNow().AddSeconds(-1) });
        await StoreAsync(peer, entry with { Tags = ["draft"] });
        await StoreAsync(peer, entry with { Tags = ["final"] });
        Assert.Equal(3, (await peer.CallAsync(new MemoryList(SessionId: "diary"))).Count);
    }

    [Fact]
    public async Task Correction_survives_a_repeated_import_and_an_update_until_it_is_reverted_or_deleted()
    {
        var peer = await Network.StartAsync("alice");
        var sunday = await StoreAsync(peer, Sunday);
        var monday = await StoreAsync(peer, Monday with { Replaces = sunday });
        Assert.Equal((sunday, monday), (await StoreAsync(peer, Sunday), await StoreAsync(peer, Monday with { Replaces = sunday })));
        monday = await StoreAsync(peer, Monday with { Tags = ["ops"] });
        Assert.Equal([(monday, null), (sunday, monday)], await ListAsync());

        sunday = await StoreAsync(peer, Sunday with { Replaces = monday });
        Assert.Equal([(sunday, null), (monday, sunday)], await ListAsync());

        await peer.CallAsync(new MemoryForget(sunday));
        monday = await StoreAsync(peer, Monday with { Tags = ["ops"] });
        Assert.Equal([(monday, null)], await ListAsync());

        async Task<List<(string, string?)>> ListAsync() => [.. (await peer.CallAsync(new MemoryList())).Select(note => (note.Id, note.ReplacedBy))];
    }

    [Fact]
    public async Task Sessions_and_audiences_keep_their_own_copies_and_a_search_returns_a_text_once()
    {
        var peer = await Network.StartAsync("alice");
        await StoreAsync(peer, Monday);
        await Task.WhenAll(Enumerable.Range(0, 80).Select(i => StoreAsync(peer, Sunday with { SessionId = $"import{i}" })));
        Assert.Equal(2, (await peer.CallAsync(new MemoryRecall("staging on Sundays"))).Count);

        await peer.CallAsync(new MemoryForget(SessionId: "import1"));
        Assert.Single(await peer.CallAsync(new MemoryRecall("staging", SessionId: "import0")));
        Assert.NotEqual(await StoreAsync(peer, Monday), await StoreAsync(peer, Monday with { Audience = "public" }));
    }

    private static async Task<string> StoreAsync(TestPeer peer, MemoryStore note) => (await peer.CallAsync(note)).Id;
}
