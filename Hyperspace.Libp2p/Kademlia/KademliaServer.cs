using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Kademlia.Wire;
using Hyperspace.Libp2p.Multiformats;
using static Hyperspace.Libp2p.Kademlia.Wire.Message.Types;

namespace Hyperspace.Libp2p.Kademlia;

/// <summary>The result of handling a Kademlia request.</summary>
/// <param name="Reply">The response to send, or null to send none.</param>
/// <param name="Refusal">The reason that the request was rejected, or null. A rejection resets the stream.</param>
internal readonly record struct ServerReply(Message? Reply, string? Refusal)
{
    public static readonly ServerReply None;

    public static ServerReply Refused(string why) => new(null, why);

    public static implicit operator ServerReply(Message reply) => new(reply, null);
}

/// <summary>
/// Holds a peer's DHT state and computes the response to each request: (message, sender, now) → reply. This type does no I/O, reads no clock and is not
/// thread-safe.
/// </summary>
/// <param name="self">This peer's id.</param>
/// <param name="options">The limits and validators.</param>
/// <param name="addressesOf">Returns the known addresses of a peer, which may be this peer.</param>
internal sealed class KademliaServer(PeerId self, KademliaOptions options, Func<PeerId, IReadOnlyList<Multiaddr>> addressesOf)
{
    private readonly HashSet<DhtKey> _provided = [];
    private readonly RequestRates<PeerId> _requests = new(options.RequestsPerMinuteAndPeer, KademliaLimits.MaxRatedPeers);
    private readonly RequestRates<PeerId> _writes = new(options.WritesPerMinuteAndPeer, KademliaLimits.MaxRatedPeers);

    /// <summary>The routing table of DHT server peers.</summary>
    public RoutingTable Table { get; set; } =
        new(
            DhtKey.Of(self),
            new RoutingTableLimits
            {
                BucketSize = options.K,
                MaxPerIpGroup = options.MaxPeersPerIpGroup,
                MaxPerIpGroupAndBucket = options.MaxPeersPerIpGroupAndBucket,
            }
        );

    /// <summary>The tracker of peers that returned invalid records.</summary>
    public Offences Offences { get; } = new(options.ToleratedOffences, options.OffencePause, KademliaLimits.MaxOffenders);

    /// <summary>The stored records.</summary>
    public ValueStore Records { get; } =
        new(
            DhtKey.Of(self),
            new ValueStoreLimits(
                options.MaxRecords,
                options.MaxRecordStoreBytes,
                options.MaxRecordsPerPeer,
                options.MaxRecordBytesPerPeer,
                options.RecordTimeToLive
            )
        );

    /// <summary>The stored provider records, excluding this peer's own.</summary>
    public ProviderStore Providers { get; } =
        new(DhtKey.Of(self), options.MaxProviderKeys, options.MaxProvidersPerKey, options.MaxKeysPerProvider, options.ProviderTimeToLive);

    /// <summary>Sets whether this peer provides a key.</summary>
    public void SetProvided(ReadOnlySpan<byte> multihash, bool provided)
    {
        var key = DhtKey.Of(multihash);
        _ = provided ? _provided.Add(key) : _provided.Remove(key);
    }

    /// <summary>Returns the known providers of a key, starting with this peer if it is a provider.</summary>
    public IReadOnlyList<PeerAddresses> ProvidersOf(ReadOnlySpan<byte> multihash, DateTimeOffset now)
    {
        var others = Providers.Get(multihash, now);
        return _provided.Contains(DhtKey.Of(multihash)) ? [new PeerAddresses(self, addressesOf(self)), .. others] : others;
    }

    /// <summary>Returns the validator for a key's namespace, or null if there is none.</summary>
    public IRecordValidator? ValidatorOf(ReadOnlySpan<byte> key) =>
        KademliaMessages.NamespaceOf(key) is { } name ? options.Validators.GetValueOrDefault(name) ?? options.OtherNamespaces : null;

