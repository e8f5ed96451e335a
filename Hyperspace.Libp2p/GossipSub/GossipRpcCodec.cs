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
                case RpcField.Subscriptions when IsFull(rpc.Subscriptions):
                case RpcField.Publish when IsFull(rpc.Messages):
                    rpc.ExceedsLimits = true;
                    break;
                case RpcField.Subscriptions:
                    if (!ReadSubscription(rpc, bytes, topics, parameters.MaxTopicLength))
                    {
                        return null;
                    }

                    break;
                case RpcField.Publish:
                    if (SignedMessage.Parse(bytes, topics, parameters.MaxTopicLength, parameters.MessageIdForm, parameters.MessageId) is not { } message)
                    {
                        return null;
                    }

                    rpc.Messages ??= new List<SignedMessage>(1);
                    rpc.Messages.Add(message);
                    break;
                case RpcField.Control:
                    if (!ReadControl(rpc, bytes, topics, parameters.MaxTopicLength))
                    {
                        return null;
                    }

                    break;
            }
        }

        return reader.IsMalformed ? null : rpc;
    }

    private static bool IsFull<T>(List<T>? items) => items is { Count: >= GossipSubLimits.MaxItems };

    private static bool IsValidId(ReadOnlySpan<byte> id) => id.Length is > 0 and <= GossipSubLimits.MaxIdLength;

    private static bool ReadSubscription(GossipRpc rpc, ReadOnlySpan<byte> encoded, TopicTable topics, int maxTopicLength)
    {
        var subscribe = false;
        string? topic = null;
        var reader = new WireReader(encoded);
        while (reader.TryReadField(out var field, out var type, out var value, out var bytes))
        {
            switch (field, type)
            {
                case (SubscriptionField.Subscribe, WireReader.VarintType):
                    subscribe = value != 0;
                    break;
                case (SubscriptionField.Topic, WireReader.LengthDelimited):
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
        var ihaveIdCount = 0;
        var pxPeerCount = 0;
        var reader = new WireReader(encoded);
        while (reader.TryReadField(out var field, out var type, out _, out var bytes))
        {
            if (type != WireReader.LengthDelimited)
            {
                continue;
            }

            var isWellFormed = true;
            switch (field)
            {
                case ControlField.IHave when IsFull(rpc.IHave):
                case ControlField.Graft when IsFull(rpc.Graft):
                case ControlField.Prune when IsFull(rpc.Prune):
                    rpc.ExceedsLimits = true;
                    break;
                case ControlField.IHave:
                    isWellFormed = ReadIHave(rpc, bytes, topics, maxTopicLength, ref ihaveIdCount);
                    break;
                case ControlField.IWant:
                    rpc.IWant ??= [];
                    isWellFormed = ReadIds(rpc.IWant, bytes);
                    break;
                case ControlField.Graft:
                    isWellFormed = ReadGraft(rpc, bytes, topics, maxTopicLength);
                    break;
                case ControlField.Prune:
                    isWellFormed = ReadPrune(rpc, bytes, topics, maxTopicLength, ref pxPeerCount);
                    break;
                case ControlField.IDontWant:
                    rpc.IDontWant ??= [];
                    isWellFormed = ReadIds(rpc.IDontWant, bytes);
                    break;
            }

            if (!isWellFormed)
            {
                return false;
            }
        }

        return !reader.IsMalformed;
    }

    private static bool ReadIHave(GossipRpc rpc, ReadOnlySpan<byte> encoded, TopicTable topics, int maxTopicLength, ref int ihaveIdCount)
    {
        string? topic = null;
        var ids = new List<ReadOnlyMemory<byte>>();
        var reader = new WireReader(encoded);
        while (reader.TryReadField(out var field, out var type, out _, out var bytes))
        {
            switch (field, type)
            {
                case (IHaveField.Topic, WireReader.LengthDelimited):
                    topic = ReadTopic(bytes, topics, maxTopicLength);
                    break;

                // Excess ids are not penalized, because an honest peer may announce thousands of ids for each of several topics.
                case (IHaveField.MessageIds, WireReader.LengthDelimited) when ihaveIdCount < GossipSubLimits.MaxItems && IsValidId(bytes):
                    ihaveIdCount++;
                    ids.Add(bytes.ToArray());
                    break;
            }
        }

        if (topic is not null && ids.Count > 0)
        {
            rpc.IHave ??= [];
            rpc.IHave.Add(new IHave(topic, ids));
        }

        return !reader.IsMalformed;
    }

    /// <summary>Reads the message ids of an IWANT or IDONTWANT.</summary>
    private static bool ReadIds(List<ReadOnlyMemory<byte>> ids, ReadOnlySpan<byte> encoded)
    {
        var reader = new WireReader(encoded);
        while (reader.TryReadField(out var field, out var type, out _, out var bytes))
        {
            if (field == IdListField.MessageIds && type == WireReader.LengthDelimited && !IsFull(ids) && IsValidId(bytes))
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
            if (field != GraftField.Topic || type != WireReader.LengthDelimited)
            {
                continue;
            }

            // A GRAFT may list several topics. Each counts toward the limit.
            if (IsFull(rpc.Graft))
            {
                rpc.ExceedsLimits = true;
            }
            else if (ReadTopic(bytes, topics, maxTopicLength) is { } topic)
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
                case (PruneField.Topic, WireReader.LengthDelimited):
                    topic = ReadTopic(bytes, topics, maxTopicLength);
                    break;
                case (PruneField.Peers, WireReader.LengthDelimited) when pxPeerCount < GossipSubLimits.MaxPxPeers:
                    pxPeerCount++;
                    peers ??= [];
                    if (!ReadPxPeer(peers, bytes))
                    {
                        return false;
                    }

                    break;
                case (PruneField.Backoff, WireReader.VarintType):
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
                case (PeerInfoField.PeerId, WireReader.LengthDelimited):
                    id = bytes;
                    break;
                case (PeerInfoField.SignedRecord, WireReader.LengthDelimited):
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

    /// <summary>The field numbers of <c>RPC</c> (libp2p/specs pubsub).</summary>
    private static class RpcField
    {
        public const int Subscriptions = 1;
        public const int Publish = 2;
        public const int Control = 3;
    }

    /// <summary>The field numbers of <c>RPC.SubOpts</c>.</summary>
    private static class SubscriptionField
    {
        public const int Subscribe = 1;
        public const int Topic = 2;
    }

    /// <summary>The field numbers of <c>ControlMessage</c>.</summary>
    private static class ControlField
    {
        public const int IHave = 1;
        public const int IWant = 2;
        public const int Graft = 3;
        public const int Prune = 4;
        public const int IDontWant = 5;
    }

    /// <summary>The field numbers of <c>ControlIHave</c>.</summary>
    private static class IHaveField
    {
        public const int Topic = 1;
        public const int MessageIds = 2;
    }

    /// <summary>The field numbers of <c>ControlIWant</c> and <c>ControlIDontWant</c>.</summary>
    private static class IdListField
    {
        public const int MessageIds = 1;
    }

    /// <summary>The field numbers of <c>ControlGraft</c>.</summary>
    private static class GraftField
    {
        public const int Topic = 1;
    }

    /// <summary>The field numbers of <c>ControlPrune</c>.</summary>
    private static class PruneField
    {
        public const int Topic = 1;
        public const int Peers = 2;
        public const int Backoff = 3;
    }

    /// <summary>The field numbers of <c>PeerInfo</c>.</summary>
    private static class PeerInfoField
    {
        public const int PeerId = 1;
        public const int SignedRecord = 2;
    }
}
