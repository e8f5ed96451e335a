using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;

namespace Hyperspace.Actors.Matrix;

/// <summary>The messages, other than <see cref="MatrixCommands"/>, that local actors send to <c>ActorKeys.Matrix</c>.</summary>
internal static class MatrixMessages
{
    /// <summary>A message that lists all capabilities (such as tools) that a peer offers, replacing the previous list. No reply is sent.</summary>
    /// <param name="PeerId">The id of the offering peer.</param>
    /// <param name="Capabilities">The peer's capabilities. Capabilities that belong to other peers are ignored.</param>
    /// <param name="Expires">The time at which the capabilities are removed unless they are renewed.</param>
    public sealed record Offered(string PeerId, IReadOnlyList<Capability> Capabilities, DateTimeOffset Expires);

    /// <summary>
    /// A message that fetches other authors' success and failure counts for known public capabilities. Recently fetched capabilities are skipped. No reply
    /// is sent.
    /// </summary>
    public sealed record Fetch(IReadOnlyList<string> Capabilities);

    /// <summary>
    /// Requests the counts of strangers' capabilities and the ratings of their providers, unless they are cached. The reply is <see cref="EvidenceFetched"/>,
    /// at the latest after <see cref="MatrixExchangeLimits.ComparisonWait"/>.
    /// </summary>
    /// <param name="Capabilities">The capability IDs, best first.</param>
    public sealed record FetchEvidence(IReadOnlyList<string> Capabilities);

    /// <summary>The reply to <see cref="FetchEvidence"/>.</summary>
    public sealed record EvidenceFetched;

    /// <summary>
    /// Requests a search on behalf of a circle member, limited to the capabilities that the member may see. The search must already be validated. The reply
    /// is <see cref="MatrixHits"/>.
    /// </summary>
    public sealed record SearchForPeer(string PeerId, MatrixCommands.Search Search);

    /// <summary>Requests the scores of the capabilities that match a query. The reply is <see cref="Scores"/>.</summary>
    public sealed record Score(string Query) : ScopedCommand;

    /// <summary>A reply with the score of every capability that matched the query, keyed by capability id.</summary>
    public sealed record Scores(IReadOnlyDictionary<string, Match> ById);

    /// <summary>How well a capability matches a query.</summary>
    /// <param name="Score">The score relative to the other hits, above 0 and at most 1. Even the best hit may be irrelevant to the query.</param>
    /// <param name="Evidence">The evidence of relevance that does not depend on keywords, such as successes on similar queries, from 0 to 1.</param>
    /// <param name="Leads">Whether the capability is trusted, and fits well enough to precede all strangers.</param>
    /// <param name="Outcomes">The part of the unnormalized score that comes from successes and failures. It is negative if failures outweigh successes.</param>
    public readonly record struct Match(double Score, double Evidence, bool Leads = false, double Outcomes = 0);

    /// <summary>
    /// A message that requests a hash of the tool success and failure counts that peers share. The hash is used to check whether two peers have the same data.
    /// The reply is <see cref="Digest"/>.
    /// </summary>
    public sealed record GetDigest;

    /// <summary>A reply with a hash of the shared success and failure counts of all tools.</summary>
    public sealed record Digest(byte[] Sha256);
}
