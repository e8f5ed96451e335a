using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Indexing;
using Hyperspace.Actors.Memory;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Identity;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Memory;

/// <summary>Tests writes, searches and repairs on the rings of authors.</summary>
public class AuthorRingTests
{
    private const string Note = "The ferry leaves at noon.";

    private static readonly MemoryOptions FrequentChecks = new() { CheckInterval = TimeSpan.FromMilliseconds(50) };

    [Fact]
    public async Task Reader_without_neighbors_finds_a_note_through_the_index_and_the_authors_ring()
    {
        await using var mesh = await MemoryMesh.StartAsync(5, isStranger: _ => true, hidden: 4);
        var (author, reader) = (mesh.Members[0], mesh.Members[4]);
        Assert.All(mesh.Members, member => Assert.Empty(member.Link.Calls));
        Assert.All(mesh.Members, member => Assert.Empty(member.Topics));
        Assert.Empty(mesh.Index.Published);

        var id = await author.StoreAsync(Note);
        await Eventually.TrueAsync(() => mesh.Index.Published.Any(record => record.Type == EnvelopeTypes.MemoryTerms), what: "the terms are published");
        Assert.Equal([Note], await reader.RecallAsync("ferries"));
        Assert.Equal(Note, (await reader.AskAsync<MemoryNote>(new MemoryCommands.Get(id))).Content);

        // Two of four members cover every vnode. If both are silent, the other two are queried.
        reader.Link.Silent = [.. reader.Link.Calls.Where(call => call.Method == RpcMethods.MemoryRecall).Select(call => call.Peer).Take(2)];
        Assert.Equal([Note], await reader.RecallAsync("ferries"));

        reader.Link.Calls.Clear();
        Assert.Empty(await reader.RecallAsync("zebras"));
        Assert.Empty(reader.Link.Calls);
        Assert.Empty(reader.Topics);
    }

    [Fact]
    public async Task Recall_in_a_small_network_sends_one_request_per_neighbor_and_does_not_wait_for_ring_records()
    {
        await using var mesh = await MemoryMesh.StartAsync(4, isStranger: _ => true);
        var reader = mesh.Members[3];
        reader.Index.StallsReads = true;
        await mesh.Members[0].StoreAsync(Note);
        await Eventually.TrueAsync(() => mesh.Index.Published.Any(record => record.Type == EnvelopeTypes.MemoryTerms), what: "the terms are published");
        Assert.Equal([Note], await reader.RecallAsync("ferry"));
        Assert.Equal(3, reader.Link.Calls.Count);
    }

    [Fact]
    public async Task Prefix_that_a_replica_receives_adds_nothing_to_the_prefix_that_the_index_receives()
    {
        await using var mesh = await MemoryMesh.StartAsync(1);
        await mesh.Members[0].RecallAsync("ferry harbour timetable");
        var toReplicas = PrefixSearch.CreateRequest(new MemoryRecallRequest { Terms = { MemoryPeer.Words.GetQueryTerms("ferry harbour timetable") } });
        var toIndex = Assert.Single(mesh.Index.Searches).Select(term => term.Prefix.Value >> (32 - MemoryLimits.PrefixBits));
        Assert.Equal(toReplicas.Prefixes, toIndex.Distinct().Order());
    }

    [Fact]
    public async Task Real_peers_publish_their_ring_and_terms_in_the_index()
    {
        await using var network = await MemoryNetwork.StartAsync(2, strangers: true);
        await network.Members[0].StoreAsync(Note, "public");
        var index = network.Members[1].Peer.Services.GetRequiredService<IIndex>();
        IndexKey[] terms = [RingRecords.GetTermKey(MemoryPeer.Words.GetQueryTerms("ferry")[0])];
        var postings = await Eventually.PollAsync(() => index.SearchAsync(terms, null, CancellationToken.None), found => found.Items.Count > 0);
        var query = new IndexQuery([postings.Items[0].Key], 4096);
        var rings = await Eventually.PollAsync(() => index.GetAsync(query, CancellationToken.None), found => found.Items.Count > 0);
        Assert.Equal(
            network.Members.Select(member => member.Peer.PeerId).Order(),
            RingRecords.ReadMembers(rings.Items[0])!.Select(id => id.ToString()).Order()
        );
    }

    [Fact]
    public async Task Store_and_recall_continue_past_a_silent_replica_and_skip_an_unresponsive_one()
    {
        await using var mesh = await MemoryMesh.StartAsync(5);
        var (author, ring) = (mesh.Members[0], new PlacementRing(mesh.Members.Select(member => member.Id)));
        var vnode = MemoryScope.ForSharedNotes(author.Id.ToString(), new(""), Audience.Public).Vnode;
        var others = ring.PreferenceList(vnode).Where(peer => peer != author.Id).ToList();
        var reader = mesh.Members.Single(member => member.Id == others[^1]);

        // Two are silent, so that the write needs a fallback peer even if it has three regular replicas.
        (author.Link.Silent, reader.Link.Silent) = (others[..2], others[..1]);
        Assert.Equal(3, (await author.AskAsync<MemoryStored>(new MemoryCommands.Store("", Note, Audience.Public))).ReplicaCount);
        Assert.Equal([Note], await reader.RecallAsync("ferry"));

        (author.Link.Unresponsive, reader.Link.Unresponsive) = (others[..2], others[..1]);
        author.Link.Calls.Clear();
        reader.Link.Calls.Clear();
        await author.StoreAsync("The ferry is late.");
        Assert.Equal(2, (await reader.RecallAsync("ferry")).Count);
        Assert.DoesNotContain(author.Link.Calls.Concat(reader.Link.Calls), call => call.Peer == others[0] && call.Method != RpcMethods.MemoryDigest);
    }

