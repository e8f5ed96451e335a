using System.Text;
using Google.Protobuf;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Libp2p.Kademlia.Wire;
using Hyperspace.Libp2p.Multiformats;
using static Hyperspace.Libp2p.Kademlia.Wire.Message.Types;

namespace Hyperspace.Tests.Libp2p.Kademlia;

public class KademliaServerTests
{
    private static readonly PeerId Self = DhtTestPeers.Number(0);
    private static readonly PeerId Sender = DhtTestPeers.Number(1);
    private static readonly DateTimeOffset Now = DhtTestPeers.Start;
    private readonly KademliaServer _server = new(
        Self,
        new KademliaOptions
        {
            Validators = new Dictionary<string, IRecordValidator> { ["t"] = new PlusValidator() },
            MaxRecordBytes = 100,
            RequestsPerMinutePerPeer = 20_000,
            WritesPerMinutePerPeer = 20_000,
        },
        DhtTestPeers.AddressOf
    );

    public KademliaServerTests()
    {
        for (var i = 1; i < 60; i++)
        {
            _server.Table = _server.Table.MarkSeen(DhtTestPeers.Number(i), null, Now).Table;
        }
    }

    [Fact]
    public void Find_node_returns_the_closest_peers_with_addresses_excluding_sender_and_self()
    {
        var reply = _server.Handle(KademliaMessages.FindNode([1, 2, 3]), Sender, Now).Reply!;
        var named = KademliaMessages.FromWire(reply.CloserPeers, 100, 8);
        Assert.Equal(20, named.Count);
        Assert.Equal(_server.Table.GetClosest(DhtKey.From([1, 2, 3]), 21).Where(p => p != Sender).Take(20), named.Select(p => p.Peer));
        Assert.All(named, p => Assert.Equal(DhtTestPeers.AddressOf(p.Peer), p.Addresses));
    }

    [Fact]
    public void Find_node_returns_the_local_peer_or_a_known_client_when_it_is_the_target()
    {
        var reply = _server.Handle(KademliaMessages.FindNode(Self.Bytes.Span), Sender, Now).Reply!;
        Assert.Equal(Self.Bytes.ToArray(), reply.CloserPeers[0].Id.ToByteArray());
        var client = DhtTestPeers.Number(500);
        reply = _server.Handle(KademliaMessages.FindNode(client.Bytes.Span), Sender, Now).Reply!;
        Assert.Equal(client.Bytes.ToArray(), reply.CloserPeers[0].Id.ToByteArray());
    }

    [Fact]
    public void Put_record_is_echoed_and_can_be_retrieved_until_it_expires()
    {
        var put = KademliaMessages.PutValue("/t/a"u8, "+1"u8, Now);
        Assert.Equal(put, _server.Handle(put, Sender, Now).Reply);
        var got = _server.Handle(KademliaMessages.GetValue("/t/a"u8), Sender, Now.AddSeconds(1)).Reply!;
        Assert.Equal(
            ("/t/a", "+1", "2026-01-01T00:00:00.000000000Z"),
            (got.Record.Key.ToStringUtf8(), got.Record.Value.ToStringUtf8(), got.Record.TimeReceived)
        );
        Assert.Equal(20, got.CloserPeers.Count);
        Assert.Null(_server.Handle(KademliaMessages.GetValue("/t/a"u8), Sender, Now.AddHours(48)).Reply!.Record);
    }

    [Fact]
    public void Put_of_a_worse_record_returns_the_better_stored_record()
    {
        _server.Handle(KademliaMessages.PutValue("/t/a"u8, "+2"u8, Now), Sender, Now);
        var reply = _server.Handle(KademliaMessages.PutValue("/t/a"u8, "+1"u8, Now), Sender, Now).Reply!;
        Assert.Equal("+2", reply.Record.Value.ToStringUtf8());
        reply = _server.Handle(KademliaMessages.PutValue("/t/a"u8, "+3"u8, Now), Sender, Now).Reply!;
        Assert.Equal("+3", reply.Record.Value.ToStringUtf8());
    }

