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

/// <summary>Thrown when a request or a response does not fit into the <see cref="RelayCap"/>.</summary>
public sealed class RelayCapException(string message) : IOException(message);

/// <summary>
/// Caps a peer's application data on all limited circuits together. A relay limits its circuits because it is meant for meeting and hole punching, and a chain
/// of circuits would otherwise evade that. This type is thread-safe.
/// </summary>
/// <param name="time">The time provider.</param>
public sealed class RelayCap(TimeProvider time)
{
    /// <summary>The advice for a user whose relays carry no more data.</summary>
    public const string Remedy = "Forward a port on either side, add a publicly reachable peer to your circle, or wait until 00:00 UTC.";

    /// <summary>The bytes sent and received.</summary>
    public DailyBytes Spent { get; } = new();

    /// <summary>Returns whether a new request may start.</summary>
    public bool Admits(bool isStranger, int requestBytes = 0) =>
        Spent.Get(time.GetUtcNow()) + requestBytes + TrafficLimits.RelayCapHeadroom <= GetLimit(isStranger);

    /// <summary>Counts bytes, and returns whether they fit. A failure ends admission, so nobody pays for another result that cannot arrive.</summary>
    internal bool Spend(bool isStranger, int bytes) => Spent.Spend(bytes, GetLimit(isStranger), time.GetUtcNow());

    /// <summary>Creates the error for the caller, who is the remote peer if the request is inbound.</summary>
    internal static RelayCapException CreateError(bool isStranger, bool isInbound)
    {
        var owner = isInbound ? "the other" : "this";
        var scope = isStranger ? " for strangers" : "";
        return new($"The call exceeds {owner} peer's cap of {GetLimit(isStranger) / 1_000_000} MB a day{scope} on public relays. {Remedy}");
    }

    private static long GetLimit(bool isStranger) => isStranger ? TrafficLimits.StrangerRelayCapBytes : TrafficLimits.RelayCapBytes;
}
