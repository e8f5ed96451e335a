using System.Collections.Immutable;
using System.Net;
using Google.Protobuf;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.PubSub;

namespace Hyperspace.Actors.Memory.Placement;

/// <summary>A verified message in which a peer announces the partitions (vnodes) of the distributed memory that it hosts.</summary>
/// <param name="Replica">The peer and the vnodes that it hosts.</param>
/// <param name="IsLeaving">Whether the peer has stopped hosting vnodes.</param>
/// <param name="Addresses">The listen addresses that the peer claims. They are verified only when dialed.</param>
internal sealed record ReplicaAnnouncement(ReplicaPeer Replica, bool IsLeaving, IReadOnlyList<Multiaddr> Addresses);

/// <summary>Signs and validates the messages in which peers announce the partitions (vnodes) of the distributed memory that they host.</summary>
internal static class ReplicaAnnouncements
{
    private const int MaxBytes = 64 * 1024;
    private const int MaxAddresses = 8;

    // A peer that was offline for longer announces itself again when it returns.
    private static readonly TimeSpan MaxAge = TimeSpan.FromHours(1);

    /// <summary>The parser and validator for messages on <see cref="Topics.Memory"/>.</summary>
    internal static RecordTopic<ReplicaAnnouncement> Topic { get; } = new(Read);

    /// <summary>Creates a signed announcement of the partitions (vnodes) of the distributed memory that this peer hosts.</summary>
    public static SignedEnvelope Seal(
        PeerIdentity identity,
        IEnumerable<KeyValuePair<int, VnodeContent>> vnodes,
        IEnumerable<Multiaddr> addresses,
        HybridTime time,
        bool isLeaving = false,
        ulong incarnation = 0
    ) =>
        SignedEnvelope.Seal(
            identity.Keys,
            EnvelopeTypes.MemoryHolder,
            new MemoryHolder
            {
                Leaves = isLeaving,
                Incarnation = incarnation,
                Vnodes =
                {
                    vnodes.Select(vnode => new VnodeDigest
                    {
                        Number = (uint)vnode.Key,
                        Count = (uint)vnode.Value.Count,
                        Fingerprint = vnode.Value.Fingerprint,
                    }),
                },
                Addresses = { addresses.Take(MaxAddresses).Select(address => address.ToString()) },
            }.ToByteArray(),
            time
        );

    /// <summary>
    /// Parses an announcement received directly from its author. Returns null if the announcement fails verification or exceeds a limit. Its timestamp is not
    /// checked, so the announcement is accepted even if the author's clock is wrong.
    /// </summary>
    public static ReplicaAnnouncement? OpenDirect(PeerId peer, ReadOnlyMemory<byte> data, DateTimeOffset now) =>
        data.Length <= MaxBytes && SignedEnvelope.OpenAsSigned(data, out _) is { } envelope && envelope.Author == peer ? Read(envelope, now) : null;

    /// <summary>Parses an announcement received through gossip. Old announcements are rejected, because their author may have left the network.</summary>
    private static ReplicaAnnouncement? OpenGossiped(ReadOnlyMemory<byte> data, DateTimeOffset now) =>
        data.Length <= MaxBytes
        && SignedEnvelope.Open(data, now, out _) is { } envelope
        && now - DateTimeOffset.FromUnixTimeMilliseconds((long)envelope.Time.WallMs) <= MaxAge
            ? Read(envelope, now)
            : null;

    private static ReplicaAnnouncement? Read(SignedEnvelope envelope, DateTimeOffset now)
    {
        if (envelope.Type != EnvelopeTypes.MemoryHolder)
        {
            return null;
        }

        MemoryHolder content;
        try
        {
            content = MemoryHolder.Parser.ParseFrom(envelope.Payload.Span);
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }

        if (
            content.Vnodes.Count > MemoryLimits.VnodeCount
            || content.Addresses.Count > MaxAddresses
            || content.Vnodes.Any(v => v.Number >= MemoryLimits.VnodeCount)
        )
        {
            return null;
        }

        var vnodes = ImmutableDictionary.CreateBuilder<int, VnodeContent>();
        foreach (var vnode in content.Vnodes)
        {
            vnodes[(int)vnode.Number] = new VnodeContent((int)Math.Min(vnode.Count, int.MaxValue), vnode.Fingerprint);
        }

        var addresses = content.Addresses.Select(text => Multiaddr.TryParse(text, out var address) ? address : null).OfType<Multiaddr>().ToList();
        return new ReplicaAnnouncement(
            new ReplicaPeer(envelope.Author, GetAddressRange(addresses), envelope.Time, now, vnodes.ToImmutable()) { Incarnation = content.Incarnation },
            content.Leaves,
            addresses
        );
    }

    /// <summary>Returns the network prefix of the first public IP address, or null if no address is public.</summary>
    public static string? GetAddressRange(IReadOnlyList<Multiaddr> addresses) =>
        addresses
            .Select(address => IPAddress.TryParse(address.GetValue("ip4") ?? address.GetValue("ip6"), out var ip) ? RingMember.GetAddressRange(ip) : null)
            .FirstOrDefault(range => range is not null);

    private static Validation Read(string topic, ReadOnlyMemory<byte> data, DateTimeOffset now, out ReplicaAnnouncement? announcement)
    {
        announcement = topic == Topics.Memory ? OpenGossiped(data, now) : null;
        return announcement is null ? Validation.Reject : Validation.Accept;
    }
}
