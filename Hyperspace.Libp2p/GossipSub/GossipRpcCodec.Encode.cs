using System.Buffers;
using System.Text;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.GossipSub;

internal static partial class GossipRpcCodec
{
    private const int WireTypeBits = 3;
    private const int TagSize = 1;
    private const int MaxFieldHeaderSize = 8;

    /// <summary>Writes the length prefix and header of an RPC that contains only this message. The caller appends the message bytes.</summary>
    public static int WriteMessageHeader(Span<byte> destination, SignedMessage message)
    {
        var length = message.Encoded.Length;
        var written = Varint.Write(destination, (ulong)(TagSize + Varint.SizeOf((ulong)length) + length));
        destination[written++] = (RpcField.Publish << WireTypeBits) | WireReader.LengthDelimited;
        return written + Varint.Write(destination[written..], (ulong)length);
    }

    /// <summary>
    /// Encodes the subscriptions and control messages as length-prefixed RPCs. Each RPC is limited to roughly <paramref name="maxSize"/> bytes.
    /// </summary>
    public static List<byte[]> EncodeControl(GossipRpc rpc, int maxSize)
    {
        var frames = new List<byte[]>(1);
        var subscriptions = new ArrayBufferWriter<byte>();
        var control = new ArrayBufferWriter<byte>();
        var item = new ArrayBufferWriter<byte>();
        var peerInfo = new ArrayBufferWriter<byte>();

        void FlushIfLargerThan(int limit)
        {
            if (subscriptions.WrittenCount + control.WrittenCount > limit)
            {
                frames.Add(CreateControlFrame(subscriptions, control));
                subscriptions.ResetWrittenCount();
                control.ResetWrittenCount();
            }
        }

        void Add(ArrayBufferWriter<byte> to, int field)
        {
            WriteBytesField(to, field, item.WrittenSpan);
            item.ResetWrittenCount();
            FlushIfLargerThan(maxSize);
        }

        void AddIds(int controlField, string? topic, int idField, IReadOnlyList<ReadOnlyMemory<byte>> ids)
        {
            for (var i = 0; i < ids.Count; )
            {
                if (topic is not null)
                {
                    WriteStringField(item, IHaveField.Topic, topic);
                }

                do
                {
                    WriteBytesField(item, idField, ids[i++].Span);
                } while (i < ids.Count && item.WrittenCount < maxSize / 2);

                Add(control, controlField);
            }
        }

        foreach (var subscription in rpc.Subscriptions ?? [])
        {
            WriteVarintField(item, SubscriptionField.Subscribe, subscription.Subscribe ? 1u : 0u);
            WriteStringField(item, SubscriptionField.Topic, subscription.Topic);
            Add(subscriptions, RpcField.Subscriptions);
        }

        foreach (var topic in rpc.Graft ?? [])
        {
            WriteStringField(item, GraftField.Topic, topic);
            Add(control, ControlField.Graft);
        }

        foreach (var prune in rpc.Prune ?? [])
        {
            WritePrune(item, peerInfo, prune);
            Add(control, ControlField.Prune);
        }

        foreach (var ihave in rpc.IHave ?? [])
        {
            AddIds(ControlField.IHave, ihave.Topic, IHaveField.MessageIds, ihave.Ids);
        }

        AddIds(ControlField.IWant, topic: null, IdListField.MessageIds, rpc.IWant ?? []);
        AddIds(ControlField.IDontWant, topic: null, IdListField.MessageIds, rpc.IDontWant ?? []);
        FlushIfLargerThan(0);
        return frames;
    }

    private static byte[] CreateControlFrame(ArrayBufferWriter<byte> subscriptions, ArrayBufferWriter<byte> control)
    {
        var body = new ArrayBufferWriter<byte>(subscriptions.WrittenCount + control.WrittenCount + MaxFieldHeaderSize);
        body.Write(subscriptions.WrittenSpan);
        if (control.WrittenCount > 0)
        {
            WriteBytesField(body, RpcField.Control, control.WrittenSpan);
        }

        var frame = new byte[Varint.SizeOf((ulong)body.WrittenCount) + body.WrittenCount];
        var prefix = Varint.Write(frame, (ulong)body.WrittenCount);
        body.WrittenSpan.CopyTo(frame.AsSpan(prefix));
        return frame;
    }

    private static void WritePrune(ArrayBufferWriter<byte> item, ArrayBufferWriter<byte> peerInfo, Prune prune)
    {
        WriteStringField(item, PruneField.Topic, prune.Topic);
        foreach (var (peer, record) in prune.Peers ?? [])
        {
            WriteBytesField(peerInfo, PeerInfoField.PeerId, peer.Bytes.Span);
            if (record is not null)
            {
                WriteBytesField(peerInfo, PeerInfoField.SignedRecord, record);
            }

            WriteBytesField(item, PruneField.Peers, peerInfo.WrittenSpan);
            peerInfo.ResetWrittenCount();
        }

        if (prune.BackoffSeconds is { } backoff)
        {
            WriteVarintField(item, PruneField.Backoff, backoff);
        }
    }

    private static void WriteVarintField(ArrayBufferWriter<byte> to, int field, ulong value)
    {
        Varint.Write(to, (ulong)(field << WireTypeBits));
        Varint.Write(to, value);
    }

    private static void WriteBytesField(ArrayBufferWriter<byte> to, int field, ReadOnlySpan<byte> value)
    {
        Varint.Write(to, (ulong)((field << WireTypeBits) | WireReader.LengthDelimited));
        Varint.Write(to, (ulong)value.Length);
        to.Write(value);
    }

    private static void WriteStringField(ArrayBufferWriter<byte> to, int field, string value) => WriteBytesField(to, field, Encoding.UTF8.GetBytes(value));
}
