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

    public static ServerReply Refused(string reason) => new(null, reason);

    public static implicit operator ServerReply(Message reply) => new(reply, null);
}

/// <summary>
/// Holds the local peer's DHT state and computes the reply to each request. The caller supplies the request, its sender and the current time. This type does no
/// I/O, reads no clock and is not thread-safe.
/// </summary>
/// <param name="self">This peer's id.</param>
/// <param name="options">The limits and validators.</param>
/// <param name="getAddresses">Returns the known addresses of a peer, which may be this peer.</param>
/// <param name="getFilter">Returns the predicate for the addresses that may be exchanged with a peer. If null, all addresses are exchanged.</param>
internal sealed class KademliaServer(
    PeerId self,
    KademliaOptions options,
    Func<PeerId, IReadOnlyList<Multiaddr>> getAddresses,
    Func<PeerId, Func<Multiaddr, bool>>? getFilter = null
)
{
    private const byte Sha256Code = 0x12;
    private const byte Sha256Length = 32;

    private readonly HashSet<DhtKey> _provided = [];
    private readonly KeyedRateLimiter<PeerId> _requestLimiter = new(options.RequestsPerMinutePerPeer, KademliaLimits.MaxRateLimitedPeers);
    private readonly KeyedRateLimiter<PeerId> _writeLimiter = new(options.WritesPerMinutePerPeer, KademliaLimits.MaxRateLimitedPeers);

    /// <summary>The routing table of DHT server peers.</summary>
    public RoutingTable Table { get; set; } =
        new(
            DhtKey.From(self),
            new RoutingTableLimits
            {
                BucketSize = options.K,
                MaxPerIpGroup = KademliaLimits.MaxPeersPerIpGroup,
                MaxPerIpGroupPerBucket = KademliaLimits.MaxPeersPerIpGroupPerBucket,
            }
        );

    /// <summary>The tracker of peers that returned invalid records.</summary>
    public InvalidRecordBans Offenses { get; } = new(options.MaxOffenses, options.BanDuration, KademliaLimits.MaxOffenders);

    /// <summary>The stored records.</summary>
    public ValueStore Records { get; } =
        new(
            DhtKey.From(self),
            new ValueStoreLimits(
                options.MaxRecords,
                KademliaLimits.MaxRecordStoreBytes,
                KademliaLimits.MaxRecordsPerPeer,
                KademliaLimits.MaxRecordBytesPerPeer,
                options.RecordTimeToLive
            )
        );

    /// <summary>The stored provider records, excluding this peer's own.</summary>
    public ProviderStore Providers { get; } =
        new(DhtKey.From(self), options.MaxProviderKeys, KademliaLimits.MaxProvidersPerKey, KademliaLimits.MaxKeysPerProvider, options.ProviderTimeToLive);

    /// <summary>Sets whether this peer provides a key.</summary>
    public void SetProvided(ReadOnlySpan<byte> multihash, bool provided)
    {
        var key = DhtKey.From(multihash);
        if (provided)
        {
            _provided.Add(key);
        }
        else
        {
            _provided.Remove(key);
        }
    }

    /// <summary>Returns the known providers of a key, starting with this peer if it is a provider.</summary>
    public IReadOnlyList<PeerAddresses> GetKnownProviders(ReadOnlySpan<byte> multihash, DateTimeOffset now)
    {
        var others = Providers.Get(multihash, now);
        return _provided.Contains(DhtKey.From(multihash)) ? [new PeerAddresses(self, getAddresses(self)), .. others] : others;
    }

    /// <summary>Returns the validator for a key's namespace, or null if there is none.</summary>
    public IRecordValidator? GetValidator(ReadOnlySpan<byte> key) =>
        KademliaMessages.GetNamespace(key) is { } name ? options.Validators.GetValueOrDefault(name) ?? options.DefaultValidator : null;

    /// <summary>Removes expired records and provider records.</summary>
    public void Expire(DateTimeOffset now)
    {
        Records.Expire(now);
        Providers.Expire(now);
    }

    /// <summary>
    /// Stores a value for a key, unless the value is rejected or the key's validator prefers the value that is already stored. <paramref name="source"/> is the
    /// remote peer that sent the value, or null for a local value. Returns the value that is now stored, or the reason for the rejection.
    /// </summary>
    public (ReadOnlyMemory<byte> Held, string? Refusal) Put(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PeerId? source, DateTimeOffset now)
    {
        if (key.Length > KademliaLimits.MaxKeyBytes || value.Length > options.MaxRecordBytes)
        {
            return (
                default,
                $"Record too large: the maximum is {KademliaLimits.MaxKeyBytes} bytes for the key and {options.MaxRecordBytes} bytes for the value."
            );
        }

        if (GetValidator(key.Span) is not { } validator)
        {
            return (default, "No validator is registered for the key's namespace. Keys must have the form /namespace/name.");
        }

        if (!validator.IsValid(key.Span, value.Span))
        {
            return (default, "The validator for the key's namespace rejected the value.");
        }

        if (
            GetStoredRecord(key.Span, now) is { } stored
            && !stored.Value.Span.SequenceEqual(value.Span)
            && validator.Select(key.Span, [stored.Value, value]) == 0
        )
        {
            return (stored.Value, null);
        }

        if (Records.Put(key.Span, value.Span, source, now))
        {
            return (value, null);
        }

        return (
            default,
            "The record store is full, and no record was evicted. "
                + "The store prefers keys that are close to this peer's id, and all stored keys are closer than the new key."
        );
    }

    /// <summary>
    /// Returns the record stored under a key, or null if there is none. Some records contain their own expiry time, so the record is validated again and
    /// removed if it is no longer valid.
    /// </summary>
    public (ReadOnlyMemory<byte> Value, DateTimeOffset ReceivedAt)? GetStoredRecord(ReadOnlySpan<byte> key, DateTimeOffset now)
    {
        var stored = Records.Get(key, now);
        if (stored is { } record && GetValidator(key)?.IsValid(key, record.Value.Span) != true)
        {
            Records.Remove(key);
            return null;
        }

        return stored;
    }

    /// <summary>Records that a remote peer returned an invalid DHT record. A repeat offender is removed from the routing table.</summary>
    public void RecordOffense(PeerId peer, DateTimeOffset now)
    {
        if (Offenses.Add(peer, now))
        {
            Table = Table.Remove(peer);
        }
    }

    /// <summary>Handles a request and returns the reply.</summary>
    public ServerReply Handle(Message message, PeerId from, DateTimeOffset now)
    {
        var isWrite = message.Type is MessageType.PutValue or MessageType.AddProvider;
        if (!_requestLimiter.TryTake(from, now) || (isWrite && !_writeLimiter.TryTake(from, now)))
        {
            return ServerReply.Refused("Request rate limit exceeded.");
        }

        if (message.Key.Length > KademliaLimits.MaxKeyBytes || (message.Key.IsEmpty && message.Type != MessageType.Ping))
        {
            return ServerReply.Refused($"Invalid key: expected 1 to {KademliaLimits.MaxKeyBytes} bytes.");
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
            reply.CloserPeers.Add(KademliaMessages.ToWire(new PeerAddresses(self, SelectAddresses(getAddresses(self), GetFilter(from)))));
        }

        AddCloserPeers(reply, from, ParseTargetPeer(key));
        return reply;
    }

    // The target peer's addresses may be known even if it is not a DHT server. This is how DHT clients are found.
    private static PeerId? ParseTargetPeer(ReadOnlySpan<byte> key)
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
        foreach (var provider in GetKnownProviders(message.Key.Span, now))
        {
            // Reserve space for the closer peers, because the requester would reject an oversized response.
            if (reply.CalculateSize() > options.MaxMessageBytes / 2)
            {
                break;
            }

            reply.ProviderPeers.Add(KademliaMessages.ToWire(provider with { Addresses = SelectAddresses(provider.Addresses, GetFilter(from)) }));
        }

        AddCloserPeers(reply, from, null);
        return reply;
    }

    private ServerReply AddProvider(Message message, PeerId from, DateTimeOffset now)
    {
        var isSha256Multihash = message.Key.Length == Sha256Length + 2 && message.Key[0] == Sha256Code && message.Key[1] == Sha256Length;
        if (!isSha256Multihash)
        {
            return ServerReply.Refused("Invalid provider key: expected a SHA-256 multihash (34 bytes).");
        }

        // A peer can only announce itself as a provider, and it must include an address to be reachable.
        foreach (var provider in KademliaMessages.FromWire(message.ProviderPeers, options.K, options.MaxAddressesPerPeer, GetFilter(from)))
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
        if (GetStoredRecord(message.Key.Span, now) is { } stored)
        {
            reply.Record = KademliaMessages.CreateRecord(message.Key.Span, stored.Value.Span, stored.ReceivedAt);
        }

        AddCloserPeers(reply, from, null);
        return reply;
    }

    private ServerReply PutValue(Message message, PeerId from, DateTimeOffset now)
    {
        if (message.Record is not { } record || record.Key != message.Key)
        {
            return ServerReply.Refused("Invalid PUT_VALUE request: the record is missing or its key does not match the message key.");
        }

        var (stored, refusal) = Put(record.Key.Memory, record.Value.Memory, from, now);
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
        if (!stored.Span.SequenceEqual(record.Value.Span))
        {
            reply.Record = KademliaMessages.CreateRecord(record.Key.Span, stored.Span, Records.Get(record.Key.Span, now)!.Value.ReceivedAt);
        }

        return reply;
    }

    /// <summary>
    /// Returns the peers in the routing table that are closest to a key, excluding the requester. Returns slightly more than k peers, because the caller may
    /// have to skip those without a known address.
    /// </summary>
    public IEnumerable<PeerId> GetCloserPeers(DhtKey target, PeerId requester) => Table.GetClosest(target, options.K + 2).Where(p => p != requester);

    private void AddCloserPeers(Message reply, PeerId from, PeerId? target)
    {
        var filter = GetFilter(from);
        var closest = GetCloserPeers(DhtKey.From(reply.Key.Span), from);
        if (target is not null && target != from && target != self)
        {
            closest = closest.Prepend(target).Distinct();
        }

        var known = closest.Select(p => new PeerAddresses(p, SelectAddresses(getAddresses(p), filter))).Where(p => p.Addresses.Count > 0).Take(options.K);
        reply.CloserPeers.AddRange(known.Select(KademliaMessages.ToWire));
    }

    private Func<Multiaddr, bool> GetFilter(PeerId peer) => getFilter?.Invoke(peer) ?? (static _ => true);

    private IReadOnlyList<Multiaddr> SelectAddresses(IReadOnlyList<Multiaddr> addresses, Func<Multiaddr, bool> filter) =>
        [.. addresses.Where(filter).Take(options.MaxAddressesPerPeer)];
}