    [Theory]
    [InlineData("/t/a", "no plus")]
    [InlineData("/other/a", "+1")]
    [InlineData("t/a", "+1")]
    [InlineData("//a", "+1")]
    [InlineData("/t", "+1")]
    [InlineData("/t/a", "+0000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000")]
    public void Invalid_record_or_record_without_a_validator_is_rejected(string key, string value)
    {
        var put = KademliaMessages.PutValue(Encoding.UTF8.GetBytes(key), Encoding.UTF8.GetBytes(value), Now);
        Assert.NotNull(_server.Handle(put, Sender, Now).Refusal);
        Assert.Equal(0, _server.Records.Count);
    }

    [Fact]
    public void Put_with_a_mismatched_key_or_no_record_is_rejected()
    {
        var put = KademliaMessages.PutValue("/t/a"u8, "+1"u8, Now);
        put.Key = ByteString.CopyFromUtf8("/t/b");
        Assert.NotNull(_server.Handle(put, Sender, Now).Refusal);
        put.Record = null;
        Assert.NotNull(_server.Handle(put, Sender, Now).Refusal);
    }

    [Fact]
    public void Provider_is_stored_only_if_it_is_the_sender_and_has_an_address()
    {
        var key = DhtTestPeers.Multihash("x");
        Announce(DhtTestPeers.Number(2), 1);
        Announce(Sender, 0);
        Assert.Empty(_server.GetKnownProviders(key, Now));
        Announce(Sender, 1);
        var reply = _server.Handle(KademliaMessages.GetProviders(key), DhtTestPeers.Number(3), Now).Reply!;
        Assert.Equal(Sender.Bytes.ToArray(), Assert.Single(reply.ProviderPeers).Id.ToByteArray());
        _server.SetProvided(key, true);
        Assert.Equal([Self, Sender], _server.GetKnownProviders(key, Now).Select(p => p.Peer));
        Assert.NotNull(_server.Handle(KademliaMessages.AddProvider("short"u8, new(Sender, DhtTestPeers.AddressOf(Sender))), Sender, Now).Refusal);

        void Announce(PeerId provider, int addresses)
        {
            var message = KademliaMessages.AddProvider(key, new(provider, [.. DhtTestPeers.AddressOf(provider).Take(addresses)]));
            Assert.Equal(ServerReply.None, _server.Handle(message, Sender, Now));
        }
    }

    [Theory]
    [InlineData("9999-12-31T23:59:59.000000000Z")]
    [InlineData("0001-01-01T00:00:00.000000000Z")]
    [InlineData("yesterday")]
    [InlineData("")]
    public void Record_time_skew_is_ignored_in_favor_of_the_local_clock(string time)
    {
        var put = KademliaMessages.PutValue("/t/a"u8, "+1"u8, Now);
        put.Record.TimeReceived = time;
        Assert.NotNull(_server.Handle(put, Sender, Now).Reply);
        Assert.Equal(
            "2026-01-01T00:00:00.000000000Z",
            _server.Handle(KademliaMessages.GetValue("/t/a"u8), Sender, Now.AddHours(47)).Reply!.Record.TimeReceived
        );
        Assert.Null(_server.Handle(KademliaMessages.GetValue("/t/a"u8), Sender, Now.AddHours(48)).Reply!.Record);
    }

    [Theory]
    [InlineData(0, false)]
    [InlineData(1, true)]
    [InlineData(512, true)]
    [InlineData(513, false)]
    public void Key_size_out_of_range_is_rejected_for_every_query_type(int size, bool accepted)
    {
        foreach (var type in (MessageType[])[MessageType.FindNode, MessageType.GetValue, MessageType.GetProviders])
        {
            Assert.Equal(accepted, _server.Handle(new Message { Type = type, Key = ByteString.CopyFrom(new byte[size]) }, Sender, Now).Refusal is null);
        }
    }

