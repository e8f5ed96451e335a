using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>Selects the connectivity step that explains a failure, and describes its remedy. This type does no I/O.</summary>
/// <param name="steps">The latest result of each step.</param>
/// <param name="addresses">The addresses that this peer announces.</param>
/// <param name="options">The configuration, or null for a peer that joins the network with the default settings.</param>
public sealed class ConnectivityAdvice(IReadOnlyList<ConnectivityResult> steps, IReadOnlyList<Multiaddr> addresses, PeerOptions? options = null)
{
    /// <summary>
    /// The failed step that prevents this peer from finding other peers, or null. A DNS failure is ignored if the DHT was reached through another address.
    /// A rendezvous failure is ignored if the relay reservation failed, because there was no address to publish.
    /// </summary>
    public ConnectivityResult? JoinFailure
    {
        get
        {
            if (!HasSucceeded(ConnectivityStep.Bootstrap))
            {
                // The bootstrap step also names the other sources that were tried.
                var dns = FindFailure(ConnectivityStep.Dns);
                var bootstrap = FindFailure(ConnectivityStep.Bootstrap);
                return dns is null || bootstrap is null ? dns ?? bootstrap : dns with { Detail = $"{dns.Detail}; {bootstrap.Detail}" };
            }

            if (FindFailure(ConnectivityStep.Reservation) is null)
            {
                return FindFailure(ConnectivityStep.Rendezvous);
            }

            return null;
        }
    }

    /// <summary>
    /// The first failed step that hole punching depends on, or null. A missing external address counts as a failure here, although the step results never
    /// record it as one.
    /// </summary>
    public ConnectivityResult? PunchFailure =>
        HasSucceeded(ConnectivityStep.Bootstrap) && !HasSucceeded(ConnectivityStep.ExternalAddress)
            ? new ConnectivityResult(ConnectivityStep.ExternalAddress, Succeeded: false, "no node on the internet has reported it")
            : FindFailure(ConnectivityStep.NatType, ConnectivityStep.HolePunch);

    /// <summary>Returns the name under which diagnostics report a step.</summary>
    public static string GetName(ConnectivityStep step) =>
        step switch
        {
            ConnectivityStep.Dns => "DNS",
            ConnectivityStep.Bootstrap => "bootstrap",
            ConnectivityStep.Rendezvous => "rendezvous",
            ConnectivityStep.Mdns => "mDNS",
            ConnectivityStep.ExternalAddress => "external address",
            ConnectivityStep.NatType => "NAT type",
            ConnectivityStep.PortMapping => "port mapping",
            ConnectivityStep.Reservation => "reservation",
            _ => "hole punch",
        };

    /// <summary>Returns a sentence that states a failed step's effect and cause.</summary>
    public static string GetProblem(ConnectivityResult failure)
    {
        ArgumentNullException.ThrowIfNull(failure);
        var effect = failure.Step switch
        {
            ConnectivityStep.Dns => "This peer cannot resolve the names of the public bootstrap nodes",
            ConnectivityStep.Bootstrap => "This peer cannot reach the public network",
            ConnectivityStep.Rendezvous => "This peer cannot announce itself in the public DHT",
            ConnectivityStep.Mdns => "This peer cannot search the local network",
            ConnectivityStep.ExternalAddress => "This peer does not know its external address, so it cannot replace relays with direct connections",
            ConnectivityStep.NatType => "This peer's router does not allow hole punching, so connections to peers behind other routers stay relayed",
            ConnectivityStep.PortMapping => "The router does not forward this peer's port",
            ConnectivityStep.Reservation => "This peer has no relay reservation, so peers outside the local network cannot call it",
            _ => "Hole punching failed, so the connection stays relayed",
        };
        return $"{effect} ({failure.Detail}).";
    }

    /// <summary>Returns whether a step's latest result is a success.</summary>
    public bool HasSucceeded(ConnectivityStep step) => steps.Any(result => result.Step == step && result.Succeeded);

    /// <summary>Returns the first failure among the specified steps, in step order, or null.</summary>
    public ConnectivityResult? FindFailure(params ConnectivityStep[] among) => steps.FirstOrDefault(result => !result.Succeeded && among.Contains(result.Step));

