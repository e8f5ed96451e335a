using System.Text.Json;
using Google.Protobuf;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;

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
    public async Task Import_with_other_tags_keeps_dated_notes()
    {
        var peer = await Network.StartAsync("alice");
        var entry = Sunday with { SessionId = "diary" };
        await StoreAsync(peer, entry with { At = DateTimeOffset.UnixEpoch.AddYears(30) });
        await StoreAsync(peer, entry with { At = Network.Time.GetUtcNow().AddSeconds(-1) });
        await StoreAsync(peer, entry with { Tags = ["draft"] });
        await StoreAsync(peer, entry with { Tags = ["final"] });
        Assert.Equal(3, (await peer.CallAsync(new MemoryList(SessionId: "diary"))).Count);
    }

    [Theory]
    [InlineData("private", 1)]
    [InlineData("public", 2)]
    [InlineData(TestNetwork.CircleName, 1)]
    public async Task Key_is_overwritten_within_its_audience_and_keeps_its_tags(string audience, int visibleToBob)
    {
        var (alice, bob) = await StartTeamAsync();
        var (old, update) = (Sunday with { Key = "k", Audience = audience, Tags = ["ops"] }, Monday with { Key = "k", Audience = audience, SessionId = null });
        await StoreAsync(bob, old with { Content = JsonSerializer.SerializeToElement("Staging belongs to Bob.") });
        await Task.WhenAll(Enumerable.Range(0, 4).Select(i => StoreAsync(alice, old with { Content = JsonSerializer.SerializeToElement($"Staging {i}") })));
        await Network.PassAsync(TimeSpan.FromSeconds(1));
        update = update with { At = Network.Time.GetUtcNow() };
        var id = await StoreAsync(alice, update);
        await alice.RestartAsync();
        await Network.PassAsync(TimeSpan.FromMinutes(1));

        Assert.Equal(id, await StoreAsync(alice, update));
        Assert.Equal(id, Assert.Single(await alice.CallAsync(new MemoryRecall("staging", SessionId: "manual", Tags: ["ops"]))).Id);
        Assert.Equal(visibleToBob, (await bob.CallAsync(new MemoryRecall("staging", "network"))).Count);
        Assert.Equal(1, (await alice.CallAsync(new MemoryForget(Key: "k"))).Forgotten);
        Assert.Empty(await alice.CallAsync(new MemoryList()));
    }

    [Fact]
    public async Task Update_without_an_audience_is_refused_if_the_note_is_shared()
    {
        var (alice, bob) = await StartTeamAsync();
        var id = await StoreAsync(bob, Keyed(Sunday));
        await ExpectAsync(alice, id);
        foreach (var update in new[] { Monday with { Key = "k" }, Monday with { Replaces = id } })
        {
            Assert.Contains("'shared'", (await Assert.ThrowsAsync<CommandException>(() => StoreAsync(alice, update))).Message, StringComparison.Ordinal);
        }

        await StoreAsync(alice, Monday with { Key = "k", Audience = "private" });
        Assert.True(await alice.CallAsync(new MemoryGetStatus()) is { Own: 1, Searchable: 2 });
        Assert.Single(await alice.CallAsync(new MemoryList(Mine: true)));
    }

    [Fact]
    public async Task Concurrent_writes_converge_and_a_later_write_wins_despite_a_slow_clock()
    {
        var (alice, bob) = await StartTeamAsync();
        bob.Clock.Skew = TimeSpan.FromSeconds(50);
        Network.Partition(bob);
        await StoreAsync(alice, Keyed(Monday));
        var winner = await StoreAsync(bob, Keyed(Sunday));
        Network.Heal();
        await ExpectAsync(alice, winner);
        await ExpectAsync(bob, winner);

        await ExpectAsync(alice, await StoreAsync(bob, Keyed(Monday)));
        await ExpectAsync(bob, await StoreAsync(alice, Keyed(Sunday)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Absent_members_version_does_not_return_after_a_deletion_or_an_expiry(bool expires)
    {
        var (alice, bob) = await StartTeamAsync();
        await ExpectAsync(alice, await StoreAsync(bob, Keyed(Sunday) with { Content = JsonSerializer.SerializeToElement("Ferry zebra1x") }));
        await bob.StopAsync();
        await StoreAsync(alice, Keyed(Monday) with { ExpiresAt = expires ? Network.Time.GetUtcNow().AddMinutes(1) : null });
        if (!expires)
        {
            Assert.Equal(1, (await alice.CallAsync(new MemoryForget(SessionId: "manual"))).Forgotten);
        }

        await Network.PassAsync(TimeSpan.FromMinutes(10));
        await alice.RestartAsync();
        Assert.Empty(await alice.CallAsync(new MemoryList()));
        await bob.StartAsync();
        await ExpectAsync(bob);
        await Network.PassAsync(TimeSpan.FromMinutes(1));
        await alice.RestartAsync();
        Assert.DoesNotContain(Memory.ErasureTests.FindWords(alice), found => found.Word == "zebra1x");
        await ExpectAsync(alice, await StoreAsync(bob, Keyed(Sunday)));
    }

    [Fact]
    public async Task Deleting_a_session_spares_a_members_keys_unless_the_circle_is_named()
    {
        var (alice, bob) = await StartTeamAsync();
        var id = await StoreAsync(alice, Keyed(Sunday));
        await ExpectAsync(bob, id);
        await StoreAsync(bob, Keyed(Monday) with { Key = "other" });

        var forgotten = await bob.CallAsync(new MemoryForget(SessionId: "manual"));
        Assert.Contains("'audience'", forgotten.Notice, StringComparison.Ordinal);
        await ExpectAsync(bob, id);

        await bob.CallAsync(new MemoryForget(SessionId: "manual", Audience: TestNetwork.CircleName));
        await ExpectAsync(alice);
    }

    [Fact]
    public async Task Unreviewed_update_or_deletion_changes_nothing_for_others()
    {
        var (alice, bob) = await StartTeamAsync();
        await alice.CallAsync(new CircleConfigure(TestNetwork.CircleName, ReviewLessons: true));
        var id = await StoreAsync(alice, Keyed(Sunday));
        await ExpectAsync(bob, id);
        await StoreAsync(bob, Keyed(Monday));
        await Network.PassAsync(TimeSpan.FromMinutes(1));
        await bob.CallAsync(new MemoryForget(Key: "k"));
        await Network.PassAsync(TimeSpan.FromMinutes(1));
        await ExpectAsync(alice, id);

        await alice.CallAsPersonAsync(new LessonsReview([Assert.Single((await alice.CallAsPersonAsync(new LessonsPending())).Records).Id], "approve"));
        await ExpectAsync(alice);
    }

    [Fact]
    public async Task Program_that_read_a_strangers_text_is_told_that_its_update_is_held()
    {
        var (alice, bob) = await StartTeamAsync();
        var id = await StoreAsync(bob, Keyed(Sunday));
        var stranger = await Network.StartAsync("stranger");
        await alice.ConnectAsync(stranger);
        await StoreAsync(stranger, Sunday with { Audience = "public" });
        await Network.PollAsync(() => alice.CallAsync(new MemoryRecall("staging", "network")), notes => notes.Count == 2);

        await Assert.ThrowsAsync<CommandException>(() => alice.CallAsync(new MemoryForget(Key: "k")));
        Assert.Equal(0, (await alice.CallAsync(new MemoryForget(SessionId: "manual"))).Forgotten);
        await Assert.ThrowsAsync<CommandException>(() => StoreAsync(alice, Monday with { Replaces = id, Audience = "private" }));
        await Assert.ThrowsAsync<CommandException>(() => StoreAsync(alice, Monday with { Replaces = id, Shared = true }));
        Assert.Matches("stranger's text.*'audience'", (await Assert.ThrowsAsync<CommandException>(() => StoreAsync(alice, Keyed(Monday)))).Message);
        await Network.PassAsync(TimeSpan.FromMinutes(1));
        await ExpectAsync(bob, id);

        await alice.CallAsPersonAsync(new LessonsReview([Assert.Single((await alice.CallAsPersonAsync(new LessonsPending())).Records).Id], "approve"));
        await ExpectAsync(bob, Assert.Single(await alice.CallAsync(new MemoryList(Mine: true))).Id);
        await ExpectAsync(bob, await StoreAsync(alice, Keyed(Sunday) with { Audience = TestNetwork.CircleName }));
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

    [Fact]
    public async Task Deletion_of_an_absent_members_note_outlasts_the_admins_role()
    {
        var peers = await Network.StartCircleAsync(3);
        var id = await StoreAsync(peers[2], Sunday with { Shared = true });
        await peers[0].CallAsync(new CirclePromote(TestNetwork.CircleName, peers[1].Id));
        await Network.PassAsync(TimeSpan.FromMinutes(1));
        await ExpectAsync(peers[0], id);
        await peers[2].StopAsync();
        await peers[1].CallAsync(new MemoryForget(SessionId: "manual", Audience: TestNetwork.CircleName));
        await ExpectAsync(peers[0]);

        await peers[0].CallAsync(new CirclePromote(TestNetwork.CircleName, peers[1].Id, "member"));
        await Network.PassAsync(TimeSpan.FromMinutes(1));
        Assert.Empty(await peers[0].CallAsync(new MemoryList()));
        Assert.Empty(await peers[1].CallAsync(new MemoryList()));
    }

    [Fact]
    public async Task Only_an_admin_who_names_the_circle_deletes_a_members_passages_without_keys()
    {
        var (admin, bob) = await StartTeamAsync();
        var exported = Sunday with { Shared = true, At = DateTimeOffset.UnixEpoch.AddYears(30) };
        var id = await StoreAsync(bob, exported);
        await ExpectAsync(admin, id);
        Assert.Equal(id, await StoreAsync(admin, exported));
        Assert.Contains("'audience'", (await admin.CallAsync(new MemoryForget(SessionId: "manual"))).Notice, StringComparison.Ordinal);

        var forget = new MemoryForget(SessionId: "manual", Audience: TestNetwork.CircleName);
        Assert.Equal(new ForgottenMemories(1), await admin.CallAsync(forget));
        id = await StoreAsync(admin, Monday with { Shared = true });
        await ExpectAsync(bob, id);

        Assert.Equal(0, (await bob.CallAsync(forget)).Forgotten);
        var records = bob.Get<RecordExchange>();
        var forged = new Contracts.Wire.MemoryForget
        {
            Scope = ByteString.CopyFrom(new byte[MemoryScope.KeyBytes]),
            Ids = { ByteString.CopyFrom(Convert.FromHexString(id)) },
        };
        var tombstone = records.Sign(EnvelopeTypes.MemoryForget, forged.ToByteArray(), records.Find(id)!.Audience, "", null);
        await Network.RunAsync(records.PublishAsync(tombstone));
        await Network.PassAsync(TimeSpan.FromMinutes(1));
        Assert.NotNull(admin.Get<RecordExchange>().Find(tombstone.Id));
        await ExpectAsync(admin, id);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Tenants_with_the_same_key_change_only_their_own_notes(bool isShared)
    {
        var (alice, _) = await StartTeamAsync();
        var note = Sunday with { Key = "k", Shared = isShared };
        var shop = await CreateTenantAsync(alice, "shop");
        var desk = await CreateTenantAsync(alice, "desk");
        var shops = (await shop.CallAsync(note)).Id;
        await desk.CallAsync(note);
        var desks = (await desk.CallAsync(note with { Content = Monday.Content })).Id;
        Assert.Equal(shops, Assert.Single(await shop.CallAsync(new MemoryRecall("staging"))).Id);
        Assert.Equal(desks, Assert.Single(await desk.CallAsync(new MemoryRecall("staging"))).Id);

        var owners = await StoreAsync(alice, note);
        await Assert.ThrowsAsync<CommandException>(() => desk.CallAsync(note with { Replaces = shops }));
        Assert.Equal(1, (await desk.CallAsync(new MemoryForget(Key: "k"))).Forgotten);
        Assert.Equal(new ForgottenMemories(0), await desk.CallAsync(new MemoryForget(SessionId: "manual")));
        Assert.Equivalent(new[] { shops, owners }, (await alice.CallAsync(new MemoryList())).Select(kept => kept.Id), strict: true);
    }

    private static async Task<TestCaller> CreateTenantAsync(TestPeer peer, string name) =>
        new(peer, "program") { Token = (await peer.CallAsPersonAsync(new TokenCreate(name, TaskTypes: [name]))).Secret };

    private static MemoryStore Keyed(MemoryStore note) => note with { Key = "k", Shared = true };

    private async Task<(TestPeer Alice, TestPeer Bob)> StartTeamAsync()
    {
        var (alice, bob) = (await Network.StartAsync("alice"), await Network.StartAsync("bob"));
        await Network.CreateCircleAsync([alice, bob]);
        return (alice, bob);
    }

    private async Task ExpectAsync(TestPeer peer, params string[] ids) =>
        await Network.PollAsync(() => peer.CallAsync(new MemoryList()), notes => notes.Select(note => note.Id).SequenceEqual(ids));

    private static async Task<string> StoreAsync(TestPeer peer, MemoryStore note) => (await peer.CallAsync(note)).Id;
}
