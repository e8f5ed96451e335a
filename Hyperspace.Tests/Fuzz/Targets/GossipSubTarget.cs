using System.Buffers;
using System.Text;
using Hyperspace.Fuzz.Engine;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Fuzz;

/// <summary>
/// Fuzzes GossipSub RPCs and the messages in them. The first byte selects either an RPC or a single message, whose signature is also checked.
/// </summary>
internal static class GossipSubTarget
{
    private const int MaxFrame = 512 * 1024;
    private static readonly KeyPair Keys = KeyPair.FromSeed(Enumerable.Repeat((byte)4, 32).ToArray());
    private static readonly GossipSubParameters Parameters = new();

    public static FuzzTarget Create() =>
        new("gossipsub", Run, Seeds)
        {
            // The codec never throws. It returns null for unreadable input and marks inauthentic messages as invalid.
            IsExpectedException = _ => false,

            // Large enough to exceed the limit on items per RPC.
            MaxLength = 24 * 1024,
            AllocationPerByte = 256,
            Dictionary =
            [
                [0x0a],
                [0x12],
                [0x1a],
                [0x22],
                [0x2a],
                [0x08, 0x01],
                [0x0a, 0x26, 0x00, 0x24, 0x08, 0x01, 0x12, 0x20],
                [0x1a, 0x08],
                [0x2a, 0x40],
                [0x0a, 0x26, 0x00, 0x24],
                Encoding.ASCII.GetBytes("topic"),
            ],
        };

    private static void Run(ReadOnlySpan<byte> input)
    {
        var reader = new InputReader(input);
        var topics = new TopicTable();
        if ((reader.ReadByte() & 1) == 1)
        {
            if (SignedMessage.Parse(reader.Rest, topics, Parameters.MaxTopicLength, Parameters.MessageIdForm) is { } message)
            {
                Check(message, topics);
            }

            return;
        }

        if (GossipRpcCodec.Decode(reader.Rest, topics, Parameters) is not { } rpc)
        {
            return;
        }

        Check(rpc);
        foreach (var message in rpc.Messages ?? [])
        {
            Check(message, topics);
        }

        // The control part must survive a serialization round trip.
        var roundTripped = new GossipRpc();
        foreach (var frame in GossipRpcCodec.EncodeControl(rpc, MaxFrame))
        {
            var length = Varint.Read(frame, out var prefix);
            Invariant.Assert(length == (ulong)(frame.Length - prefix), "A frame's length prefix does not match its length.");
            var part = GossipRpcCodec.Decode(frame.AsSpan(prefix), topics, Parameters);
            Invariant.Assert(part is not null, "An encoded RPC could not be decoded.");
            (roundTripped.Subscriptions ??= []).AddRange(part!.Subscriptions ?? []);
            (roundTripped.Graft ??= []).AddRange(part.Graft ?? []);
            (roundTripped.Prune ??= []).AddRange(part.Prune ?? []);
            (roundTripped.IWant ??= []).AddRange(part.IWant ?? []);
            (roundTripped.IDontWant ??= []).AddRange(part.IDontWant ?? []);
            (roundTripped.IHave ??= []).AddRange(part.IHave ?? []);
        }

        Invariant.Assert((roundTripped.Subscriptions ?? []).SequenceEqual(rpc.Subscriptions ?? []), "Subscriptions changed in a serialization round trip.");
        Invariant.Assert((roundTripped.Graft ?? []).SequenceEqual(rpc.Graft ?? []), "GRAFTs changed in a serialization round trip.");
        Invariant.Assert(
            (roundTripped.Prune ?? []).Select(FormatPrune).SequenceEqual((rpc.Prune ?? []).Select(FormatPrune)),
            "PRUNEs changed in a serialization round trip."
        );
        Invariant.Assert(AreEqual(roundTripped.IWant, rpc.IWant), "IWANTs changed in a serialization round trip.");
        Invariant.Assert(AreEqual(roundTripped.IDontWant, rpc.IDontWant), "IDONTWANTs changed in a serialization round trip.");
        Invariant.Assert(
            (roundTripped.IHave ?? []).Sum(i => i.Ids.Count) == (rpc.IHave ?? []).Sum(i => i.Ids.Count),
            "IHAVEs changed in a serialization round trip."
        );
    }

