using Google.Protobuf;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Indexing;

public class IndexProtocolTests
{
    private const uint Key = 0x1234_5678;
    private const uint Term = 0xabcd_ef01;

    [Theory]
    [InlineData(0, 2)]
    [InlineData(0, 12)]
    [InlineData(1, 12)]
    [InlineData(12, 2)]
    [InlineData(150, 2)]
    public void Published_record_and_its_terms_are_found_after_the_author_goes_silent(int servers, int clients)
    {
        using var network = new IndexNetwork(servers, clients);
        var (author, reader) = (network.Peers[^1], network.Peers[^2]);
        var record = network.Publish(author, Key);
        network.Publish(author, Key, "terms", [Term, 7]);
        author.IsSilent = true;

        Assert.Equal(record.Id, Assert.Single(network.Get(reader, Key)).Id);
        Assert.Equal([new TermPosting(new(Term), new(Key))], network.Search(reader, Term, Term + 1));
    }

    [Fact]
    public void Search_sends_only_prefixes()
    {
        using var network = new IndexNetwork(40, 1);
        network.Search(network.Peers[^1], Term);

        Assert.Equal([0xabc0_0000u], network.Requests.SelectMany(sent => sent.Request.Keys).Distinct());
    }

    [Fact]
    public void Search_in_a_small_network_takes_one_round_and_one_request_per_peer_even_with_a_silent_peer()
    {
        using var network = new IndexNetwork(11, 1);
        network.GetClosestServers(new IndexKey(Term).Prefix.Value)[0].IsSilent = true;
        var caller = network.Peers[^1];

        Assert.Equal(1, network.Run(caller, new SearchOperation(caller.Node, [new(Term), new(Key), new(5)], network.Now)));
        Assert.Distinct(network.Requests.Select(sent => sent.To));
    }

    [Fact]
    public void Read_is_hedged_past_silent_replicas_before_their_requests_time_out()
    {
        using var network = new IndexNetwork(11, 2);
        network.Publish(network.Peers[^2], Key);
        network.Peers.ForEach(peer => network.Sync(peer));
        network.GetClosestServers(Key).Take(4).ToList().ForEach(peer => peer.IsSilent = true);
        var read = new GetOperation(network.Peers[^1].Node, new IndexQuery([new(Key)], 4096), network.Now);

        Assert.Equal(3, network.Run(network.Peers[^1], read));
        Assert.Single(read.Entries);
    }

    [Fact]
    public void Read_without_any_response_is_incomplete()
    {
        using var network = new IndexNetwork(3, 1);
        network.Peers.ForEach(peer => peer.IsSilent = true);
        var read = new GetOperation(network.Peers[^1].Node, new IndexQuery([new(Key)], 4096), network.Now);
        network.Run(network.Peers[^1], read);

        Assert.False(read.Lookup.IsComplete);
    }

    [Fact]
    public void Replicas_that_claim_records_but_withhold_or_forge_them_do_not_hide_a_record()
    {
        using var network = new IndexNetwork(60, 2);
        var record = network.Publish(network.Peers[^2], Key);
        var forged = record.Envelope.Bytes.ToArray();
        forged[^1] ^= 1;
        var misplaced = network.Sign(network.Peers[0], Key + 1).Bytes.ToArray();
        foreach (var (liar, lie) in network.GetClosestServers(Key).Zip(new[] { forged, misplaced, null }))
        {
            liar.Tamper = reply => new IndexReply
            {
                Closer = { reply.Closer },
                Found = { Key },
                Envelopes = { lie is null ? Array.Empty<ByteString>() : [ByteString.CopyFrom(lie)] },
            };
        }

        Assert.Equal(record.Id, Assert.Single(network.Get(network.Peers[^1], Key)).Id);
    }

