using System.Buffers.Binary;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Tests.Libp2p.GossipSub;

/// <summary>Deterministic keys and messages for tests.</summary>
internal static class GossipKeys
{
    private static readonly System.Collections.Concurrent.ConcurrentDictionary<int, KeyPair> Keys = new();

    public static KeyPair Key(int number) => Keys.GetOrAdd(number, static n =>
        {
            var seed = new byte[32];
            BinaryPrimitives.WriteInt32BigEndian(seed, n + 1);
            return KeyPair.FromSeed(seed);
        });

    public static PeerId Peer(int number) => Key(number).PeerId;

    public static SignedMessage Message(
        int author,
        string topic,
        ulong sequence,
        ReadOnlySpan<byte> data = default,
        MessageIdForm form = MessageIdForm.KeyAndSequence
    ) => SignedMessage.Sign(Key(author), Author.From(Key(author)), topic, data, sequence, form);

    /// <summary>Returns the message as a remote peer receives it: parsed from its bytes but not yet authenticated.</summary>
    public static SignedMessage Received(SignedMessage message, MessageIdForm form = MessageIdForm.KeyAndSequence) =>
        SignedMessage.Parse(message.Encoded.Span, new TopicTable(), 256, form)!;

    /// <summary>Returns a copy of the message whose payload was modified after signing.</summary>
    public static SignedMessage Forged(SignedMessage message)
    {
        var bytes = message.Encoded.ToArray();
        bytes[message.Encoded.Span.IndexOf(message.Data.Span)] ^= 1;
        return SignedMessage.Parse(bytes, new TopicTable(), 256, MessageIdForm.KeyAndSequence)!;
    }
}
