using System.Globalization;
using Hyperspace.Actors.Configuration;
using Hyperspace.Client.Api;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.AutoNat;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Host.Api.Health;

/// <summary>Why peers do not see each other. Pure.</summary>
internal static class NetworkFindings
{
    private static readonly TimeSpan Tolerated = TimeSpan.FromMinutes(1);

    /// <summary>
    /// Whether this machine's clock is right, by those of the connected peers: the middle one counts, so that one wrong clock among many says
    /// nothing. Null when it is, or nobody can tell.
    /// </summary>
    /// <param name="ahead">How far each peer's clock is ahead of this machine's.</param>
    public static Finding? Clock(IReadOnlyCollection<TimeSpan> ahead)
    {
        if (ahead.Count == 0 || ahead.Order().ElementAt(ahead.Count / 2) is var off && off.Duration() < Tolerated)
        {
            return null;
        }

        var place = off > TimeSpan.Zero ? "behind" : "ahead of";
        return Findings.Broken(
            "clock",
            ahead.Count == 1
                ? $"This machine's clock is {Text(off.Duration())} {place} that of the only connected peer, so each refuses what the other "
                    + "signs, or takes it for old."
                : $"This machine's clock is {Text(off.Duration())} {place} those of {ahead.Count} connected peers, so they refuse what it "
                    + "signs, or take it for old.",
            "Switch network time on, on Linux with 'timedatectl set-ntp true', and then restart the peer."
        );
    }

    /// <summary>What is wrong with a bootstrap address whose last dial failed.</summary>
    /// <param name="address">The address.</param>
    /// <param name="failure">How.</param>
    /// <param name="isAlone">Whether there is no other connection.</param>
    public static Finding Bootstrap(Multiaddr address, DialFailure failure, bool isAlone)
    {
        var port = address.ValueOf("tcp") ?? "?";
        var isApi = port == PeerOptions.DefaultApiPort.ToString(CultureInfo.InvariantCulture);
        var right = isApi
            ? $"{port} is the usual port of a peer's local API: use the address that 'hyperspace status' shows there under listen, as a rule with port "
                + $"{PeerOptions.DefaultPort}."
            : $"Correct the port, which 'hyperspace status' shows there under listen; {PeerOptions.DefaultPort} is the usual one.";
        var (why, remedy) = failure.Problem switch
        {
            DialProblem.NobodyListens => ($"nobody listens on port {port} there", isApi ? right : $"Start that peer if it does not run. {right}"),
            DialProblem.NoLibp2p => ($"what answers on port {port} is no peer", right),
            DialProblem.NoAnswer => ("it does not answer", $"See that the machine is on, and that its firewall and its router let TCP port {port} in."),
            DialProblem.UnknownName => ("its name has no IP address", "Correct the name, or see that this machine's DNS works."),
            DialProblem.AnotherPeer => (
                $"another peer answers there, {failure.Answered}",
                $"Ask its operator whether that is its id now, as after a new installation; if so, put /p2p/{failure.Answered} into the address."
            ),
            _ => (failure.Reason.TrimEnd('.'), "Correct the address; 'hyperspace status' shows it there under listen."),
        };
        var problem = $"The bootstrap peer {address} cannot be reached: {why}.";
        return isAlone ? Findings.Broken("bootstrap", problem, remedy) : Findings.Warning("bootstrap", problem, remedy);
    }

    /// <summary>What is wrong with the bootstrap peers together.</summary>
    /// <param name="options">How the peer is set up.</param>
    /// <param name="self">Who it is; null while it has no key.</param>
    /// <param name="connected">Whom it is connected to.</param>
    /// <param name="failureOf">How the last dial of an address failed.</param>
    public static IEnumerable<Finding> Bootstrap(
        PeerOptions options,
        PeerId? self,
        IReadOnlyCollection<PeerId> connected,
        Func<Multiaddr, DialFailure?> failureOf
    )
    {
        foreach (var address in options.Bootstrap)
        {
            if (address.PeerId is { } peer && peer == self)
            {
                yield return Findings.Warning("bootstrap", $"The bootstrap address {address} is this peer itself.", "Name another peer, or leave it out.");
            }
            else if ((address.PeerId is null || !connected.Contains(address.PeerId)) && failureOf(address) is { } failure)
            {
                yield return Bootstrap(address, failure, connected.Count == 0);
            }
        }

        if (options.Bootstrap.Count == 0 && connected.Count == 0 && !options.Mdns)
        {
            yield return Findings.Warning(
                "bootstrap",
                "This peer is connected to no other, and has no bootstrap address.",
                "Run 'hyperspace connect' with the address of a peer, as its 'hyperspace status' shows it under listen; "
                    + "on a local network start both with --mdns."
            );
        }
    }

    /// <summary>Whether others can come to this peer; null when they can, need not, or too few have tried.</summary>
    /// <param name="options">How the peer is set up.</param>
    /// <param name="verdict">What others found.</param>
    /// <param name="listening">Where it says that it can be reached.</param>
    public static Finding? Reach(PeerOptions options, Reachability verdict, IReadOnlyList<Multiaddr> listening)
    {
        if (verdict != Reachability.Private || options.Profile == PeerProfile.Light || listening.Any(a => a.IsRelayed))
        {
            return null;
        }

        var port = listening.Select(a => a.ValueOf("tcp")).FirstOrDefault(p => p is not null);
        const string Problem = "Others cannot dial this peer: it is behind a NAT or a firewall";
        return options.Relays.Count == 0
            ? Findings.Warning(
                "reach",
                $"{Problem}.",
                $"Forward TCP port {port} to this machine in the router, or start the peer with --relay and the address of a relay."
            )
            : Findings.Broken(
                "reach",
                $"{Problem}, and none of its relays takes it.",
                "See that the addresses of --relay are right and that these peers run with --profile relay."
            );
    }

    private static string Text(TimeSpan time) =>
        time.TotalDays >= 2 ? $"{time.TotalDays:0} days"
        : time.TotalHours >= 1 ? $"{(int)time.TotalHours} h {time.Minutes} min"
        : $"{time.TotalMinutes:0} min";
}
