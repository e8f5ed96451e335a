using System.Net;
using System.Net.Sockets;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.AutoNat;

/// <summary>
/// Decides whether this peer is publicly reachable over one IP version, and which AutoNAT servers to ask. Servers are asked in rounds. A round starts when the
/// addresses or the network change, and periodically. The caller supplies the time. This type is not thread-safe.
/// </summary>
internal sealed class ReachabilityTracker(AutoNatOptions options)
{
    private const int MaxAskedPerRound = 32;
    private const int MaxConfirmed = 4;
    private const int Ipv4NetworkBytes = 2;
    private const int Ipv6NetworkBytes = 4;
    private const int Ipv6SiteBytes = 6;

    private readonly KeyedRateLimiter<int> _requests = new(AutoNatLimits.SentRequestsPerMinute, 1);
    private readonly HashSet<string> _asked = [];
    private readonly HashSet<string> _voted = [];
    private readonly HashSet<string> _pending = [];
    private readonly List<Multiaddr> _confirmed = [];
    private DateTimeOffset _roundStartedAt;

    /// <summary>The votes and the verdict.</summary>
    public ReachabilityState State { get; private set; } = new(options.RequiredVotes, options.MaxVoteAge);

    /// <summary>The number of the current round. Results of requests from earlier rounds are ignored.</summary>
    public int Round { get; private set; }

    /// <summary>The addresses at which this peer may be reachable.</summary>
    public IReadOnlyList<Multiaddr> Candidates { get; private set; } = [];

    /// <summary>Whether the rate limit postponed the latest request.</summary>
    public bool IsThrottled { get; private set; }

    /// <summary>The addresses to announce.</summary>
    public IReadOnlyList<Multiaddr> Confirmed => State.Verdict == Reachability.Public ? _confirmed : [];

    /// <summary>Returns the IPv4 /16 or IPv6 /32 of an address. Hosts in one such network share one vote, so that one operator cannot cast many.</summary>
    public static string GetNetwork(IPAddress ip) => GetPrefix(ip, Ipv6NetworkBytes);

    /// <summary>Replaces the candidate addresses. If they changed, the reachability is tested again.</summary>
    public void SetCandidates(IReadOnlyList<Multiaddr> candidates, DateTimeOffset now)
    {
        if (!candidates.ToHashSet().SetEquals(Candidates))
        {
            Candidates = candidates;
            _confirmed.RemoveAll(address => !candidates.Contains(address));
            Restart(now);
        }
    }

    /// <summary>Discards the votes and starts a new round. A public verdict stays in effect during the round, unless no confirmed address remains.</summary>
    public void Restart(DateTimeOffset now)
    {
        State = Confirmed.Count > 0 ? State.WithoutVotes() : new ReachabilityState(options.RequiredVotes, options.MaxVoteAge);
        StartRound(now);
    }

    /// <summary>Returns whether a host is outside this peer's own network. Only connections from such hosts pass through the router or firewall.</summary>
    public bool IsOutside(IPAddress ip)
    {
        if (options.PrivateNetwork)
        {
            return true;
        }

        return PublicAddress.IsPublic(ip) && Candidates.All(own => GetPrefix(IpGroup.GetIpAddress(own)!, Ipv6SiteBytes) != GetPrefix(ip, Ipv6SiteBytes));
    }

    /// <summary>Returns whether to ask a server now. If so, call <see cref="EndRequest"/> afterwards.</summary>
    public bool TryBeginRequest(string voter, DateTimeOffset now)
    {
        if (now - _roundStartedAt >= options.RefreshInterval)
        {
            StartRound(now);
        }

        // While the votes contradict each other, further servers are asked one at a time.
        var isContested = _pending.Count == 0 && State.Confidence < options.RequiredVotes;
        if (Candidates.Count == 0 || _asked.Contains(voter) || _asked.Count >= MaxAskedPerRound)
        {
            return false;
        }

        if (_voted.Union(_pending).Count() >= 2 * options.RequiredVotes && !isContested)
        {
            return false;
        }

        IsThrottled = !_requests.TryTake(0, now);
        if (IsThrottled)
        {
            return false;
        }

        _asked.Add(voter);
        _pending.Add(voter);
        return true;
    }

    /// <summary>Records that a request has ended, with or without a result.</summary>
    public void EndRequest(int round, string voter)
    {
        if (round == Round)
        {
            _pending.Remove(voter);
        }
    }

    /// <summary>Records the result of a dial-back.</summary>
    /// <param name="round">The round in which the request was sent.</param>
    /// <param name="voter">The server's network.</param>
    /// <param name="reachedAt">The address that the server reached, or null if it reached none.</param>
    /// <param name="now">The current time.</param>
    public void RecordDialBack(int round, string voter, Multiaddr? reachedAt, DateTimeOffset now)
    {
        if (round == Round && (reachedAt is null || Candidates.Contains(reachedAt)))
        {
            _voted.Add(voter);
            Vote(voter, reachedAt, now, conclusive: false);
        }
    }

    /// <summary>
    /// Provisionally counts a slow request as a failed dial-back. Has no effect once this peer is known to be publicly reachable, so that one slow server
    /// cannot change that status.
    /// </summary>
    public void RecordDelay(int round, string voter, DateTimeOffset now)
    {
        if (State.Verdict != Reachability.Public)
        {
            RecordDialBack(round, voter, null, now);
        }
    }

    /// <summary>Records a connection from a host that this peer has never contacted, which proves that the port is open.</summary>
    /// <param name="remote">The host's address.</param>
    /// <param name="dialed">The address that the host reports having dialed. Its port may differ from the listen port because of port forwarding.</param>
    /// <param name="now">The current time.</param>
    public void RecordInbound(IPAddress remote, Multiaddr dialed, DateTimeOffset now)
    {
        if (State.Verdict != Reachability.Public && IsOutside(remote) && MatchesCandidate(dialed))
        {
            if (State.Verdict == Reachability.Private)
            {
                // The port was opened after the last round.
                Restart(now);
            }

            Vote(GetNetwork(remote), dialed, now, conclusive: true);
        }
    }

    private static IEnumerable<Multiaddr.Component> WithoutPort(Multiaddr address) =>
        address.Components.Select(component => component.Protocol == "tcp" ? component with { Value = null } : component);

    private static string GetPrefix(IPAddress ip, int ipv6Bytes) =>
        Convert.ToHexString(ip.GetAddressBytes().AsSpan(0, ip.AddressFamily == AddressFamily.InterNetwork ? Ipv4NetworkBytes : ipv6Bytes));

    private bool MatchesCandidate(Multiaddr address) => Candidates.Any(own => WithoutPort(own).SequenceEqual(WithoutPort(address)));

    private void Vote(string voter, Multiaddr? reachedAt, DateTimeOffset now, bool conclusive)
    {
        State = State.Observe(voter, reachedAt is not null, now, conclusive);
        if (reachedAt is not null && !_confirmed.Contains(reachedAt) && _confirmed.Count < MaxConfirmed)
        {
            _confirmed.Add(reachedAt);
        }
        else if (reachedAt is null && State.Verdict == Reachability.Private)
        {
            _confirmed.Clear();
        }
    }

    private void StartRound(DateTimeOffset now)
    {
        Round++;
        _roundStartedAt = now;
        _asked.Clear();
        _voted.Clear();
        _pending.Clear();
    }
}