    /// <summary>Removes expired records and provider records.</summary>
    public void Expire(DateTimeOffset now)
    {
        Records.Expire(now);
        Providers.Expire(now);
    }

    /// <summary>
    /// Stores a value unless it is rejected or the stored value is better. <paramref name="source"/> is the peer that put the value, or null for this peer.
    /// Returns the value now stored, or the reason for the rejection.
    /// </summary>
    public (ReadOnlyMemory<byte> Held, string? Refusal) Put(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PeerId? source, DateTimeOffset now)
    {
        if (key.Length > options.MaxKeyBytes || value.Length > options.MaxRecordBytes)
        {
            return (default, $"Record too large: the maximum is {options.MaxKeyBytes} bytes for the key and {options.MaxRecordBytes} bytes for the value.");
        }

        if (ValidatorOf(key.Span) is not { } validator)
        {
            return (default, "No validator is registered for the key's namespace. Keys must have the form /namespace/name.");
        }

        if (!validator.IsValid(key.Span, value.Span))
        {
            return (default, "The validator for the key's namespace rejected the value.");
        }

        if (Held(key.Span, now) is { } held && !held.Value.Span.SequenceEqual(value.Span) && validator.Select(key.Span, [held.Value, value]) == 0)
        {
            return (held.Value, null);
        }

        return Records.Put(key.Span, value.Span, source, now) ? (value, null) : (default, "The record store is full, and the stored records are closer to this peer.");
    }

    /// <summary>
    /// Returns the record stored under a key, or null if there is none. The record is validated again and removed if invalid, because some records have their
    /// own expiry.
    /// </summary>
    public (ReadOnlyMemory<byte> Value, DateTimeOffset ReceivedAt)? Held(ReadOnlySpan<byte> key, DateTimeOffset now)
    {
        var held = Records.Get(key, now);
        if (held is { } record && ValidatorOf(key)?.IsValid(key, record.Value.Span) != true)
        {
            Records.Remove(key);
            return null;
        }

        return held;
    }

    /// <summary>Records that a peer returned an invalid record. A repeat offender is removed from the routing table.</summary>
    public void Offend(PeerId peer, DateTimeOffset now)
    {
        if (Offences.Add(peer, now))
        {
            Table = Table.Removed(peer);
        }
    }

    /// <summary>Handles a request and returns the reply.</summary>
    public ServerReply Handle(Message message, PeerId from, DateTimeOffset now)
    {
        var writes = message.Type is MessageType.PutValue or MessageType.AddProvider;
        if (!_requests.TryTake(from, now) || (writes && !_writes.TryTake(from, now)))
        {
            return ServerReply.Refused("Request rate limit exceeded.");
        }

        if (message.Key.Length > options.MaxKeyBytes || (message.Key.IsEmpty && message.Type != MessageType.Ping))
        {
            return ServerReply.Refused($"Invalid key: expected 1 to {options.MaxKeyBytes} bytes.");
        }

        return message.Type switch
        {
            MessageType.Ping => message,
            MessageType.FindNode => FindNode(message, from),
            MessageType.GetProviders => GetProviders(message, from, now),
            MessageType.AddProvider => AddProvider(message, from, now),
            MessageType.GetValue => GetValue(message, from, now),
            MessageType.PutValue => PutValue(message, from, now),
            _ => ServerReply.Refused("Unknown message type."),
        };
    }

    private Message FindNode(Message message, PeerId from)
    {
        var reply = KademliaMessages.FindNode(message.Key.Span);
        var key = message.Key.Span;
        if (key.SequenceEqual(self.Bytes.Span))
        {
            reply.CloserPeers.Add(KademliaMessages.ToWire(new PeerAddresses(self, Cut(addressesOf(self)))));
        }

        AddCloser(reply, from, Target(key));
        return reply;
    }

