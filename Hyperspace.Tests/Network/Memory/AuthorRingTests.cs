using System.Runtime.CompilerServices;
using Hyperspace.Actors.Memory;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.PubSub;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Identity;
using Hyperspace.Tests.Indexing;
using Hyperspace.Tests.Network;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Memory;

/// <summary>Tests writes, searches and repairs on the rings of authors.</summary>
[ThoroughClass]
public class AuthorRingTests : VirtualTimeTest
{
    private const string Note = "The ferry leaves at noon.";

    private static readonly MemoryOptions FrequentChecks = new() { CheckInterval = TimeSpan.FromSeconds(2) };

    // On a real index of this size, every peer would store every record and be every peer's neighbor.
    private InMemoryIndex Index => field ??= new(Network.Time, RingRecords.RingKind, RingRecords.TermsKind) { NotifiesObservers = false };

    [Fact]
    public async Task Reader_without_neighbors_finds_a_note_through_the_index_and_the_authors_ring()
    {
        var peers = await Network.StartStrangersAsync(4, configureServices: UseIndex);
        Assert.Empty(peers.SelectMany(GetCalls));
        Assert.Empty(peers.SelectMany(GetTopics));
        Assert.Empty(Index.Published);

        var id = await peers[0].PublishNoteAsync(Note);
        await Network.UntilAsync(() => Index.Published.Any(record => record.Type == EnvelopeTypes.MemoryTerms), what: "the terms are published");
        var reader = await StartReaderAsync("reader");
        Assert.Empty(await reader.RecallAllAsync("zebras"));
        Assert.Empty(GetCalls(reader));
        Assert.Empty(reader.Get<ISwitch>().ConnectedPeers);
        Assert.Equal([Note], await reader.RecallAllAsync("ferries"));
        Assert.Equal(Note, (await reader.AskMemoryAsync<MemoryNote>(new MemoryCommands.Get(id))).Content);
        Assert.Empty(GetTopics(reader));

        // Two of four members cover every vnode. If both are silent, the other two are queried.
        var queried = peers.Where(peer => reader.Rpc.Calls.Contains((peer.PeerId, RpcMethods.MemoryRecall))).ToList();
        Assert.Equal(2, queried.Count);
        queried.ForEach(peer => peer.Rpc.Replace(RpcMethods.MemoryRecall, NeverRespondAsync));
        var second = await StartReaderAsync("second");
        Assert.Equal([Note], await second.RecallAllAsync("ferries"));
        Assert.Equal(4, GetCalls(second).Distinct().Count());

        async Task<TestPeer> StartReaderAsync(string name)
        {
            var started = await Network.StartAsync(
                name,
                options =>
                    options with
                    {
                        LocalTools = null,
                        Memory = new() { IsReplicaPeer = false },
                    },
                UseIndex
            );
            peers.ToList().ForEach(peer => started.Get<ISwitch>().AddAddresses(peer.PeerId, [peer.ListenAddress]));
            return started;
        }
    }

    [Fact]
    public async Task Recall_in_a_small_network_sends_one_request_per_neighbor_and_does_not_wait_for_ring_records()
    {
        var peers = await Network.StartStrangersAsync(4, configureServices: UseIndex);
        var reader = peers[3];
        Index.StallsReads = true;
        await peers[0].PublishNoteAsync(Note);
        await Network.UntilAsync(() => Index.Published.Any(record => record.Type == EnvelopeTypes.MemoryTerms), what: "the terms are published");
        Assert.Equal([Note], await reader.RecallAllAsync("ferry"));
        Assert.Equal(3, GetCalls(reader).Count());
    }

    [Fact]
    public async Task Prefix_that_a_replica_receives_adds_nothing_to_the_prefix_that_the_index_receives()
    {
        var peers = await Network.StartStrangersAsync(1, configureServices: UseIndex);
        await peers[0].RecallAllAsync("ferry harbour timetable");
        var toReplicas = PrefixSearch.CreateRequest(new MemoryRecallRequest { Terms = { SearchTokenizer.GetQueryTerms("ferry harbour timetable") } });
        var toIndex = Assert.Single(Index.Searches).Select(term => term.Prefix.Value >> (32 - MemoryLimits.PrefixBits));
        Assert.Equal(toReplicas.Prefixes, toIndex.Distinct().Order());
    }