    [Fact]
    public void Record_returned_for_the_wrong_key_is_still_accepted_from_its_own_index_peers()
    {
        using var network = new IndexNetwork(2, 2);
        var record = network.Create(network.Peers[2], Key);
        var read = new GetOperation(network.Peers[3].Node, new IndexQuery([new(Key), new(Term)], 4096), network.Now);
        var reply = new IndexReply { Envelopes = { ByteString.CopyFrom(record.Envelope.Bytes.Span) } };

        read.OnReply(new IndexStep(network.Peers[0].Self, [new(Term)]), reply, network.Now);
        Assert.Empty(read.Entries);
        read.OnReply(new IndexStep(network.Peers[1].Self, [new(Key)]), reply, network.Now);
        Assert.Equal(record.Id, Assert.Single(read.Entries).Id);
    }

    [Fact]
    public void Read_returns_the_newest_version_within_its_budget()
    {
        using var network = new IndexNetwork(6, 2);
        var (author, reader) = (network.Peers[^2], network.Peers[^1]);
        network.Publish(author, Key, "a");
        network.Publish(author, Key, "b");
        var newest = network.Publish(author, Key, "a");

        Assert.Equal(2, network.Get(reader, Key).Count);
        Assert.Equal(newest.Id, Assert.Single(network.Get(reader, Key, newest.Envelope.Bytes.Length + 10)).Id);
    }

    [Fact]
    public void Author_with_several_newer_records_does_not_crowd_another_out_of_a_read()
    {
        using var network = new IndexNetwork(6, 3);
        var (quiet, busy, reader) = (network.Peers[^3], network.Peers[^2], network.Peers[^1]);
        var older = network.Publish(quiet, Key, "a");
        network.Publish(busy, Key, "a");
        network.Publish(busy, Key, "b");
        var newest = network.Publish(busy, Key, "c");

        Assert.Equal([newest.Id, older.Id], network.Get(reader, Key, (2 * newest.Envelope.Bytes.Length) + 10).Select(entry => entry.Id));
    }

    [Fact]
    public void Index_peer_rejects_records_that_are_not_public_not_the_callers_or_outside_its_shard()
    {
        using var network = new IndexNetwork(60, 2);
        var (author, other, closest) = (network.Peers[^1], network.Peers[^2], network.GetClosestServers(Key));
        int Put(IndexNetwork.Peer server, IndexNetwork.Peer caller, Audience? audience = null)
        {
            var bytes = ByteString.CopyFrom(network.Sign(author, Key, audience: audience).Bytes.Span);
            server.Node.Serve(RpcMethods.IndexPut, new IndexRequest { Keys = { Key }, Envelopes = { bytes } }, caller.Self, caller.Self, network.Now);
            return server.Node.Store.Count;
        }

        Assert.Equal(0, Put(closest[0], author, Audience.Private));
        Assert.Equal(0, Put(closest[0], other));
        Assert.Equal(0, Put(closest[IndexLimits.Replicas], author));
        Assert.Equal(0, Put(closest[^1], author));
        Assert.Equal(0, Put(other, author));
        Assert.Equal(1, Put(closest[IndexLimits.Replicas - 1], author));
    }

    [Fact]
    public void Put_reply_lists_the_records_that_the_index_peer_does_not_store()
    {
        using var network = new IndexNetwork(12, 2);
        var (author, other, server) = (network.Peers[^1], network.Peers[^2], network.GetClosestServers(Key)[0]);
        var (older, newer) = (network.Sign(author, Key), network.Sign(author, Key));
        byte[] forged = [.. newer.Bytes.Span[..^1], (byte)~newer.Bytes.Span[^1]];
        ReadOnlyMemory<byte>[] records = [newer.Bytes, forged, network.Sign(other, Key).Bytes, newer.Bytes, older.Bytes];
        var request = new IndexRequest { Keys = { Key }, Envelopes = { records.Select(UnsafeByteOperations.UnsafeWrap) } };

        var reply = server.Node.Serve(RpcMethods.IndexPut, request, author.Self, author.Self, network.Now);

        Assert.Equal([1u, 2u, 4u], reply.Rejected.Select(rejection => rejection.Position));
        Assert.Contains("signature", reply.Rejected[0].Reason, StringComparison.Ordinal);
        Assert.Equal(1, server.Node.Store.Count);
    }

