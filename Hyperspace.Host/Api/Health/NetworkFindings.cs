using System.Globalization;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client.Api;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Libp2p.Traffic;

namespace Hyperspace.Host.Api.Health;

/// <summary>Diagnoses connectivity problems between peers. This type does no I/O.</summary>
internal static class NetworkFindings
{
    private static readonly TimeSpan MaxClockSkew = TimeSpan.FromMinutes(1);

    /// <summary>
    /// Compares the local clock with the clocks of the connected peers. Returns null unless a majority of them differ in the same direction.
    /// </summary>
    /// <param name="offsets">The amount by which each peer's clock is ahead of the local clock.</param>
    public static Finding? CheckClockSkew(IReadOnlyCollection<TimeSpan> offsets)
    {
        var majority = offsets
            .Where(offset => offset.Duration() >= MaxClockSkew)
            .GroupBy(offset => offset > TimeSpan.Zero)
            .FirstOrDefault(side => 2 * side.Count() > offsets.Count);
        if (majority is null)
        {
            return null;
        }

        var skew = majority.MinBy(offset => offset.Duration());
        var direction = skew > TimeSpan.Zero ? "behind" : "ahead of";
        var offset = $"This machine's clock is {FormatDuration(skew.Duration())} {direction}";
        var problem =
            offsets.Count == 1
                ? $"{offset} the clock of the only connected peer. As a result, the two peers reject each other's signed messages or treat them as stale."
                : $"{offset} the clocks of {majority.Count()} connected peers. "
                    + "As a result, those peers reject this peer's signed messages or treat the messages as stale.";
        return Findings.Broken("clock", problem, "Enable network time synchronization (on Linux: 'timedatectl set-ntp true'), then restart the peer.");
    }

    /// <summary>Creates a diagnostic finding for a bootstrap peer that could not be reached on the last attempt.</summary>
    /// <param name="address">The bootstrap address.</param>
    /// <param name="failure">The failure of the last dial.</param>
    /// <param name="isIsolated">Whether the peer has no other connections.</param>
    public static Finding CheckBootstrap(Multiaddr address, DialFailure failure, bool isIsolated)
    {
        var port = address.GetValue("tcp") ?? "?";
        var isApi = port == PeerOptions.DefaultApiPort.ToString(CultureInfo.InvariantCulture);
        var portRemedy = isApi
            ? $"{port} is the default port of the local API, which does not accept peer connections. Run 'hyperspace status' on the other peer, "
                + $"and use the address shown under 'listen'. Peers usually listen on port {PeerOptions.DefaultPort}."
            : $"Run 'hyperspace status' on the other peer, and use the port shown under 'listen' (default: {PeerOptions.DefaultPort}).";
        var (reason, remedy) = failure.Kind switch
        {
            DialFailureKind.ConnectionRefused => (
                $"nothing is listening on port {port}",
                isApi ? portRemedy : $"Start the bootstrap peer if it is not running. {portRemedy}"
            ),
            DialFailureKind.NotLibp2p => ($"the service on port {port} is not a libp2p peer", portRemedy),
            DialFailureKind.TimedOut => (
                "the host does not respond",
                $"Check that the machine is running and that its firewall and router allow inbound TCP port {port}."
            ),
            DialFailureKind.HostNotFound => ("the host name does not resolve", "Correct the host name, or check this machine's DNS configuration."),
            DialFailureKind.PeerIdMismatch => (
                $"a different peer ({failure.ActualPeer}) is listening at that address",
                $"Ask the other peer's operator whether its peer ID has changed, for example after a reinstall. "
                    + $"If so, use /p2p/{failure.ActualPeer} in the address."
            ),
            _ => (failure.Reason.TrimEnd('.'), "Run 'hyperspace status' on the other peer, and use the address shown under 'listen'."),
        };
        var problem = $"Cannot reach the bootstrap peer {address}: {reason}.";
        return isIsolated ? Findings.Broken("bootstrap", problem, remedy) : Findings.Warning("bootstrap", problem, remedy);
    }

    /// <summary>Checks all configured bootstrap peers.</summary>
    /// <param name="options">The peer's configuration.</param>
    /// <param name="self">The local peer ID, or null if the peer has no key yet.</param>
    /// <param name="connected">The IDs of the connected peers.</param>
    /// <param name="getLastFailure">A function that returns the failure of the last dial to an address, if any.</param>
    public static IEnumerable<Finding> CheckBootstrap(
        PeerOptions options,
        PeerId? self,
        IReadOnlyCollection<PeerId> connected,
        Func<Multiaddr, DialFailure?> getLastFailure
    )
    {
        foreach (var address in options.Bootstrap)
        {
            if (address.PeerId is { } peer && peer == self)
            {
                yield return Findings.Warning(
                    "bootstrap",
                    $"The bootstrap address {address} refers to this peer itself.",
                    "Specify another peer, or remove the address."
                );
            }
            else if ((address.PeerId is null || !connected.Contains(address.PeerId)) && getLastFailure(address) is { } failure)
            {
                yield return CheckBootstrap(address, failure, connected.Count == 0);
            }
        }
    }

    private static string FormatDuration(TimeSpan time)
    {
        if (time.TotalDays >= 2)
        {
            return $"{time.TotalDays:0} days";
        }

        if (time.TotalHours >= 1)
        {
            return $"{(int)time.TotalHours} h {time.Minutes} min";
        }

        return $"{time.TotalMinutes:0} min";
    }

    /// <summary>Returns a warning if the cap on public relays refuses calls, or null.</summary>
    public static Finding? CheckRelayCap(RelayCap cap)
    {
        if (cap.Admits(isStranger: true))
        {
            return null;
        }

        var total = $"cap of {ByteSize.Format(TrafficLimits.RelayCapBytes)} a day on public relays";
        var problem = cap.Admits(isStranger: false)
            ? $"Strangers' part of this peer's {total} is used, and the rest is for members and your own calls. Strangers need another path."
            : $"This peer has reached its {total}. Calls and circle records need another path. Membership changes and refunds still pass.";
        return Findings.Warning("relay cap", problem, RelayCap.Remedy);
    }

    /// <summary>Returns a warning if the cap on background traffic is reached, or null.</summary>
    public static Finding? CheckTraffic(BudgetState budget)
    {
        if (budget is not { IsServingPaused: true, BytesPerDay: { } cap })
        {
            return null;
        }

        var ownPause = budget.IsOwnPaused ? ", and has paused its own background refreshes" : "";
        return Findings.Warning(
            "traffic",
            $"Background traffic has reached the cap of {ByteSize.Format(cap)} per day. The peer has stopped serving the index and the DHT, forwarding "
                + $"gossip and relaying for strangers{ownPause}. "
                + "Searches, calls, payments and circles still work.",
            $"Wait at least {Math.Ceiling(budget.ResumesIn.TotalMinutes):0} minutes, or restart the peer with a higher --max-traffic. "
                + "Run 'hyperspace status' to see the bytes by protocol."
        );
    }
}
