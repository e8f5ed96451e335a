using System.Collections.Immutable;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Memory.Placement;

/// <summary>A peer's uptime, as observed by this peer.</summary>
/// <param name="Observed">
/// The time for which this peer has been running and observing the peer. The value is capped at <see cref="Window"/>, and older observations decay.
/// </param>
/// <param name="Online">The part of the observed time during which the peer was online.</param>
internal readonly record struct Uptime(TimeSpan Observed, TimeSpan Online)
{
    /// <summary>The period over which a peer's uptime is measured. One week covers working days, nights and a weekend.</summary>
    public static readonly TimeSpan Window = TimeSpan.FromDays(7);

    private const double MinAvailabilityToQualify = 0.8;
    private const double MinAvailabilityToRemain = 0.7;
    private static readonly TimeSpan Probation = TimeSpan.FromDays(1);

    /// <summary>The fraction of the observed time during which the peer was online, from 0 to 1.</summary>
    public double Availability => Observed > TimeSpan.Zero ? Online / Observed : 0;

    /// <summary>Returns the uptime after a further period of observation.</summary>
    public Uptime Advance(TimeSpan elapsed, bool isPresent)
    {
        var (observed, present) = (Observed + elapsed, isPresent ? Online + elapsed : Online);
        return observed > Window ? new Uptime(Window, Window * (present / observed)) : new Uptime(observed, present);
    }

    /// <summary>
    /// Returns whether the peer has been observed for long enough and has high uptime. A peer that passed this check before needs less uptime to pass it again.
    /// This keeps partitions of the distributed memory from moving back and forth between peers.
    /// </summary>
    public bool IsProven(bool wasProven) => Observed >= Probation && Availability >= (wasProven ? MinAvailabilityToRemain : MinAvailabilityToQualify);
}

/// <summary>An immutable record of the uptime of this peer and of all known peers that host replicas, including those that are offline.</summary>
/// <param name="Peers">The uptime of each peer, by peer id.</param>
/// <param name="Until">The end of the observed period, or null if this peer has never observed.</param>
internal sealed record Uptimes(ImmutableDictionary<PeerId, Uptime> Peers, DateTimeOffset? Until)
{
    /// <summary>
    /// The maximum number of tracked peers. The peers with the longest online time are retained, so an attacker cannot displace them by creating new
    /// identities.
    /// </summary>
    public const int MaxPeers = 8192;

    // A peer that was offline for two weeks or more must qualify again, like a new identity.
    private const double MinTrackedAvailability = 0.1;

    /// <summary>The state with no observations.</summary>
    public static Uptimes Empty { get; } = new(ImmutableDictionary<PeerId, Uptime>.Empty, null);

    /// <summary>Returns the uptime of one peer.</summary>
    public Uptime Get(PeerId peer) => Peers.GetValueOrDefault(peer);

    /// <summary>
    /// Records that the local peer started or woke from sleep. The time that it was away counts as its own downtime, not as downtime of other peers. Tracking
    /// of other peers' uptime resumes after a delay, which gives them time to announce themselves.
    /// </summary>
    public Uptimes Resume(PeerId self, DateTimeOffset now, TimeSpan maxAbsence)
    {
        var downtime = Until is { } until && now > until ? now - until : TimeSpan.Zero;
        return new Uptimes(Peers.SetItem(self, Get(self).Advance(downtime, isPresent: false)), now + maxAbsence);
    }

    /// <summary>Updates every peer's uptime for the period since this method was last called.</summary>
    /// <param name="self">The id of this peer, which counts as online.</param>
    /// <param name="onlinePeers">The other peers that are online.</param>
    /// <param name="now">The current time.</param>
    /// <param name="maxAbsence">The maximum gap between calls. A longer gap means that this peer was asleep.</param>
    public Uptimes Observe(PeerId self, IReadOnlyCollection<PeerId> onlinePeers, DateTimeOffset now, TimeSpan maxAbsence)
    {
        if (Until is not { } until || (now - until).Duration() > maxAbsence)
        {
            return Resume(self, now, maxAbsence);
        }

        if (now <= until)
        {
            return this;
        }

        var present = onlinePeers.Append(self).ToHashSet();
        var peers = Peers.ToBuilder();
        foreach (var peer in Peers.Keys.Union(present))
        {
            var uptime = Get(peer).Advance(now - until, present.Contains(peer));
            if (present.Contains(peer) || uptime.Availability >= MinTrackedAvailability)
            {
                peers[peer] = uptime;
            }
            else
            {
                peers.Remove(peer);
            }
        }

        if (peers.Count > MaxPeers)
        {
            peers.RemoveRange([
                .. peers
                    .Where(peer => peer.Key != self)
                    .OrderBy(peer => present.Contains(peer.Key))
                    .ThenBy(peer => peer.Value.Online)
                    .Take(peers.Count - MaxPeers)
                    .Select(peer => peer.Key),
            ]);
        }

        return new Uptimes(peers.ToImmutable(), now);
    }
}