    [Fact]
    public async Task Replicas_restore_three_copies_while_the_author_is_offline()
    {
        await using var mesh = await MemoryMesh.StartAsync(5, FrequentChecks);
        var (author, others) = (mesh.Members[0], mesh.Members.Skip(1).ToList());
        var vnode = NoteId.Parse(await author.StoreAsync(Note))!.Value.Vnode;
        await Eventually.TrueAsync(() => !mesh.Index.Published.IsEmpty, what: "the ring is published");
        var first = new PlacementRing(others.Select(member => member.Id)).PreferenceList(vnode)[0];
        var lost = others.Single(member => member.Id == first);
        await Eventually.TrueAsync(() => lost.Topics.Contains(Topics.MemoryFor(author.Id.ToString())), what: "the replica follows the ring");

        others.Remove(lost);
        mesh.Partition([author, lost], mesh.Members);
        Assert.Equal([Note], await others[0].RecallAsync("ferry"));
        await Eventually.TrueAsync(async () => (await Task.WhenAll(others.Select(other => other.CountHeldAsync()))).Sum() == 3, what: "three copies exist");
    }

    [Fact]
    public async Task Note_from_the_former_global_ring_is_served_until_its_author_has_a_ring_and_is_then_handed_over()
    {
        var (author, clock) = (GoldenKeys.CreateIdentity(99), new HybridClock(TimeProvider.System));
        var notes = new LocalNotes(author, clock, MemoryPeer.Key(), MemoryPeer.Words, []);
        var note = notes.Decide(new MemoryCommands.Store("", Note, Audience.Public), MemoryPeer.Now).Records[0];
        await using var mesh = await MemoryMesh.StartAsync(4, FrequentChecks, prepare: WriteOldFilesAsync);
        await Eventually.TrueAsync(() => mesh.Index.Queries.Count > 1, what: "the replica has looked for the ring twice");
        Assert.Equal([Note], await mesh.Members[1].RecallAsync("ferry"));

        mesh.Index.Publish(RingRecords.SealRing(author, mesh.Members.Skip(1).Select(member => member.Id), clock.Next()));
        await Eventually.TrueAsync(
            async () => await Task.WhenAll(mesh.Members.Select(member => member.CountHeldAsync())) is [0, 1, 1, 1],
            what: "the note has moved to the ring"
        );

        async Task WriteOldFilesAsync(int peer, string directory)
        {
            await using var store = new NoteStore(directory);
            await store.WriteAsync(new MemoryChange(note.Scope.Vnode, peer == 0 ? [note.Envelope] : [], []));
            await File.WriteAllTextAsync(Path.Combine(directory, "memory-holders"), "uptimes of an earlier version");
        }
    }

    [Fact]
    public async Task Ring_of_a_stranger_cannot_make_a_replica_send_notes_beyond_the_daily_budget()
    {
        var (author, clock) = (GoldenKeys.CreateIdentity(99), new HybridClock(TimeProvider.System));
        var notes = new LocalNotes(author, clock, MemoryPeer.Key(), MemoryPeer.Words, []);
        var note = notes.Decide(new MemoryCommands.Store("", Note, Audience.Public), MemoryPeer.Now).Records[0];
        await using var mesh = await MemoryMesh.StartAsync(2, FrequentChecks with { MaxStrangerBytes = 1 }, prepare: WriteNoteAsync);
        var (replica, member) = (mesh.Members[0], mesh.Members[1]);
        replica.Directory.Set(author.PeerId.ToString(), PeerRelation.Stranger);

        // The member acknowledges every write and stores nothing.
        member.Node.Handle(RpcMethods.MemoryPut, (_, _) => AsyncEnumerable.Repeat(ReadOnlyMemory<byte>.Empty, 1));
        mesh.Index.Publish(RingRecords.SealRing(author, [member.Id], clock.Next()));
        await Eventually.TrueAsync(() => replica.Link.Calls.Count(call => call.Method == RpcMethods.MemoryDigest) >= 3, what: "two checks have ended");
        Assert.Single(replica.Link.Calls, call => call.Method == RpcMethods.MemoryPut);

        async Task WriteNoteAsync(int peer, string directory)
        {
            await using var store = new NoteStore(directory);
            await store.WriteAsync(new MemoryChange(note.Scope.Vnode, peer == 0 ? [note.Envelope] : [], []));
        }
    }

    [Fact]
    public async Task Private_notes_publish_nothing_and_a_slow_member_is_not_replaced_by_a_stranger()
    {
        await using var mesh = await MemoryMesh.StartAsync(5, isStranger: i => i == 4);
        var (author, stranger) = (mesh.Members[0], mesh.Members[4]);
        author.Link.Silent = [mesh.Members[1].Id, mesh.Members[2].Id];
        var stored = author.AskAsync<MemoryStored>(new MemoryCommands.Store("", Note));
        await Eventually.TrueAsync(() => author.Link.Calls.Count(call => call.Method == RpcMethods.MemoryPut) == 3, what: "all members were asked");

        // Each search waits for the silent member's hedge delay, so the writes are late afterward.
        author.Link.Silent = [mesh.Members[1].Id];
        await author.RecallAsync("ferry");
        await author.RecallAsync("ferry");
        Assert.False(stored.IsCompletedSuccessfully);
        Assert.DoesNotContain((stranger.Id, RpcMethods.MemoryPut), author.Link.Calls);
        Assert.Empty(mesh.Index.Published);
    }
}