    [Fact]
    public void Value_flood_is_rate_limited_per_peer()
    {
        var server = new KademliaServer(
            Self,
            new KademliaOptions
            {
                Validators = new Dictionary<string, IRecordValidator> { ["t"] = new PlusValidator() },
                RequestsPerMinutePerPeer = 100,
                WritesPerMinutePerPeer = 10,
            },
            DhtTestPeers.AddressOf
        );
        var accepted = Enumerable
            .Range(0, 50)
            .Count(i => server.Handle(KademliaMessages.PutValue(Encoding.UTF8.GetBytes($"/t/{i}"), "+1"u8, Now), Sender, Now).Refusal is null);
        Assert.Equal(10, accepted);
        Assert.Equal(10, server.Records.Count);
        Assert.Equal(50, Enumerable.Range(0, 100).Count(_ => server.Handle(KademliaMessages.Ping(), Sender, Now).Refusal is null));
        Assert.Null(server.Handle(KademliaMessages.Ping(), DhtTestPeers.Number(2), Now).Refusal);
        Assert.Null(server.Handle(KademliaMessages.PutValue("/t/later"u8, "+1"u8, Now), Sender, Now.AddMinutes(1)).Refusal);
    }

    [Fact]
    public void Record_that_no_longer_validates_is_removed_and_not_returned()
    {
        var validator = new ToggleValidator();
        var server = new KademliaServer(
            Self,
            new KademliaOptions { Validators = new Dictionary<string, IRecordValidator> { ["t"] = validator } },
            DhtTestPeers.AddressOf
        );
        Assert.NotNull(server.Handle(KademliaMessages.PutValue("/t/a"u8, "v"u8, Now), Sender, Now).Reply);
        validator.IsAccepting = false;
        Assert.Null(server.Handle(KademliaMessages.GetValue("/t/a"u8), Sender, Now).Reply!.Record);
        Assert.Equal(0, server.Records.Count);
    }

    [Fact]
    public void Response_with_long_provider_addresses_stays_within_the_message_size_limit()
    {
        var key = DhtTestPeers.Multihash("x");
        var options = new KademliaOptions();
        for (var i = 100; i < 164; i++)
        {
            var provider = DhtTestPeers.Number(i);
            var addresses = Enumerable.Range(0, 8).Select(n => Multiaddr.Parse($"/dns4/{n}{new string('a', 1000)}/tcp/1"));
            Assert.Null(_server.Handle(KademliaMessages.AddProvider(key, new(provider, [.. addresses])), provider, Now).Refusal);
        }

        var reply = _server.Handle(KademliaMessages.GetProviders(key), Sender, Now).Reply!;
        Assert.InRange(reply.CalculateSize(), 200_000, options.MaxMessageBytes);
        Assert.Equal(20, reply.CloserPeers.Count);
    }

    [Fact]
    public void Routing_table_snapshot_is_bounded_and_a_corrupt_snapshot_decodes_as_empty()
    {
        var peers = Enumerable
            .Range(0, 400)
            .Select(i => new PeerAddresses(DhtTestPeers.Number(i), [.. Enumerable.Repeat(DhtTestPeers.AddressOf(DhtTestPeers.Number(i))[0], 20)]))
            .ToList();
        var bytes = RoutingTableSnapshot.Encode(peers);
        var read = RoutingTableSnapshot.Decode(bytes);
        Assert.Equal(peers.Take(RoutingTableSnapshot.MaxPeers).Select(p => p.Peer), read.Select(p => p.Peer));
        Assert.All(read, p => Assert.Equal(8, p.Addresses.Count));
        Assert.Empty(RoutingTableSnapshot.Decode(new byte[RoutingTableSnapshot.MaxBytes + 1]));
        Assert.Empty(RoutingTableSnapshot.Decode("no protobuf"u8.ToArray()));
        Assert.Empty(RoutingTableSnapshot.Decode(new SavedPeers { Version = 2, Peers = { KademliaMessages.ToWire(peers[0]) } }.ToByteArray()));
        var large = Enumerable
            .Range(0, 256)
            .Select(i => new PeerAddresses(
                DhtTestPeers.Number(i),
                [.. Enumerable.Range(0, 8).Select(n => Multiaddr.Parse($"/dns4/{n}{new string('a', 1000)}/tcp/1"))]
            ));
        Assert.InRange(RoutingTableSnapshot.Encode(large).Length, RoutingTableSnapshot.MaxBytes / 2, RoutingTableSnapshot.MaxBytes);
    }