    [Fact]
    public async Task Real_peers_publish_their_ring_and_terms_in_the_index()
    {
        var peers = await Network.StartStrangersAsync(2);
        await peers[0].StoreAsync(Note, "public");
        var index = peers[1].Get<IIndex>();
        IndexKey[] terms = [RingRecords.GetTermKey(SearchTokenizer.GetQueryTerms("ferry")[0])];
        var postings = await Network.PollAsync(() => index.SearchAsync(terms, null, CancellationToken.None), found => found.Items.Count > 0);
        var query = new IndexQuery([postings.Items[0].Key], 4096);
        var rings = await Network.PollAsync(() => index.GetAsync(query, CancellationToken.None), found => found.Items.Count > 0);
        Assert.Equal(peers.Select(member => member.Id).Order(), RingRecords.ReadMembers(rings.Items[0])!.Select(id => id.ToString()).Order());
    }

    [Fact]
    public async Task Store_and_recall_continue_past_a_silent_replica_and_skip_an_unresponsive_one()
    {
        var peers = await Network.StartCircleAsync(5, configureServices: UseIndex);
        var (author, ring) = (peers[0], new PlacementRing(peers.Select(member => member.PeerId)));
        var vnode = MemoryScope.ForSharedNotes(author.Id, new(""), Audience.Public).Vnode;
        var others = ring.PreferenceList(vnode).Where(peer => peer != author.PeerId).ToList();
        var reader = peers.Single(member => member.PeerId == others[^1]);

        // Two are silent, so that the write needs a fallback peer even if it has three regular replicas.
        List<(TestPeer From, PeerId To)> silent = [(author, others[0]), (author, others[1]), (reader, others[0])];
        silent.ForEach(link => Network.GetLink(link.From, peers.Single(peer => peer.PeerId == link.To)).Cut());
        var started = Network.Time.GetTimestamp();
        Assert.Equal(3, (await author.AskMemoryAsync<MemoryStored>(new MemoryCommands.Store("", Note, Audience.Public))).ReplicaCount);
        Assert.Equal([Note], await reader.RecallAllAsync("ferry"));
        Assert.InRange(Network.Time.GetElapsedTime(started).TotalSeconds, 0, 2);

        await Network.UntilAsync(() => silent.All(link => link.From.Get<ISwitch>().IsUnresponsive(link.To)));
        author.Rpc.Calls.Clear();
        reader.Rpc.Calls.Clear();
        await author.PublishNoteAsync("The ferry is late.");
        Assert.Equal(2, (await reader.RecallAllAsync("ferry")).Count);
        Assert.DoesNotContain(GetCalls(author).Concat(GetCalls(reader)), call => call.Peer == others[0] && call.Method != RpcMethods.MemoryDigest);
    }

    [Fact]
    public async Task Replicas_restore_three_copies_while_the_author_is_offline()
    {
        var peers = await Network.StartCircleAsync(5, (_, options) => options with { Memory = FrequentChecks }, UseIndex);
        var (author, others) = (peers[0], peers.Skip(1).ToList());
        var vnode = NoteId.Parse(await author.PublishNoteAsync(Note))!.Value.Vnode;
        await Network.UntilAsync(() => !Index.Published.IsEmpty, what: "the ring is published");
        var first = new PlacementRing(others.Select(member => member.PeerId)).PreferenceList(vnode)[0];
        var lost = others.Single(member => member.PeerId == first);
        await Network.UntilAsync(() => GetTopics(lost).Contains(Topics.MemoryFor(author.Id)), what: "the replica follows the ring");

        others.Remove(lost);
        await author.KillAsync();
        await lost.KillAsync();
        Assert.Equal([Note], await others[0].RecallAllAsync("ferry"));
        await Network.UntilAsync(async () => (await Task.WhenAll(others.Select(other => other.CountHeldAsync()))).Sum() == 3, what: "three copies exist");
    }

