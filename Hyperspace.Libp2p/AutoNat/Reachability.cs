namespace Hyperspace.Libp2p.AutoNat;

/// <summary>Indicates whether other peers can dial this peer.</summary>
public enum Reachability
{
    /// <summary>Not enough dial-back results are available.</summary>
    Unknown,

    /// <summary>Other peers can dial this peer.</summary>
    Public,

    /// <summary>Other peers cannot dial this peer because it is behind a NAT or firewall.</summary>
    Private,
}

/// <summary>The status of an AutoNAT dial-back response (libp2p/specs autonat).</summary>
public enum DialBackStatus
{
    /// <summary>The server reached one of the addresses.</summary>
    Ok = 0,

    /// <summary>The server reached none of the addresses.</summary>
    DialError = 100,

    /// <summary>The server refused to dial the addresses.</summary>
    DialRefused = 101,

    /// <summary>The request was malformed.</summary>
    BadRequest = 200,

    /// <summary>The server had an internal error.</summary>
    InternalError = 300,
}

/// <summary>
/// Tracks whether this peer is publicly reachable, treating each AutoNAT dial-back response as a vote. Several votes must agree, unless a vote is
/// conclusive. Only the latest response from each network counts, so one host with many peer ids cannot decide the result. The result changes only when the
/// opposing votes reach the required count and are in the majority. Old votes expire. This type is immutable.
/// </summary>
public sealed record ReachabilityState
{
    private const int MaxVotes = 32;

    /// <summary>Creates a state with no votes.</summary>
    /// <param name="requiredVotes">The number of votes that must agree for a verdict.</param>
    /// <param name="maxAge">The time after which a vote expires.</param>
    public ReachabilityState(int requiredVotes, TimeSpan maxAge)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(requiredVotes);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(requiredVotes, MaxVotes / 2);
        RequiredVotes = requiredVotes;
        MaxAge = maxAge;
    }

    /// <summary>How many AutoNAT votes must agree to decide reachability.</summary>
    public int RequiredVotes { get; }

    /// <summary>The time after which a vote expires.</summary>
    public TimeSpan MaxAge { get; }

    /// <summary>The reachability derived from the votes.</summary>
    public Reachability Verdict { get; private init; }

    /// <summary>The number of AutoNAT dial-back responses that support the current verdict on reachability, minus the number that contradict it.</summary>
    public int Confidence { get; private init; }

    private IReadOnlyList<Vote> Votes { get; init; } = [];

    /// <summary>Returns the state without votes. The verdict stays until new votes change it.</summary>
    public ReachabilityState WithoutVotes() => this with { Votes = [], Confidence = 0 };

    /// <summary>Returns the state with one more dial-back result added.</summary>
    /// <param name="voter">The network of the server that responded.</param>
    /// <param name="reached">True for <see cref="DialBackStatus.Ok"/>, false for <see cref="DialBackStatus.DialError"/>. Other statuses are not votes.</param>
    /// <param name="now">The current time.</param>
    /// <param name="conclusive">
    /// Whether this peer saw the connection arrive. One such vote is enough for a verdict, but a majority can still overrule it.
    /// </param>
    public ReachabilityState Observe(string voter, bool reached, DateTimeOffset now, bool conclusive = false)
    {
        var others = Votes.Where(vote => vote.Voter != voter && now - vote.At < MaxAge).Take(MaxVotes - 1);
        Vote[] votes = [new(voter, reached, now), .. others];
        var yes = votes.Count(vote => vote.Reached);
        var no = votes.Length - yes;
        var verdict = Verdict;
        if (yes > no && (yes >= RequiredVotes || conclusive))
        {
            verdict = Reachability.Public;
        }
        else if (no > yes && no >= RequiredVotes)
        {
            verdict = Reachability.Private;
        }

        return this with
        {
            Votes = votes,
            Verdict = verdict,
            Confidence = verdict switch
            {
                Reachability.Public => yes - no,
                Reachability.Private => no - yes,
                _ => 0,
            },
        };
    }

    private readonly record struct Vote(string Voter, bool Reached, DateTimeOffset At);
}
