using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.Reputation;

namespace Hyperspace.Contracts.Matrix;

/// <summary>A tool, skill or agent that a peer offers.</summary>
/// <param name="Id">
/// The capability ID. Tools and callable agents use their tool ID, <c>{peerId}/{name}</c>. Other capabilities use <c>{peerId}/{type}/{name}</c>.
/// </param>
/// <param name="Type">The capability type: "tool", "skill" or "agent".</param>
/// <param name="Name">The name under which the provider registered the capability.</param>
/// <param name="Description">A natural-language description of the capability.</param>
/// <param name="Tags">The lowercase tags of the capability.</param>
/// <param name="PeerId">The provider's peer ID.</param>
public sealed record Capability(string Id, string Type, string Name, string Description, IReadOnlyList<string> Tags, string PeerId)
{
    /// <summary>The peers that may learn the capability's ID. The default is public.</summary>
    public Audience Audience { get; init; } = Audience.Public;
}

/// <summary>The recipients of a vote or of a run's outcomes. A capability's ID is never sent to peers outside that capability's audience.</summary>
/// <param name="Audience">The peers that receive the query's words with the outcome.</param>
/// <param name="PublishesCounts">Whether every peer receives the success and failure counts of public capabilities, without the query's words.</param>
public sealed record OutcomeSharing(Audience Audience, bool PublishesCounts)
{
    /// <summary>Nothing leaves this peer.</summary>
    public static OutcomeSharing None { get; } = new(Audience.Private, PublishesCounts: false);
}

/// <summary>A capability that matches a search query.</summary>
/// <param name="Capability">The matching capability.</param>
/// <param name="Score">The relevance to the query, from 0 to 1, on the same scale for every query.</param>
/// <param name="Why">A sentence that lists the rankers that matched the capability.</param>
public sealed record MatrixHit(Capability Capability, double Score, string Why)
{
    /// <summary>The provider's relation to this peer. A stranger's name and description are cleaned and shortened to one line.</summary>
    public PeerRelation Relation { get; init; }

    /// <summary>Whether the capability is a real match for the query. If false, it only shares a few words or character sequences with the query.</summary>
    public bool Fits { get; init; }

    /// <summary>The cosine between the query and the capability in a local search, or 0 without an embedding.</summary>
    public double Similarity { get; init; }

    /// <summary>The value that orders the hits of one local search, apart from trust. It has no fixed scale.</summary>
    public double Weight { get; init; }

    /// <summary>The search that found the capability.</summary>
    public MatrixSource Source { get; init; }
}

/// <summary>The places where a search can run, in fallback order.</summary>
public enum MatrixSource
{
    /// <summary>This peer's own index. The query stays on this peer.</summary>
    Local,

    /// <summary>The indexes of the default circle's members.</summary>
    Peers,

    /// <summary>A search service that the user configured.</summary>
    Api,
}

/// <summary>Commands for the matrix actor, which searches and ranks tools, skills and agents.</summary>
public static class MatrixCommands
{
    /// <summary>Searches for capabilities that match a task, best first. Replies with <see cref="MatrixHits"/> or a <see cref="Refusal"/>.</summary>
    public sealed record Search(string Query, IReadOnlyList<string> Types, int Limit) : ScopedCommand
    {
        /// <summary>Whether the search waits for the counts and ratings of competing strangers. Otherwise they arrive for the next search.</summary>
        public bool AwaitsEvidence { get; init; }

        /// <summary>The IDs of the only capabilities to rank, or null for all. Such a search sends nothing, not even to a remote embedding model.</summary>
        public IReadOnlyList<string>? Among { get; init; }
    }

    /// <summary>Replaces all private and circle skills in the index. They stay while their authors are offline. No reply is sent.</summary>
    public sealed record SetSkills(IReadOnlyList<Capability> Skills)
    {
        /// <summary>Returns whether an ID belongs to such a skill. No advertised name contains an at sign.</summary>
        public static bool Owns(string id) => id.Contains('@', StringComparison.Ordinal);
    }

    /// <summary>Persists a vote on a search result and shares it. Replies with <see cref="MatrixVoteRecorded"/> or a <see cref="Refusal"/>.</summary>
    /// <param name="Id">The capability ID.</param>
    /// <param name="Query">The search query that produced the result.</param>
    /// <param name="Vote">The vote: +1 or -1.</param>
    public sealed record Feedback(string Id, string Query, int Vote)
    {
        /// <summary>The recipients of the vote. By default, nothing leaves this peer.</summary>
        public OutcomeSharing Sharing { get; init; } = OutcomeSharing.None;
    }

    /// <summary>
    /// Adds outcomes of tools to the sums that rank them. Replies with <see cref="RunObserved"/> once they are persisted. An outcome with a score is an
    /// answer, and a later score for its occasion replaces it. Any other outcome is counted once.
    /// </summary>
    /// <param name="Outcomes">The outcomes of one occasion, at least one. All of its answers have the same score.</param>
    /// <param name="PublishesCounts">Whether every peer receives the counts of public tools, without the query's words.</param>
    public sealed record Observe(IReadOnlyList<Outcome> Outcomes, bool PublishesCounts = false)
    {
        /// <summary>Whether the query's words stay on this peer, so that the outcomes' circle also receives only counts.</summary>
        public bool HidesQuery { get; init; }

        /// <summary>Whether the answers were counted as right before, or null if never counted. Used if the matrix no longer knows the occasion.</summary>
        public bool? WereRight { get; init; }
    }
}

/// <summary>Confirms that the outcomes of a run were persisted.</summary>
/// <param name="RunId">The run ID.</param>
/// <param name="Judged">The changes that follow for the reputations of strangers, by tool ID.</param>
public sealed record RunObserved(string RunId, IReadOnlyDictionary<string, ReputationCommands.Judged> Judged);

/// <summary>The results of a capability search, best first.</summary>
public sealed record MatrixHits(IReadOnlyList<MatrixHit> Hits);

/// <summary>Confirms that a vote was persisted and is being published.</summary>
/// <param name="Outcomes">The number of outcomes (votes and runs) that this peer has recorded for the capability.</param>
public sealed record MatrixVoteRecorded(ulong Outcomes)
{
    /// <summary>The redaction report, or null if the text is unchanged.</summary>
    public string? Redacted { get; init; }

    /// <summary>The actual recipients. They may be fewer than requested if the capability is unknown, is not public, or is offered by this peer.</summary>
    public OutcomeSharing Sharing { get; init; } = OutcomeSharing.None;
}