    [Fact]
    public async Task Note_from_the_former_global_ring_is_served_until_its_author_has_a_ring_and_is_then_handed_over()
    {
        var (author, clock) = (GoldenKeys.CreateIdentity(99), new HybridClock(Network.Time));
        var notes = MemoryPeer.Notes(author).Writer;
        var note = notes.Decide(new MemoryCommands.Store("", Note, Audience.Public), MemoryPeer.Now).Records[0];
        var peers = await Network.StartCircleAsync(4, (_, options) => options with { Memory = FrequentChecks }, UseIndex);
        await Task.WhenAll(peers.Select(peer => peer.TrustAsync(author.PeerId.ToString())));
        await File.WriteAllTextAsync(Path.Combine(peers[0].DataDirectory, "memory-holders"), "uptimes of an earlier version");
        await peers[0].RestartWithRecordsAsync(new MemoryChange(note.Scope.Vnode, [note.Envelope], []));
        await Network.UntilAsync(
            () => Index.Queries.Count(query => query.Keys.Contains(RingRecords.GetKey(author.PeerId))) > 1,
            what: "the replica has looked for the ring twice"
        );
        Assert.Equal([Note], await peers[1].RecallAllAsync("ferry"));

        Index.Publish(RingRecords.SealRing(author, peers.Skip(1).Select(member => member.PeerId), clock.Next()));
        await Network.UntilAsync(
            async () => await Task.WhenAll(peers.Select(member => member.CountHeldAsync())) is [0, 1, 1, 1],
            what: "the note has moved to the ring"
        );
    }

    [Fact]
    public async Task Ring_of_a_stranger_cannot_make_a_replica_send_notes_beyond_the_daily_budget()
    {
        var (author, clock) = (GoldenKeys.CreateIdentity(99), new HybridClock(Network.Time));
        var notes = MemoryPeer.Notes(author).Writer;
        var note = notes.Decide(new MemoryCommands.Store("", Note, Audience.Public), MemoryPeer.Now).Records[0];
        var peers = await Network.StartCircleAsync(2, (_, options) => options with { Memory = FrequentChecks with { MaxStrangerBytes = 1 } }, UseIndex);
        var (replica, member) = (peers[0], peers[1]);
        await replica.RestartWithRecordsAsync(new MemoryChange(note.Scope.Vnode, [note.Envelope], []));

        // The member acknowledges every write and stores nothing.
        member.Rpc.Replace(RpcMethods.MemoryPut, (_, _) => AsyncEnumerable.Repeat(ReadOnlyMemory<byte>.Empty, 1));
        Index.Publish(RingRecords.SealRing(author, [member.PeerId], clock.Next()));
        await Network.UntilAsync(() => replica.Rpc.Calls.Count(call => call.Method == RpcMethods.MemoryDigest) >= 3, what: "two checks have ended");
        Assert.Single(replica.Rpc.Calls, call => call.Method == RpcMethods.MemoryPut);
    }

    [Fact]
    public async Task Private_notes_publish_nothing_and_a_slow_member_is_not_replaced_by_a_stranger()
    {
        var members = await Network.StartCircleAsync(4, configureServices: UseIndex);
        await Network.StartNeighborAsync("stranger", configureServices: UseIndex);
        members[1].Rpc.Replace(RpcMethods.MemoryPut, NeverRespondAsync);
        members[2].Rpc.Replace(RpcMethods.MemoryPut, NeverRespondAsync);

        // A write is late after 250 ms.
        var stored = members[0].Api.CallAsync("memory.store", new() { ["content"] = Note });
        await Network.PassAsync(TimeSpan.FromSeconds(1.5));
        Assert.False(stored.IsCompleted);
        var asked = members[0].Rpc.Calls.Where(call => call.Method == RpcMethods.MemoryPut).Select(call => call.Peer);
        Assert.Equal(members.Skip(1).Select(member => member.PeerId).Order(), asked.Distinct().Order());

        await Network.RunAsync(stored);
        Assert.Empty(Index.Published);
    }

    private static IEnumerable<(PeerId Peer, string Method)> GetCalls(TestPeer peer) =>
        peer.Rpc.Calls.Where(call => call.Method.StartsWith("memory.", StringComparison.Ordinal));

    private static IEnumerable<string> GetTopics(TestPeer peer) =>
        peer.Get<IPubSub>().Topics.Where(topic => topic.StartsWith(Topics.Memory, StringComparison.Ordinal));

    private static async IAsyncEnumerable<ReadOnlyMemory<byte>> NeverRespondAsync(RpcCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await Task.Delay(Timeout.Infinite, cancellationToken);
        yield break;
    }

    private void UseIndex(IServiceCollection services) => services.AddSingleton<IIndex>(Index);
}