    /// <summary>Returns the remedy for a failed step.</summary>
    /// <param name="step">The step.</param>
    /// <param name="suggestTicket">
    /// Whether to suggest a ticket as an alternative. Pass false for a failed call, because that call may itself be redeeming a ticket.
    /// </param>
    public string GetRemedy(ConnectivityStep step, bool suggestTicket = true)
    {
        var port = addresses.Where(address => !address.IsRelayed).Select(address => address.GetValue("tcp")).FirstOrDefault(value => value is not null);
        var enable =
            options?.Network == NetworkMode.Off
                ? "The network mode 'off' disables port mapping and automatic relays. Run 'hyperspace network public' and restart the peer"
                : "Enable UPnP or NAT-PMP on the router";
        var portName = port is null ? "this peer's listening port" : $"TCP port {port}";
        var forward = $"{enable}, or forward {portName} to this machine.";
        var ticketOption = suggestTicket ? "join a circle with a ticket, or " : "";
        var otherWays =
            $"Without the public sources, {ticketOption}run 'hyperspace connect' with another peer's address, or set HYPERSPACE_PUBLIC_BOOTSTRAP to "
            + "any IPFS node that you can reach. Peers on one local network find each other without them.";
        return step switch
        {
            ConnectivityStep.Dns or ConnectivityStep.Bootstrap when options?.PublicBootstrap is not null =>
                "Check the addresses and peer IDs in HYPERSPACE_PUBLIC_BOOTSTRAP, or remove the setting to use the built-in nodes, and restart the peer. "
                    + "If the setting is correct, check that its nodes are running and that this machine is online. "
                    + $"You can also {ticketOption}run 'hyperspace connect' with another peer's address.",
            ConnectivityStep.Dns => $"Check this machine's internet connection and DNS settings. {otherWays}",
            ConnectivityStep.Bootstrap => $"Check the internet connection, and set HTTPS_PROXY if this network requires a proxy. {otherWays}",
            ConnectivityStep.Rendezvous => "The peer retries automatically. " + $"To connect now, {ticketOption}run 'hyperspace connect'.",
            ConnectivityStep.Mdns => "Allow multicast on UDP port 5353 in this machine's firewall.",
            ConnectivityStep.Reservation => $"{forward} Alternatively, start the peer with --relay and the address of a publicly reachable peer.",
            _ => $"{forward} Alternatively, add a publicly reachable peer to your circle, which then relays without limits.",
        };
    }

    /// <summary>Explains why a call could not be sent to a peer.</summary>
    /// <param name="peer">The called peer.</param>
    /// <param name="path">The path of the current connection to that peer, or null if there is none.</param>
    /// <param name="known">That peer's known addresses.</param>
    /// <param name="error">
    /// The transport's error. If there is no connection, the explanation omits this error, because the error lists every dialed address.
    /// </param>
    public string ExplainFailedCall(PeerId peer, ConnectionPath? path, IReadOnlyList<Multiaddr> known, string error)
    {
        if (path is not null)
        {
            return path.IsLimited && PunchFailure is { } punch ? $"{error} {Describe(punch)}" : error;
        }

        const string AskOwner = "Ask its owner to check that it is running and to run 'hyperspace doctor'.";
        var failure = $"Cannot connect to {peer}.";
        if (JoinFailure is { } join && (join.Step != ConnectivityStep.Rendezvous || known.Count == 0))
        {
            return $"{failure} {Describe(join)}";
        }

        if (known.Count == 0)
        {
            return $"{failure} Failing step: rendezvous. No address of that peer is known. {AskOwner}";
        }

        if (known.Any(address => address.IsRelayed))
        {
            return $"{failure} Failing step: reservation. That peer is offline, or its relays no longer reach it. {AskOwner}";
        }

        if (known.All(IsPrivate))
        {
            return $"{failure} Failing step: reservation. That peer is offline, or it is behind a NAT and has no relay. {AskOwner}";
        }

        return $"{failure} Failing step: external address. That peer is offline, or a firewall blocks its public address. {AskOwner}";
    }

    private static bool IsPrivate(Multiaddr address) => IpGroup.GetIpAddress(address) is { } ip && !PublicAddress.IsPublic(ip);

    private string Describe(ConnectivityResult failure) =>
        $"Failing step: {GetName(failure.Step)}. {GetProblem(failure)} {GetRemedy(failure.Step, suggestTicket: false)}";
}
