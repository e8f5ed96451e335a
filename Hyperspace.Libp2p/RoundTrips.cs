namespace Hyperspace.Libp2p;

/// <summary>Timeouts that are derived from measured round-trip times.</summary>
public static class RoundTrips
{
    // A new connection needs one round trip for TCP and one for Noise before its first request.
    private const int ConnectRoundTrips = 2;

    private static readonly TimeSpan Assumed = TimeSpan.FromMilliseconds(300);
    private static readonly TimeSpan MinHedgeDelay = TimeSpan.FromMilliseconds(250);

    // A peer must not be able to extend its own timeouts without limit by responding slowly.
    private static readonly TimeSpan Max = TimeSpan.FromSeconds(1.5);

    /// <summary>Returns the measured round-trip time to a peer, up to 1.5 s. The default is 300 ms.</summary>
    public static TimeSpan EstimateRoundTrip(this ISwitch network, PeerId peer)
    {
        if (network.GetRoundTripTime(peer) is not { } measured)
        {
            return Assumed;
        }

        return measured < Max ? measured : Max;
    }

    /// <summary>Returns how long to wait for a response before the request is also sent to another replica. The first request stays in flight.</summary>
    public static TimeSpan GetHedgeDelay(this ISwitch network, PeerId peer) =>
        GetHedgeDelay(network.EstimateRoundTrip(peer), network.ConnectedPeers.Contains(peer));

    /// <summary>Returns the expected duration of a request plus one round trip, and at least 250 ms.</summary>
    public static TimeSpan GetHedgeDelay(TimeSpan roundTrip, bool isConnected)
    {
        var delay = roundTrip * (isConnected ? 2 : 2 + ConnectRoundTrips);
        return delay > MinHedgeDelay ? delay : MinHedgeDelay;
    }
}
