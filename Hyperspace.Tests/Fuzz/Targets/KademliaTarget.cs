using Google.Protobuf;
using Hyperspace.Fuzz.Engine;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Libp2p.Kademlia.Wire;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Fuzz;

/// <summary>
/// Fuzzes Kademlia messages and records. If the first byte is 0, the input is a stream of length-prefixed requests to one server, whose stores retain the
/// earlier requests' data. If it is 1, the input is one reply, parsed as a query would parse it.
/// </summary>
internal static class KademliaTarget
{
    private static readonly PeerId Self = CreatePeerId(5);
    private static readonly PeerId Sender = CreatePeerId(6);
    private static readonly PeerId[] Known = [CreatePeerId(7), CreatePeerId(8), CreatePeerId(9)];
    private static readonly Multiaddr Address = Multiaddr.Parse("/ip4/10.0.0.1/tcp/4001");
    private static readonly DateTimeOffset Now = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private static readonly KademliaOptions Options = new()
    {
        Validators = new Dictionary<string, IRecordValidator> { ["v"] = new LongestWins() },
        MaxRecords = 8,
        MaxProviderKeys = 8,
    };

    public static FuzzTarget Create() =>
        new("kademlia", Run, Seeds)
        {
            // Readers of the protocol treat a malformed message as the end of the stream, because it is an IOException.
            IsExpectedException = e => e is InvalidProtocolBufferException or MessageFramingException or EndOfStreamException,

            // Each input allocates a server, and every two bytes of a reply's peer list can allocate an object.
            AllocationConstant = 512 * 1024,
            AllocationPerByte = 1024,
            Dictionary =
            [
                [0x08, 0x00],
                [0x08, 0x01],
                [0x08, 0x02],
                [0x08, 0x03],
                [0x08, 0x04],
                [0x08, 0x05],
                [0x12, 0x22, 0x12, 0x20],
                [0x0a, 0x26, 0x00, 0x24],
                [0x42],
                [0x4a],
                "/v/"u8.ToArray(),
                "/pk/"u8.ToArray(),
            ],
        };

    private static void Run(ReadOnlySpan<byte> input)
    {
        var reader = new InputReader(input);
        if ((reader.ReadByte() & 1) == 1)
        {
            var reply = Message.Parser.ParseFrom(reader.Rest);
            Check(KademliaMessages.FromWire(reply.CloserPeers, Options.K, Options.MaxAddressesPerPeer));
            Check(KademliaMessages.FromWire(reply.ProviderPeers, Options.K, Options.MaxAddressesPerPeer));
            Invariant.Assert(Message.Parser.ParseFrom(reply.ToByteArray()).Equals(reply), "A message changed in a serialization round trip.");
            return;
        }

        var server = new KademliaServer(Self, Options, _ => [Address]);
        var stream = new ByteStream(reader.Rest.ToArray(), int.MaxValue);
        while (stream.ReadMessageAsync(Options.MaxMessageBytes).GetCompletedResult() is { } bytes)
        {
            var (reply, _) = server.Handle(Message.Parser.ParseFrom(bytes), Sender, Now);
            if (reply is not null)
            {
                Invariant.Assert(reply.CalculateSize() <= Options.MaxMessageBytes, "A reply exceeds the maximum message size.");
                Invariant.Assert(reply.CloserPeers.Count <= Options.K + 1, "A reply contains too many peers.");
                Invariant.Assert(Message.Parser.ParseFrom(reply.ToByteArray()).Equals(reply), "A reply changed in a serialization round trip.");
            }
        }
    }

    private static void Check(IReadOnlyList<PeerAddresses> peers)
    {
        Invariant.Assert(
            peers.Count <= Options.K && peers.All(p => p.Addresses.Count <= Options.MaxAddressesPerPeer),
            "The number of decoded peers or addresses exceeds the limit."
        );
        Invariant.Assert(peers.Select(p => p.Peer).Distinct().Count() == peers.Count, "The decoded peers contain a duplicate.");
        Invariant.Assert(peers.All(p => p.Addresses.All(a => a.PeerId is null)), "A decoded address still contains a peer ID.");
    }

    private static PeerId CreatePeerId(byte seed) => KeyPair.FromSeed(Enumerable.Repeat(seed, 32).ToArray()).PeerId;

    private static IEnumerable<byte[]> Seeds()
    {
        byte[] multihash = [0x12, 0x20, .. new byte[32]];
        var record = "/v/name"u8.ToArray();
        Message[] requests =
        [
            KademliaMessages.PutValue(record, "value"u8, Now),
            KademliaMessages.PutValue(record, "longer value"u8, Now),
            KademliaMessages.GetValue(record),
            KademliaMessages.AddProvider(multihash, new PeerAddresses(Sender, [Address])),
            KademliaMessages.GetProviders(multihash),
            KademliaMessages.FindNode(Known[0].Bytes.Span),
            KademliaMessages.FindNode(Self.Bytes.Span),
            KademliaMessages.Ping(),
        ];
        yield return [0, .. requests.SelectMany(r => r.ToLengthPrefixed())];
        foreach (var request in requests)
        {
            yield return [0, .. request.ToLengthPrefixed()];
        }

        var reply = KademliaMessages.GetValue(record);
        reply.Record = KademliaMessages.CreateRecord(record, "value"u8, Now);
        reply.CloserPeers.AddRange(Known.Select(p => KademliaMessages.ToWire(new PeerAddresses(p, [Address, Address.WithPeer(p)]))));
        reply.ProviderPeers.Add(KademliaMessages.ToWire(new PeerAddresses(Sender, [])));
        yield return [1, .. reply.ToByteArray()];
    }

    /// <summary>A validator that accepts every value and prefers the longest.</summary>
    private sealed class LongestWins : IRecordValidator
    {
        public bool IsValid(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) => true;

        public int Select(ReadOnlySpan<byte> key, IReadOnlyList<ReadOnlyMemory<byte>> values) => values.Index().MaxBy(v => v.Item.Length).Index;
    }
}
