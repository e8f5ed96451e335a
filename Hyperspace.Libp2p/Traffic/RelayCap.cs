namespace Hyperspace.Libp2p.Traffic;

/// <summary>The way in which the <see cref="RelayCap"/> treats a request.</summary>
public enum RelayUse
{
    /// <summary>A control message, which is neither counted nor refused.</summary>
    Control,

    /// <summary>Application data.</summary>
    Data,

    /// <summary>Application data that may be paid for. It also counts toward the caller's <see cref="TrafficLimits.MaxCappedCalls"/>.</summary>
    Call,
}

/// <summary>Thrown when a request or a response does not fit into the <see cref="RelayCap"/> or into a relay's remaining budget.</summary>
public sealed class RelayCapException(string message) : IOException(message);

/// <summary>The traffic of one request, which determines its part of the <see cref="RelayCap"/>.</summary>
/// <param name="Peer">The remote peer.</param>
/// <param name="IsStranger">Whether the remote peer is neither a member nor trusted.</param>
/// <param name="IsOwnCall">Whether this peer's user made the request.</param>
internal readonly record struct RelayParty(PeerId Peer, bool IsStranger, bool IsOwnCall);

/// <summary>
/// Caps a peer's application data on all limited circuits together. A relay limits its circuits because it is meant for meeting and hole punching, and a chain
/// of circuits would otherwise evade that. This type is thread-safe.
/// </summary>
/// <param name="time">The time provider.</param>
public sealed class RelayCap(TimeProvider time)
{
    /// <summary>The advice for a user whose relays carry no more data.</summary>
    public const string Remedy = "Forward a port on either side, add a publicly reachable peer to your circle, or wait until 00:00 UTC.";

    private const int MaxPeers = 1024;
    private readonly Lock _gate = new();
    private readonly Dictionary<PeerId, DailyBytes> _peers = [];

    /// <summary>The bytes sent and received.</summary>
    public DailyBytes Spent { get; } = new();

    /// <summary>The lock that makes checking for room and reserving it one step.</summary>
    internal Lock ReservationGate { get; } = new();

    /// <summary>Returns whether a remote peer's new request may start, unless that peer has used its own part.</summary>
    public bool Admits(bool isStranger) => Spent.Get(time.GetUtcNow()) + TrafficLimits.RelayCapHeadroom <= GetLimit(isStranger, isOwnCall: false);

    /// <summary>Returns the bytes that a party can still send and receive today.</summary>
    internal long GetRoom(RelayParty party) => Math.Max(0, Math.Min(GetSharedRoom(party), GetOwnLimit(party) - GetSpent(party.Peer)));

    /// <summary>Returns the bytes that this process has exchanged with a peer today.</summary>
    internal long GetSpent(PeerId peer) => GetCounter(peer).Get(time.GetUtcNow());

    /// <summary>Counts bytes, and returns whether they fit. A failure ends admission, so nobody pays for another result that cannot arrive.</summary>
    internal bool Spend(RelayParty party, int bytes) =>
        GetCounter(party.Peer).Spend(bytes, GetOwnLimit(party), time.GetUtcNow())
        && Spent.Spend(bytes, GetLimit(party.IsStranger, party.IsOwnCall), time.GetUtcNow());

    /// <summary>Creates the error for the caller, who is the remote peer if the request is inbound.</summary>
    internal static RelayCapException CreateError(bool isStranger, bool isInbound)
    {
        var owner = isInbound ? "the other" : "this";
        var scope = isStranger ? " for strangers (half of that for each)" : "";
        return new($"The call exceeds {owner} peer's cap of {GetLimit(isStranger, isOwnCall: true) / 1_000_000} MB a day{scope} on public relays. {Remedy}");
    }

    private static long GetOwnLimit(RelayParty party) => party.IsStranger ? TrafficLimits.RelayBytesPerStranger : long.MaxValue;

    // Identities are free, so only a part that no stranger's request can reach is safe from many of them.
    private static long GetLimit(bool isStranger, bool isOwnCall)
    {
        var reserved = isOwnCall ? 0 : TrafficLimits.OwnCallsRelayBytes;
        return isStranger ? TrafficLimits.StrangerRelayCapBytes - reserved : TrafficLimits.RelayCapBytes;
    }

    private long GetSharedRoom(RelayParty party) => GetLimit(party.IsStranger, party.IsOwnCall) - Spent.Get(time.GetUtcNow());

    private DailyBytes GetCounter(PeerId peer)
    {
        lock (_gate)
        {
            if (_peers.TryGetValue(peer, out var known))
            {
                return known;
            }

            if (_peers.Count == MaxPeers)
            {
                _peers.Remove(_peers.MinBy(entry => entry.Value.Get(time.GetUtcNow())).Key);
            }

            return _peers[peer] = new();
        }
    }
}
