using System.Collections.Immutable;
using System.Net;
using Hyperspace.Actors.Identity;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory.Placement;

/// <summary>A summary of the records that a replica has for one vnode.</summary>
/// <param name="Count">The number of records.</param>
/// <param name="Fingerprint">A fingerprint of the record ids.</param>
internal readonly record struct VnodeContent(int Count, ulong Fingerprint);

/// <summary>A peer that announced that it hosts vnode replicas.</summary>
/// <param name="Peer">The peer's id.</param>
/// <param name="Range">The peer's announced address range, or null if it has no public address.</param>
/// <param name="Announced">The time of the announcement, by the announcing peer's clock.</param>
/// <param name="Seen">The time at which the peer was last seen, by the local clock.</param>
/// <param name="Vnodes">A summary of each vnode that the peer hosts.</param>
internal sealed record Holder(PeerId Peer, string? Range, HybridTime Announced, DateTimeOffset Seen, ImmutableDictionary<int, VnodeContent> Vnodes)
{
    /// <summary>The address range observed on connections to the peer if it differs from the announced range, or null if no mismatch is known.</summary>
    public string? VerifiedRange { get; init; }

    /// <summary>Returns the summary of the peer's records for a vnode.</summary>
    public VnodeContent Of(int vnode) => Vnodes.GetValueOrDefault(vnode);
}

/// <summary>An immutable table of the known peers that host vnode replicas.</summary>
/// <param name="Holders">The replica peers, by peer id.</param>
internal sealed record HolderTable(ImmutableDictionary<PeerId, Holder> Holders)
{
    // Identities are free to create, so a full table rejects new peers instead of evicting existing peers.
    private const int MaxHolders = 4096;

    /// <summary>The table with no replica peers.</summary>
    public static HolderTable Empty { get; } = new(ImmutableDictionary<PeerId, Holder>.Empty);

    /// <summary>Returns the table with an announcement applied, unless the table has a newer announcement from that peer.</summary>
    public HolderTable With(Holder announced)
    {
        if (Holders.TryGetValue(announced.Peer, out var known) && known.Announced.CompareTo(announced.Announced) >= 0)
        {
            return this;
        }

        return known is null && Holders.Count >= MaxHolders
            ? this
            : new HolderTable(Holders.SetItem(announced.Peer, announced with { VerifiedRange = known?.VerifiedRange }));
    }

    /// <summary>Returns the table without a peer that announced its departure.</summary>
    public HolderTable Without(PeerId peer) => Holders.ContainsKey(peer) ? new HolderTable(Holders.Remove(peer)) : this;

    /// <summary>Updates the last-seen time and observed address range of connected peers, and removes peers that have been absent for too long.</summary>
    /// <param name="connected">The connected peers.</param>
    /// <param name="now">The current time.</param>
    /// <param name="maxAbsence">The maximum time that a peer can be absent before it is removed.</param>
    /// <param name="addressesOf">Returns the remote addresses of the connections to a peer.</param>
    public HolderTable Refreshed(
        IReadOnlyCollection<PeerId> connected,
        DateTimeOffset now,
        TimeSpan maxAbsence,
        Func<PeerId, IReadOnlyList<IPAddress>> addressesOf
    )
    {
        var holders = Holders.ToBuilder();
        foreach (var holder in Holders.Values)
        {
            if (connected.Contains(holder.Peer))
            {
                holders[holder.Peer] = holder with { Seen = now, VerifiedRange = Verify(holder, addressesOf(holder.Peer)) };
            }
            else if (now - holder.Seen > maxAbsence)
            {
                holders.Remove(holder.Peer);
            }
        }

        return new HolderTable(holders.ToImmutable());
    }

    // A peer that announces no public address has no range, wherever it connects from, because peers without a connection to it could not observe that range.
    private static string? Verify(Holder holder, IReadOnlyList<IPAddress> addresses)
    {
        var ranges = addresses.Select(RingMember.RangeOf).OfType<string>().Order(StringComparer.Ordinal).ToList();
        return holder.Range is null || ranges.Contains(holder.Range) ? null : ranges.FirstOrDefault() ?? holder.VerifiedRange;
    }
}
