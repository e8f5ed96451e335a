namespace Hyperspace.Libp2p.GossipSub;

/// <summary>
/// Encodes and decodes GossipSub RPCs. The codec is handwritten so that it can limit the number of items while it parses. With a generated parser, a 4 MiB RPC
/// made of two-byte items would create millions of objects before any limit could be checked. Each message is copied once and forwarded unchanged.
/// </summary>
internal static partial class GossipRpcCodec
{
    private const int MaxRecordLength = 8192;

    /// <summary>Decodes an RPC without its length prefix. Returns null if the bytes are not valid protobuf.</summary>
    public static GossipRpc? Decode(ReadOnlySpan<byte> encoded, TopicTable topics, GossipSubParameters parameters)
    {
        var rpc = new GossipRpc();
        var reader = new WireReader(encoded);
        while (reader.TryReadField(out var field, out var type, out _, out var bytes))
        {
            if (type != WireReader.LengthDelimited)
            {
                continue;
            }

            switch (field)
            {
                case 1 when CheckItemLimit(rpc, rpc.Subscriptions):
                    if (!ReadSubscription(rpc, bytes, topics, parameters.MaxTopicLength))
                    {
                        return null;
                    }

                    break;
                case 2 when CheckItemLimit(rpc, rpc.Messages):
                    if (SignedMessage.Parse(bytes, topics, parameters.MaxTopicLength, parameters.MessageIdForm, parameters.MessageId) is not { } message)
                    {
                        return null;
                    }

                    rpc.Messages ??= new List<SignedMessage>(1);
                    rpc.Messages.Add(message);
                    break;
                case 3:
                    if (!ReadControl(rpc, bytes, topics, parameters.MaxTopicLength))
                    {
                        return null;
                    }

                    break;
            }
        }

        return reader.IsMalformed ? null : rpc;
    }

    private static bool CheckItemLimit<T>(GossipRpc rpc, List<T>? list)
    {
        var hasCapacity = list is null || list.Count < GossipSubLimits.MaxItems;
        rpc.ExceedsLimits |= !hasCapacity;
        return hasCapacity;
    }

    private static bool ReadSubscription(GossipRpc rpc, ReadOnlySpan<byte> encoded, TopicTable topics, int maxTopicLength)
    {
        var subscribe = false;
        string? topic = null;
        var reader = new WireReader(encoded);
        while (reader.TryReadField(out var field, out var type, out var value, out var bytes))
        {
            switch (field, type)
            {
                case (1, WireReader.VarintType):
                    subscribe = value != 0;
                    break;
                case (2, WireReader.LengthDelimited):
                    topic = ReadTopic(bytes, topics, maxTopicLength);
                    break;
            }
        }

        if (topic is not null)
        {
            rpc.Subscriptions ??= [];
            rpc.Subscriptions.Add(new TopicSubscription(topic, subscribe));
        }

        return !reader.IsMalformed;
    }

    private static bool ReadControl(GossipRpc rpc, ReadOnlySpan<byte> encoded, TopicTable topics, int maxTopicLength)
    {
        var ihaveIds = 0;
        var pxPeerCount = 0;
        var reader = new WireReader(encoded);
        while (reader.TryReadField(out var field, out var type, out _, out var bytes))
        {
            var ok = (field, type) switch
            {
                (1, WireReader.LengthDelimited) when CheckItemLimit(rpc, rpc.IHave) => ReadIHave(rpc, bytes, topics, maxTopicLength, ref ihaveIds),
                (2, WireReader.LengthDelimited) => ReadIds(rpc.IWant ??= [], bytes),
                (3, WireReader.LengthDelimited) when CheckItemLimit(rpc, rpc.Graft) => ReadGraft(rpc, bytes, topics, maxTopicLength),
                (4, WireReader.LengthDelimited) when CheckItemLimit(rpc, rpc.Prune) => ReadPrune(rpc, bytes, topics, maxTopicLength, ref pxPeerCount),
                (5, WireReader.LengthDelimited) => ReadIds(rpc.IDontWant ??= [], bytes),
                _ => true,
            };
            if (!ok)
            {
                return false;
            }
        }

        return !reader.IsMalformed;
    }

