using Hyperspace.Actors.Network.Transport;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client.Api;
using Hyperspace.Libp2p.AutoNat;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Host.Api.Health;

/// <summary>
/// Converts the results of the connectivity steps to diagnostic findings. A failed step is reported only if it affects connectivity and no earlier failure
/// explains it. This type does no I/O.
/// </summary>
internal static class ConnectivityFindings
{
    /// <summary>The period after startup during which having no connected peers is only a warning.</summary>
    public static readonly TimeSpan JoinGracePeriod = TimeSpan.FromSeconds(30);

    private const int MaxNamedMembers = 5;

    /// <summary>Returns the names of the checks that passed.</summary>
    public static IEnumerable<string> ListPassed(NetworkSnapshot state)
    {
        var passed = state.Steps.Where(step => step.Succeeded).Select(step => ConnectivityAdvice.GetName(step.Step)).ToList();
        if (state.Options.JoinsNetwork && state.Peers > 0)
        {
            passed.Insert(0, "peers");
        }

        return passed;
    }

    /// <summary>Returns the problems that keep this peer from finding other peers or from being reached.</summary>
    public static IEnumerable<Finding> Check(NetworkSnapshot state)
    {
        var advice = new ConnectivityAdvice(state.Steps, state.Addresses, state.Options);
        Finding?[] findings = [CheckJoin(state, advice), CheckPeers(state, advice), .. CheckReach(state, advice)];
        return findings.OfType<Finding>();
    }

    /// <summary>
    /// Returns a message that explains why no peers are connected. Returns null if a peer is connected or this peer does not join the network.
    /// </summary>
    public static string? DescribeIsolation(NetworkSnapshot state)
    {
        if (!state.IsIsolated)
        {
            return null;
        }

        if (new ConnectivityAdvice(state.Steps, state.Addresses).JoinFailure is { } failure)
        {
            return $"No peers are connected. Failing step: {ConnectivityAdvice.GetName(failure.Step)}. Run 'hyperspace doctor' for the remedy.";
        }

        if (state.Uptime < JoinGracePeriod)
        {
            return "No peers are connected yet. The peer has just started and is still searching.";
        }

        return "No peers are connected. Run 'hyperspace doctor' for the remedy.";
    }

    private static Finding? CheckJoin(NetworkSnapshot state, ConnectivityAdvice advice)
    {
        if (!state.Options.JoinsNetwork || advice.JoinFailure is not { } failure)
        {
            return null;
        }

        var isStillSearching = failure.Step == ConnectivityStep.Rendezvous && state.Uptime < JoinGracePeriod;
        return Create(failure, advice, isBroken: state.IsIsolated && !isStillSearching);
    }

    private static Finding? CheckPeers(NetworkSnapshot state, ConnectivityAdvice advice)
    {
        if (!state.IsIsolated || advice.JoinFailure is not null)
        {
            return null;
        }

        if (state.Uptime < JoinGracePeriod)
        {
            return Findings.Warning("peers", "No peers are connected yet. The peer has just started and is still searching.", "Try again in a few seconds.");
        }

        if (state.Members.Count > 0)
        {
            var names = string.Join(", ", state.Members.Order(StringComparer.Ordinal).Take(MaxNamedMembers));
            var more = state.Members.Count > MaxNamedMembers ? $" and {state.Members.Count - MaxNamedMembers} more" : "";
            return Findings.Broken(
                "peers",
                $"No member of your circles is reachable: {names}{more}. The peer keeps searching.",
                "Check that a member's peer is running. If it is, run 'hyperspace doctor' on that machine."
            );
        }

        if (state.Options.Network == NetworkMode.Circles)
        {
            return Findings.Broken(
                "peers",
                "No member of your circles is connected, and the network mode 'circles' excludes all other peers.",
                "Check that another member's peer is running, or join a circle with 'hyperspace circle join TICKET'."
            );
        }
        return Findings.Broken(
            "peers",
            "No other Hyperspace peer was found. The peer keeps searching.",
            "Start a peer on a second machine. To connect the two, run 'hyperspace circle invite' on one and 'hyperspace circle join' on the other."
        );
    }

    private static IEnumerable<Finding> CheckReach(NetworkSnapshot state, ConnectivityAdvice advice)
    {
        var options = state.Options;
        var isOffline = advice.JoinFailure is { Step: not ConnectivityStep.Rendezvous };
        if (state.IsIsolated && advice.FindFailure(ConnectivityStep.Mdns) is { } mdns)
        {
            yield return Create(mdns, advice, isBroken: false);
        }

        var isMapped = advice.HasSucceeded(ConnectivityStep.PortMapping) && state.Reachability != Reachability.Private;
        if (state.Reachability == Reachability.Public || isMapped || (isOffline && options.Relays.Count == 0))
        {
            yield break;
        }

        // A light peer offers nothing, so nobody needs to call it.
        var reservation = advice.FindFailure(ConnectivityStep.Reservation);
        var needsRelay = reservation is not null || state.Reachability == Reachability.Private;
        if (options.Profile != PeerProfile.Light && state.Relays.Count == 0 && needsRelay)
        {
            reservation ??= new ConnectivityResult(ConnectivityStep.Reservation, false, "a NAT or firewall blocks inbound connections");
            yield return options.Relays.Count == 0
                ? Create(reservation, advice, isBroken: false)
                : Create(reservation, advice, isBroken: true) with
                {
                    Remedy = "Check that the --relay addresses are correct and that the peers at those addresses are running and relay for others.",
                };
        }

        if (FindPunchFailure(state, advice) is { } punch)
        {
            yield return Create(punch, advice, isBroken: false);
        }
    }

    // The NAT type affects every future connection. The other two steps matter only while a connection is relayed.
    private static ConnectivityResult? FindPunchFailure(NetworkSnapshot state, ConnectivityAdvice advice)
    {
        if (state.RelayedPeers > 0)
        {
            return advice.PunchFailure;
        }

        return state.Options.JoinsNetwork ? advice.FindFailure(ConnectivityStep.NatType) : null;
    }

    private static Finding Create(ConnectivityResult failure, ConnectivityAdvice advice, bool isBroken)
    {
        var name = ConnectivityAdvice.GetName(failure.Step);
        var problem = ConnectivityAdvice.GetProblem(failure);
        var remedy = advice.GetRemedy(failure.Step);
        return isBroken ? Findings.Broken(name, problem, remedy) : Findings.Warning(name, problem, remedy);
    }
}