    private static void Check(GossipRpc rpc)
    {
        Invariant.Assert(
            (rpc.Subscriptions?.Count ?? 0) <= GossipSubLimits.MaxItems && (rpc.Messages?.Count ?? 0) <= GossipSubLimits.MaxItems,
            "The number of decoded subscriptions or messages exceeds the limit."
        );
        Invariant.Assert(
            (rpc.IWant?.Count ?? 0) <= GossipSubLimits.MaxItems
                && (rpc.Graft?.Count ?? 0) <= GossipSubLimits.MaxItems
                && (rpc.Prune?.Count ?? 0) <= GossipSubLimits.MaxItems,
            "The number of decoded control items exceeds the limit."
        );
        Invariant.Assert((rpc.Subscriptions ?? []).All(s => s.Topic.Length is > 0 and <= 256), "A topic name is empty or too long.");
        Invariant.Assert((rpc.IHave ?? []).All(i => i.Topic.Length is > 0 and <= 256 && i.Ids.Count > 0), "An IHAVE has an invalid topic or no IDs.");
    }

    private static void Check(SignedMessage message, TopicTable topics)
    {
        if (message.Authenticity == Authenticity.Unchecked)
        {
            var roundTripped = SignedMessage.Parse(message.Encoded.Span, topics, Parameters.MaxTopicLength, Parameters.MessageIdForm);
            Invariant.Assert(
                roundTripped is not null
                    && roundTripped.Key == message.Key
                    && roundTripped.Topic == message.Topic
                    && roundTripped.SequenceNumber == message.SequenceNumber,
                "A forwarded message has a different key, topic or sequence number."
            );
            Invariant.Assert(
                roundTripped!.Data.Span.SequenceEqual(message.Data.Span) && roundTripped.Encoded.Span.SequenceEqual(message.Encoded.Span),
                "A forwarded message's bytes changed when it was parsed again."
            );
            Invariant.Assert(
                message.Authenticate(new AuthorCache()) is Authenticity.Valid or Authenticity.Invalid,
                "An authenticated message is marked neither valid nor invalid."
            );
        }
    }

    private static string FormatPrune(Prune prune) =>
        $"{prune.Topic} {prune.BackoffSeconds} {string.Join(' ', (prune.Peers ?? []).Select(p => $"{p.Peer} {Convert.ToHexString(p.SignedRecord ?? [])}"))}";

    private static bool AreEqual(List<ReadOnlyMemory<byte>>? a, List<ReadOnlyMemory<byte>>? b) =>
        (a?.Count ?? 0) == (b?.Count ?? 0) && (a ?? []).Zip(b ?? []).All(pair => pair.First.Span.SequenceEqual(pair.Second.Span));

    private static IEnumerable<byte[]> Seeds()
    {
        var author = Author.From(Keys);
        var message = SignedMessage.Sign(Keys, author, "topic", "data"u8, 7);
        var empty = SignedMessage.Sign(Keys, author, "t", [], ulong.MaxValue);
        var control = new GossipRpc
        {
            Subscriptions = [new TopicSubscription("topic", true), new TopicSubscription("other", false)],
            Graft = ["topic"],
            Prune = [new Prune("other", 60, [new PxPeer(Keys.PeerId, [1, 2, 3]), new PxPeer(Keys.PeerId, null)]), new Prune("topic", null)],
            IHave = [new IHave("topic", [message.Id, empty.Id])],
            IWant = [message.Id],
            IDontWant = [empty.Id],
        };
        yield return [1, .. message.Encoded.Span];
        yield return [1, .. empty.Encoded.Span];
        var frame = GossipRpcCodec.EncodeControl(control, MaxFrame).Single();
        _ = Varint.Read(frame, out var prefix);
        yield return [0, .. frame.AsSpan(prefix)];
        var writer = new ArrayBufferWriter<byte>();
        foreach (var one in new[] { message, empty })
        {
            writer.Write((ReadOnlySpan<byte>)[0x12]);
            Varint.Write(writer, (ulong)one.Encoded.Length);
            writer.Write(one.Encoded.Span);
        }

        yield return [0, .. writer.WrittenSpan];
    }
}