    [Fact]
    public void Ping_is_echoed() => Assert.Equal(KademliaMessages.Ping(), _server.Handle(KademliaMessages.Ping(), Sender, Now).Reply);

    [Fact]
    public void Invalid_and_duplicate_peers_in_a_message_are_skipped()
    {
        var message = new Message();
        message.CloserPeers.Add(new Peer { Id = ByteString.CopyFrom(1, 2, 3) });
        var good = KademliaMessages.ToWire(
            new(
                DhtTestPeers.Number(7),
                [.. DhtTestPeers.AddressOf(DhtTestPeers.Number(7)), DhtTestPeers.AddressOf(DhtTestPeers.Number(7))[0].WithPeer(DhtTestPeers.Number(8))]
            )
        );
        good.Addrs.Insert(0, ByteString.CopyFrom(0xff, 0xff));
        message.CloserPeers.Add(good);
        message.CloserPeers.Add(good);
        var peer = Assert.Single(KademliaMessages.FromWire(message.CloserPeers, 20, 8));
        Assert.Equal(DhtTestPeers.Number(7), peer.Peer);
        Assert.Equal(DhtTestPeers.AddressOf(DhtTestPeers.Number(7)), peer.Addresses);
    }

    [Fact]
    public void Corrupted_message_yields_a_parse_error_a_response_or_a_refusal()
    {
        var random = new Random(11);
        var originals = new[]
        {
            KademliaMessages.PutValue("/t/a"u8, "+1"u8, Now),
            KademliaMessages.GetValue("/t/a"u8),
            KademliaMessages.FindNode(Self.Bytes.Span),
            KademliaMessages.GetProviders(DhtTestPeers.Multihash("x")),
            KademliaMessages.AddProvider(DhtTestPeers.Multihash("x"), new(Sender, DhtTestPeers.AddressOf(Sender))),
            KademliaMessages.Ping(),
        };
        var (parsed, refused) = (0, 0);
        for (var i = 0; i < 10_000; i++)
        {
            var bytes = originals[random.Next(originals.Length)].ToByteArray();
            for (var n = random.Next(1, 4); n > 0; n--)
            {
                bytes[random.Next(bytes.Length)] = (byte)random.Next(256);
            }

            bytes = random.Next(4) == 0 ? bytes[..random.Next(bytes.Length)] : bytes;
            try
            {
                var reply = _server.Handle(Message.Parser.ParseFrom(bytes), Sender, Now);
                parsed++;
                refused += reply.Refusal is null ? 0 : 1;
                _ = reply.Reply is { } message ? KademliaMessages.FromWire(message.CloserPeers, 20, 8) : [];
            }
            catch (InvalidProtocolBufferException)
            {
                // The only exception that the decoder may throw. The service closes the stream in this case.
            }
        }

        Assert.True(parsed > 500 && refused > 50);
    }

    private sealed class ToggleValidator : IRecordValidator
    {
        public bool IsAccepting { get; set; } = true;

        public bool IsValid(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) => IsAccepting;

        public int Select(ReadOnlySpan<byte> key, IReadOnlyList<ReadOnlyMemory<byte>> values) => 0;
    }
}