    [Fact]
    public void Record_outlives_all_peers_that_it_was_written_to()
    {
        using var network = new IndexNetwork(24, 1);
        var record = network.Publish(network.Peers[^1], Key);
        foreach (var original in network.Peers.ToList())
        {
            original.IsSilent = true;
            network.Peers.ForEach(peer => peer.Forget(original));
            network.Join(isServer: true);
            network.Now += IndexLimits.SyncInterval;
            network.Peers.FindAll(peer => !peer.IsSilent).ForEach(peer => network.Sync(peer));
        }

        Assert.Equal(record.Id, Assert.Single(network.Get(network.Join(isServer: false), Key)).Id);
    }

    [Fact]
    public void Repeated_sync_transfers_nothing()
    {
        using var network = new IndexNetwork(1, 1);
        network.Publish(network.Peers[1], Key);
        var joiner = network.Join(isServer: true);
        Assert.Equal(2, network.Sync(joiner));

        network.Now += IndexLimits.SyncInterval;
        Assert.Equal(0, network.Sync(joiner));
    }

    [Fact]
    public void Record_published_alone_is_written_when_a_peer_appears_and_then_only_at_the_republish_interval()
    {
        using var network = new IndexNetwork(0, 1);
        var author = network.Peers[0];
        network.Publish(author, Key);
        var server = network.Join(isServer: true);
        network.WriteDue(author);
        Assert.Equal(1, server.Node.Store.Count);

        network.Now += IndexLimits.SmallNetworkRepublishInterval - TimeSpan.FromSeconds(1);
        network.WriteDue(author);
        Assert.Single(network.Requests);

        network.Now += TimeSpan.FromSeconds(1);
        network.WriteDue(author);
        Assert.Equal(2, network.Requests.Count);
    }

    [Fact]
    public void Republish_interval_grows_with_the_number_of_records_of_a_type()
    {
        using var network = new IndexNetwork(12, 1);
        var author = network.Peers[^1];
        for (var key = 0u; key < 3 * IndexLimits.MaxRepublishedPerType / 2; key++)
        {
            author.Publications.Add(network.Create(author, key));
        }

        network.WriteDue(author);

        Assert.Equal(network.Now + (IndexLimits.RepublishInterval * 1.5), author.Publications.GetNextDue(network.Now));
    }

    [Fact]
    public void Failed_write_is_retried_with_backoff()
    {
        using var network = new IndexNetwork(1, 1);
        var (server, author) = (network.Peers[0], network.Peers[1]);
        server.IsSilent = true;
        network.Publish(author, Key);
        server.IsSilent = false;
        network.Now = author.Publications.GetNextDue(network.Now)!.Value;
        network.WriteDue(author);

        Assert.Equal(2, network.Requests.Count);
        Assert.Equal(1, server.Node.Store.Count);
    }

    [Fact]
    public void Write_that_reached_only_the_farthest_replica_is_retried()
    {
        using var network = new IndexNetwork(16, 2);
        var (author, overloaded) = (network.Peers[^1], network.GetClosestServers(Key)[..(IndexLimits.Replicas - 1)]);
        overloaded.ForEach(server => server.IsSilent = true);
        network.Publish(author, Key);
        overloaded.ForEach(server => server.IsSilent = false);
        Assert.Equal(1, network.GetClosestServers(Key).Sum(server => server.Node.Store.Count));
        Assert.Empty(network.Get(network.Peers[^2], Key));

        network.Now += TimeSpan.FromSeconds(1);
        network.WriteDue(author);

        Assert.Single(network.Get(network.Peers[^2], Key));
    }