    private static bool ReadIHave(GossipRpc rpc, ReadOnlySpan<byte> encoded, TopicTable topics, int maxTopicLength, ref int total)
    {
        string? topic = null;
        var ids = new List<ReadOnlyMemory<byte>>();
        var reader = new WireReader(encoded);
        while (reader.TryReadField(out var field, out var type, out _, out var bytes))
        {
            if (type == WireReader.LengthDelimited && field == 1)
            {
                topic = ReadTopic(bytes, topics, maxTopicLength);
            }
            else if (type == WireReader.LengthDelimited && field == 2)
            {
                // Excess ids are not penalized, because an honest peer may announce thousands of ids for each of several topics.
                if (total < GossipSubLimits.MaxItems && bytes.Length is > 0 and <= GossipSubLimits.MaxIdLength)
                {
                    total++;
                    ids.Add(bytes.ToArray());
                }
            }
        }

        if (topic is not null && ids.Count > 0)
        {
            rpc.IHave ??= [];
            rpc.IHave.Add(new IHave(topic, ids));
        }

        return !reader.IsMalformed;
    }

    /// <summary>Reads the message ids (field 1) of an IWANT or IDONTWANT.</summary>
    private static bool ReadIds(List<ReadOnlyMemory<byte>> ids, ReadOnlySpan<byte> encoded)
    {
        var reader = new WireReader(encoded);
        while (reader.TryReadField(out var field, out var type, out _, out var bytes))
        {
            if (
                field == 1
                && type == WireReader.LengthDelimited
                && ids.Count < GossipSubLimits.MaxItems
                && bytes.Length is > 0 and <= GossipSubLimits.MaxIdLength
            )
            {
                ids.Add(bytes.ToArray());
            }
        }

        return !reader.IsMalformed;
    }

    private static bool ReadGraft(GossipRpc rpc, ReadOnlySpan<byte> encoded, TopicTable topics, int maxTopicLength)
    {
        var reader = new WireReader(encoded);
        while (reader.TryReadField(out var field, out var type, out _, out var bytes))
        {
            if (field != 1 || type != WireReader.LengthDelimited)
            {
                continue;
            }

            // A GRAFT may list several topics. Each counts toward the limit.
            if (CheckItemLimit(rpc, rpc.Graft) && ReadTopic(bytes, topics, maxTopicLength) is { } topic)
            {
                rpc.Graft ??= [];
                rpc.Graft.Add(topic);
            }
        }

        return !reader.IsMalformed;
    }

    private static bool ReadPrune(GossipRpc rpc, ReadOnlySpan<byte> encoded, TopicTable topics, int maxTopicLength, ref int pxPeerCount)
    {
        string? topic = null;
        ulong? backoff = null;
        List<PxPeer>? peers = null;
        var reader = new WireReader(encoded);
        while (reader.TryReadField(out var field, out var type, out var value, out var bytes))
        {
            switch (field, type)
            {
                case (1, WireReader.LengthDelimited):
                    topic = ReadTopic(bytes, topics, maxTopicLength);
                    break;
                case (2, WireReader.LengthDelimited) when pxPeerCount < GossipSubLimits.MaxPxPeers:
                    pxPeerCount++;
                    peers ??= [];
                    if (!ReadPxPeer(peers, bytes))
                    {
                        return false;
                    }

                    break;
                case (3, WireReader.VarintType):
                    backoff = value;
                    break;
            }
        }

        if (topic is not null)
        {
            rpc.Prune ??= [];
            rpc.Prune.Add(new Prune(topic, backoff, peers is { Count: > 0 } ? peers : null));
        }

        return !reader.IsMalformed;
    }

    private static bool ReadPxPeer(List<PxPeer> peers, ReadOnlySpan<byte> encoded)
    {
        ReadOnlySpan<byte> id = default;
        ReadOnlySpan<byte> record = default;
        var reader = new WireReader(encoded);
        while (reader.TryReadField(out var field, out var type, out _, out var bytes))
        {
            switch (field, type)
            {
                case (1, WireReader.LengthDelimited):
                    id = bytes;
                    break;
                case (2, WireReader.LengthDelimited):
                    record = bytes;
                    break;
            }
        }

        try
        {
            // An oversized record is treated as absent.
            peers.Add(new PxPeer(PeerId.FromBytes(id), record.Length is > 0 and <= MaxRecordLength ? record.ToArray() : null));
        }
        catch (FormatException)
        {
            // Skip the peer. A peer with an unsupported key type cannot be dialed anyway.
        }

        return !reader.IsMalformed;
    }

    /// <summary>Returns the topic name, or null if it is empty, too long or not valid UTF-8.</summary>
    private static string? ReadTopic(ReadOnlySpan<byte> utf8, TopicTable topics, int maxLength) =>
        utf8.Length == 0 || utf8.Length > maxLength ? null : topics.Find(utf8);
}