    // The target peer's addresses may be known even if it is not a DHT server. This is how DHT clients are found.
    private static PeerId? Target(ReadOnlySpan<byte> key)
    {
        try
        {
            return PeerId.FromBytes(key);
        }
        catch (FormatException)
        {
            return null;
        }
    }

    private Message GetProviders(Message message, PeerId from, DateTimeOffset now)
    {
        var reply = KademliaMessages.GetProviders(message.Key.Span);
        foreach (var provider in ProvidersOf(message.Key.Span, now))
        {
            // Reserve space for the closer peers, because the requester would reject an oversized response.
            if (reply.CalculateSize() > options.MaxMessageBytes / 2)
            {
                break;
            }

            reply.ProviderPeers.Add(KademliaMessages.ToWire(provider with { Addresses = Cut(provider.Addresses) }));
        }

        AddCloser(reply, from, null);
        return reply;
    }

    private ServerReply AddProvider(Message message, PeerId from, DateTimeOffset now)
    {
        if (message.Key.Length != 34 || message.Key[0] != 0x12 || message.Key[1] != 0x20)
        {
            return ServerReply.Refused("Invalid provider key: expected a SHA-256 multihash (34 bytes).");
        }

        // A peer can only announce itself as a provider, and it must include an address to be reachable.
        foreach (var provider in KademliaMessages.FromWire(message.ProviderPeers, options.K, options.MaxAddressesPerPeer))
        {
            if (provider.Peer == from && provider.Addresses.Count > 0)
            {
                Providers.Add(message.Key.Span, provider, now);
            }
        }

        return ServerReply.None;
    }

    private Message GetValue(Message message, PeerId from, DateTimeOffset now)
    {
        var reply = KademliaMessages.GetValue(message.Key.Span);
        if (Held(message.Key.Span, now) is { } held)
        {
            reply.Record = KademliaMessages.RecordOf(message.Key.Span, held.Value.Span, held.ReceivedAt);
        }

        AddCloser(reply, from, null);
        return reply;
    }

    private ServerReply PutValue(Message message, PeerId from, DateTimeOffset now)
    {
        if (message.Record is not { } record || record.Key != message.Key)
        {
            return ServerReply.Refused("Invalid PUT_VALUE request: the record is missing or its key does not match the message key.");
        }

        var (held, refusal) = Put(record.Key.Memory, record.Value.Memory, from, now);
        if (refusal is not null)
        {
            return ServerReply.Refused(refusal);
        }

        // Return the sender's record unchanged, or the better stored record. The sender compares the values.
        var reply = new Message
        {
            Type = MessageType.PutValue,
            Key = message.Key,
            Record = record,
        };
        if (!held.Span.SequenceEqual(record.Value.Span))
        {
            reply.Record = KademliaMessages.RecordOf(record.Key.Span, held.Span, Records.Get(record.Key.Span, now)!.Value.ReceivedAt);
        }

        return reply;
    }

    /// <summary>
    /// Returns the routing table peers closest to a key, excluding the requester. Returns slightly more than k, because some peers may have no known address.
    /// </summary>
    public IEnumerable<PeerId> Closer(DhtKey target, PeerId requester) => Table.Closest(target, options.K + 2).Where(p => p != requester);

    private void AddCloser(Message reply, PeerId from, PeerId? target)
    {
        var closest = Closer(DhtKey.Of(reply.Key.Span), from);
        var known = (target is null || target == from || target == self ? closest : closest.Prepend(target).Distinct())
            .Select(p => new PeerAddresses(p, Cut(addressesOf(p))))
            .Where(p => p.Addresses.Count > 0)
            .Take(options.K);
        reply.CloserPeers.AddRange(known.Select(KademliaMessages.ToWire));
    }

    private IReadOnlyList<Multiaddr> Cut(IReadOnlyList<Multiaddr> addresses) =>
        addresses.Count <= options.MaxAddressesPerPeer ? addresses : [.. addresses.Take(options.MaxAddressesPerPeer)];
}
