using System.Net;

namespace Hyperspace.Libp2p.Relay;

/// <summary>The preference for a relay. The values are ordered from most to least preferred.</summary>
public enum RelayRank
{
    /// <summary>The user specified the relay.</summary>
    Configured,

    /// <summary>The user trusts the relay, and it is likely to grant circuits without limits.</summary>
    Trusted,

    /// <summary>The relay runs the same application.</summary>
    Preferred,

    /// <summary>Any other relay.</summary>
    Other,
}

/// <summary>The state of a reservation at a relay. The values are ordered from most to least useful.</summary>
internal enum RelayState
{
    /// <summary>The relay granted a reservation and responds.</summary>
    Reserved,

    /// <summary>A request was sent a moment ago.</summary>
    Requested,

    /// <summary>The relay is connected, and no request was sent.</summary>
    Connected,

    /// <summary>The relay is disconnected, slow or unresponsive. It is tried, but another relay is used in the meantime.</summary>
    Doubtful,
}

/// <summary>A relay that is not in backoff.</summary>
/// <param name="Relay">The relay's peer id.</param>
/// <param name="Rank">The preference for the relay.</param>
/// <param name="State">The state of the reservation.</param>
/// <param name="HasIPv4">Whether peers without IPv6 can dial the relay.</param>
/// <param name="Host">The relay's public IP group, or null if it is unknown or private.</param>
internal sealed record RelayCandidate(PeerId Relay, RelayRank Rank, RelayState State, bool HasIPv4, IPAddress? Host);

/// <summary>Decides at which relays a peer holds reservations.</summary>
internal static class RelaySelection
{
    /// <summary>
    /// Selects the relays at which to hold reservations. Every configured relay is selected. Further relays are added in order of rank until there are
    /// <paramref name="wanted"/> relays and one of them has an IPv4 address. Within a rank, relays with an existing reservation come first, and ties follow
    /// the order of <paramref name="candidates"/>. Only one relay per host is selected, because relays on the same host fail together. Only one
    /// <see cref="RelayRank.Preferred"/> relay is placed ahead of lower-ranked relays, because any stranger can claim that rank and then forward nothing.
    /// </summary>
    public static IReadOnlyList<PeerId> Select(IEnumerable<RelayCandidate> candidates, int wanted)
    {
        List<PeerId> selected = [];
        List<RelayCandidate> counted = [];
        if (wanted == 0)
        {
            return selected;
        }

        var ordered = candidates.OrderBy(c => c.Rank).ThenBy(c => c.State).ToArray();
        var surplus = ordered.Where(c => c.Rank == RelayRank.Preferred).Skip(1).ToHashSet();
        foreach (var candidate in ordered.OrderBy(surplus.Contains))
        {
            var needed = counted.Count < wanted || (candidate.HasIPv4 && !counted.Exists(c => c.HasIPv4));
            if (candidate.Rank == RelayRank.Configured || (needed && !SharesHost(candidate, counted)))
            {
                selected.Add(candidate.Relay);
                if (candidate.State != RelayState.Doubtful)
                {
                    counted.Add(candidate);
                }
            }
        }

        return selected;
    }

    private static bool SharesHost(RelayCandidate candidate, List<RelayCandidate> others) =>
        candidate.Host is { } host && others.Exists(other => host.Equals(other.Host));
}