    [Fact]
    public void Flood_from_one_address_block_displaces_only_its_own_records()
    {
        using var network = new IndexNetwork(0, 40);
        var store = new IndexStore();
        IndexEntry[] honest = [network.Create(network.Peers[0], Key), network.Create(network.Peers[0], Key, "terms", terms: [Term])];
        Assert.All(honest, entry => Assert.True(store.Add(entry, "honest", _ => true)));
        foreach (var (i, sybil) in network.Peers.Index().Skip(1))
        {
            store.Add(network.Create(sybil, Key, priority: 99), "attacker", _ => true);
            store.Add(network.Create(sybil, (uint)i, "terms", terms: [Term]), "attacker", _ => true);
            store.Add(network.Create(sybil, (uint)i, new string('x', 256)), "attacker", _ => true);
        }

        Assert.All(honest, entry => Assert.Same(entry, store.Find(entry.Id)));
        Assert.InRange(store.Get(new(Key), network.Now).Count(), 1, IndexNetwork.Kind.MaxRecordsPerKey);
        Assert.InRange(store.Search(new IndexKey(Term).Prefix, network.Now).Count(), 1, IndexNetwork.Kind.MaxRecordsPerKey);
        Assert.InRange(store.Bytes, 1, IndexNetwork.Kind.MaxStoreBytes);
    }

    [Fact]
    public void Flood_that_arrives_by_sync_counts_as_one_share()
    {
        using var network = new IndexNetwork(2, 12);
        var (victim, attacker) = (network.Peers[0], network.Peers[1]);
        var honest = network.Create(network.Peers[2], Key);
        victim.Node.Store.Add(honest, "honest", _ => true);
        foreach (var sybil in network.Peers.Skip(3))
        {
            attacker.Node.Store.Add(network.Create(sybil, Key, priority: 99), sybil, _ => true);
        }

        network.Sync(victim);

        Assert.Equal(IndexNetwork.Kind.MaxRecordsPerKey, victim.Node.Store.Count);
        Assert.Same(honest, victim.Node.Store.Find(honest.Id));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(8)]
    public void Author_with_several_records_does_not_displace_another_of_the_same_sender(int arrivedEarlier)
    {
        using var network = new IndexNetwork(0, 3);
        var (store, source) = (new IndexStore(), new SyncSource(network.Peers[0].Self));
        var quiet = network.Create(network.Peers[1], Key);
        var records = Enumerable.Range(0, 8).Select(slot => network.Create(network.Peers[2], Key, $"{slot}", priority: 99)).ToList();
        records.Insert(arrivedEarlier, quiet);

        records.ForEach(record => store.Add(record, source, _ => true));

        Assert.Equal(IndexNetwork.Kind.MaxRecordsPerKey, store.Count);
        Assert.Same(quiet, store.Find(quiet.Id));
    }

    [Fact]
    public void Term_list_with_only_common_terms_does_not_displace_copied_lists()
    {
        using var network = new IndexNetwork(0, 2);
        var (store, source) = (new IndexStore(), new SyncSource(network.Peers[0].Self));
        for (var key = 1u; key <= IndexNetwork.Kind.MaxRecordsPerKey; key++)
        {
            store.Add(network.Create(network.Peers[0], key, terms: [Term, key]), source, _ => true);
        }

        Assert.False(store.Add(network.Create(network.Peers[1], Key, terms: [Term]), "writer", _ => true));
    }

    [Fact]
    public void Sync_ends_when_the_peer_stops_serving()
    {
        using var network = new IndexNetwork(2, 0);
        var peer = network.Peers[0];
        peer.Sync.Begin(network.Now);
        Assert.NotNull(peer.Sync.Next());

        peer.IsServer = false;
        Assert.Null(peer.Sync.Next());
    }

    [Fact]
    public void Full_store_frees_space_for_several_records_at_once()
    {
        using var network = new IndexNetwork(0, 1);
        var (store, evictions) = (new IndexStore(), 0);
        for (var key = 0u; key < 200; key++)
        {
            var before = store.Count;
            Assert.True(store.Add(network.Create(network.Peers[0], key), "sender", _ => true));
            evictions += store.Count > before ? 0 : 1;
        }

        Assert.InRange(evictions, 1, (200 - store.Count) / 4);
    }

    [Fact]
    public void Expired_records_are_not_returned()
    {
        using var network = new IndexNetwork(3, 1);
        network.Publish(network.Peers[^1], Key);
        network.Publish(network.Peers[^1], Key, "terms", [Term]);
        network.Now += IndexNetwork.Kind.MaxAge;

        Assert.Empty(network.Get(network.Peers[0], Key));
        Assert.Empty(network.Search(network.Peers[0], Term));
    }
}
