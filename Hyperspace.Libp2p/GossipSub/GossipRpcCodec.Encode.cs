using System.Buffers;
using System.Text;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.GossipSub;

internal static partial class GossipRpcCodec
{
    /// <summary>Writes the length prefix and header of an RPC that contains only this message. The caller appends the message bytes.</summary>
    public static int WriteMessageHeader(Span<byte> destination, SignedMessage message)
    {
        var length = message.Encoded.Length;
        var written = Varint.Write(destination, (ulong)(1 + Varint.SizeOf((ulong)length) + length));
        destination[written++] = (2 << 3) | WireReader.LengthDelimited;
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
        var info = new ArrayBufferWriter<byte>();

        void FlushOver(int limit)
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
            FlushOver(maxSize);
        }

        void AddIds(int controlField, string? topic, int idField, IReadOnlyList<ReadOnlyMemory<byte>> ids)
        {
            for (var i = 0; i < ids.Count; )
            {
                if (topic is not null)
                {
                    WriteStringField(item, 1, topic);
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
            WriteVarintField(item, 1, subscription.Subscribe ? 1u : 0u);
            WriteStringField(item, 2, subscription.Topic);
            Add(subscriptions, 1);
        }

        foreach (var topic in rpc.Graft ?? [])
        {
            WriteStringField(item, 1, topic);
            Add(control, 3);
        }

        foreach (var prune in rpc.Prune ?? [])
        {
            WritePrune(item, info, prune);
            Add(control, 4);
        }

        foreach (var ihave in rpc.IHave ?? [])
        {
            AddIds(1, ihave.Topic, 2, ihave.Ids);
        }

        AddIds(2, null, 1, rpc.IWant ?? []);
        AddIds(5, null, 1, rpc.IDontWant ?? []);
        FlushOver(0);
        return frames;
    }

    private static byte[] CreateControlFrame(ArrayBufferWriter<byte> subscriptions, ArrayBufferWriter<byte> control)
    {
        var body = new ArrayBufferWriter<byte>(subscriptions.WrittenCount + control.WrittenCount + 8);
        body.Write(subscriptions.WrittenSpan);
        if (control.WrittenCount > 0)
        {
            WriteBytesField(body, 3, control.WrittenSpan);
        }

        var frame = new byte[Varint.SizeOf((ulong)body.WrittenCount) + body.WrittenCount];
        var prefix = Varint.Write(frame, (ulong)body.WrittenCount);
        body.WrittenSpan.CopyTo(frame.AsSpan(prefix));
        return frame;
    }

    private static void WritePrune(ArrayBufferWriter<byte> item, ArrayBufferWriter<byte> info, Prune prune)
    {
        WriteStringField(item, 1, prune.Topic);
        foreach (var (peer, record) in prune.Peers ?? [])
        {
            WriteBytesField(info, 1, peer.Bytes.Span);
            if (record is not null)
            {
                WriteBytesField(info, 2, record);
            }

            WriteBytesField(item, 2, info.WrittenSpan);
            info.ResetWrittenCount();
        }

        if (prune.BackoffSeconds is { } backoff)
        {
            WriteVarintField(item, 3, backoff);
        }
    }

    private static void WriteVarintField(ArrayBufferWriter<byte> to, int field, ulong value)
    {
        Varint.Write(to, (ulong)(field << 3));
        Varint.Write(to, value);
    }

    private static void WriteBytesField(ArrayBufferWriter<byte> to, int field, ReadOnlySpan<byte> value)
    {
        Varint.Write(to, (ulong)((field << 3) | WireReader.LengthDelimited));
        Varint.Write(to, (ulong)value.Length);
        to.Write(value);
    }

    private static void WriteStringField(ArrayBufferWriter<byte> to, int field, string value) => WriteBytesField(to, field, Encoding.UTF8.GetBytes(value));
}
