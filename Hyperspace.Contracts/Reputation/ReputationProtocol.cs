using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;

namespace Hyperspace.Contracts.Reputation;

/// <summary>Counts how often the run outcomes published by another peer agree with the outcomes that this peer observed itself.</summary>
/// <param name="PeerId">The author's peer ID.</param>
/// <param name="Agreed">The number of local outcomes that the author's data predicts correctly.</param>
/// <param name="Disagreed">The number of local outcomes that the author's data predicts incorrectly.</param>
public sealed record Replay(string PeerId, double Agreed, double Disagreed);

/// <summary>
/// The names of the checks that measure whether other peers report their run outcomes reliably. Each check is one source of evidence for a peer's reputation.
/// </summary>
public static class ReplaySources
{
    /// <summary>
    /// The name of the reputation check that compares one peer's published run outcomes with those of the rest of the network. The check is used while the
    /// local peer has too few observations of its own.
    /// </summary>
    public const string Consensus = "consensus";

    /// <summary>
    /// The name of the reputation check that compares another peer's recent run outcomes with local observations. This check quickly detects a peer that starts
    /// lying. It can lower the trust in that peer but never raise it.
    /// </summary>
    public const string Recent = "recent";

    /// <summary>
    /// The name of a reputation check that compares another peer's search ranking statistics with the latest local observations. The statistics are success and
    /// failure counts. A remote peer can pass this check merely by copying the outcomes that the local peer publishes.
    /// </summary>
    public const string Matrix = "matrix";

    private const string PredictionsPrefix = "foretold:";

    /// <summary>Returns the name of the check that measures how well a source predicts later local outcomes. Its counts accumulate.</summary>
    public static string Predictions(string source) => PredictionsPrefix + source;
}

/// <summary>Commands for the actor that tracks peer reputation.</summary>
public static class ReputationCommands
{
    /// <summary>
    /// Reports how well the run outcomes that other peers published agree with local observations. Each report comes from one named check and replaces that
    /// check's previous report. No reply is sent.
    /// </summary>
    /// <param name="Source">A source name from <see cref="ReplaySources"/>.</param>
    /// <param name="Replays">The absolute counts, with one entry per author.</param>
    public sealed record Replayed(string Source, IReadOnlyList<Replay> Replays);

    /// <summary>Reports how well the outcomes that other peers published predicted the outcomes of this peer's latest runs. No reply is sent.</summary>
    /// <param name="Source">The source name: <see cref="ReplaySources.Matrix"/>.</param>
    /// <param name="Added">The counts to add, with one entry per author.</param>
    public sealed record Predicted(string Source, IReadOnlyList<Replay> Added);

    /// <summary>
    /// Reports that this peer's call to a provider has ended. If the call was paid and has a receipt, this peer occasionally publishes a rating of the
    /// provider. No reply is sent.
    /// </summary>
    /// <param name="PeerId">The provider's peer ID.</param>
    /// <param name="Ok">Whether the provider returned a result.</param>
    /// <param name="Paid">The payment details, or null if the call was not paid.</param>
    /// <param name="SessionId">The session of the call, or null if the call had no session.</param>
    public sealed record CallCompleted(string PeerId, bool Ok, PaidCall? Paid = null, SessionId? SessionId = null)
    {
        /// <summary>Whether the provider rejected the call's arguments. A few such calls in a row count neither for nor against the provider.</summary>
        public bool IsRejected { get; init; }

        /// <summary>Whether the call was a task for a worker. Its answer counts only when the caller has rated it.</summary>
        public bool IsTask { get; init; }
    }

    /// <summary>Reports that the caller has judged a run or a task in which it used a provider. Only strangers are affected. No reply is sent.</summary>
    /// <param name="PeerId">The provider's peer ID.</param>
    /// <param name="WrongAnswers">The number of calls that returned a result, and now count as failed. Negative for calls that no longer do.</param>
    /// <param name="Audience">The peers that may receive a rating of the provider.</param>
    public sealed record Judged(string PeerId, int WrongAnswers, Audience Audience)
    {
        /// <summary>Whether the judgement reverses an earlier one, so that the peers that received a rating need a new one.</summary>
        public bool IsCorrection { get; init; }

        /// <summary>The session in which the calls were paid, or null. A rating of that session judges the same calls.</summary>
        public SessionId? SessionId { get; init; }
    }

    /// <summary>
    /// Records an agent's rating of other peers. Set exactly one ID to select whom to rate: a single peer, all peers paid in a session, or the payee of a
    /// request. The rating always has its full weight locally. It is shared only if the rated peer issued a payment receipt. Replies with
    /// <see cref="PeersRated"/> or a <see cref="Refusal"/>.
    /// </summary>
    /// <param name="PeerId">The ID of the peer to rate.</param>
    /// <param name="SessionId">The session whose payees to rate.</param>
    /// <param name="RequestId">The ID of the paid call whose payee to rate.</param>
    /// <param name="Value">The rating, from −1 (bad) to 1 (good).</param>
    public sealed record Rate(string? PeerId, SessionId? SessionId, string? RequestId, double Value)
    {
        /// <summary>The peers that worked on the session's tasks. They were paid from the tasks' accounts, if at all.</summary>
        public IReadOnlyList<string> Workers { get; init; } = [];
    }

    /// <summary>
    /// Gets a peer's reputation and the evidence behind it. First fetches the peer's ratings if the local copy is stale. Replies with
    /// <see cref="ReputationView"/>.
    /// </summary>
    public sealed record Get(string PeerId);

    /// <summary>Gets the reputations of several peers, without the supporting evidence. Replies with <see cref="PeerReputations"/>.</summary>
    public sealed record GetReputations(IReadOnlyList<string> PeerIds);
}

/// <summary>
/// The payer's own record of the cost and time of a paid call. The payer keeps this record because a payee's receipt could understate the amount or backdate
/// the payment.
/// </summary>
/// <param name="Cost">The amount paid.</param>
/// <param name="StartedAt">The time at which the call started.</param>
/// <param name="Receipt">The provider's signed envelope that contains a <c>ServiceReceipt</c>, or null if no receipt was received.</param>
/// <param name="IsStream">
/// Whether the call was a stream. Stream receipts arrive incrementally, so the last receipt may cover less than the final amount.
/// </param>
public sealed record PaidCall(Amount Cost, DateTimeOffset StartedAt, byte[]? Receipt = null, bool IsStream = false);

/// <summary>Confirms that a rating was persisted.</summary>
/// <param name="Peers">The IDs of the rated peers.</param>
/// <param name="Gossiped">The number of ratings that were shared. Sharing requires a receipt from the rated peer, and has a daily limit.</param>
public sealed record PeersRated(IReadOnlyList<string> Peers, int Gossiped);

/// <summary>One category of evidence for or against a peer.</summary>
/// <param name="Kind">The category: "replay", "consensus", "calls", "ratings", "models", "caught" or "quarantine".</param>
/// <param name="For">The evidence in favor of the peer, after caps and decay.</param>
/// <param name="Against">The evidence against the peer.</param>
/// <param name="Text">A sentence that summarizes the evidence.</param>
public sealed record ReputationReason(string Kind, double For, double Against, string Text);

/// <summary>A summary of a peer's reputation.</summary>
/// <param name="PeerId">The peer ID.</param>
/// <param name="Reputation">The reputation, from 0 to 1. An unknown peer has a reputation of 0.5.</param>
/// <param name="IsDistrusted">Whether the peer was caught publishing false outcomes. All records from a distrusted peer are ignored.</param>
public sealed record PeerReputation(string PeerId, double Reputation, bool IsDistrusted);

/// <summary>The reputations of several peers, in request order.</summary>
public sealed record PeerReputations(IReadOnlyList<PeerReputation> Reputations);

/// <summary>A peer's reputation and the evidence behind it.</summary>
/// <param name="PeerId">The peer ID.</param>
/// <param name="Reputation">The reputation, from 0 to 1. An unknown peer has a reputation of 0.5.</param>
/// <param name="Weight">The weight that this peer gives to the peer's shared experience, from 0 to 1.</param>
/// <param name="Quarantined">Whether the peer is quarantined. Experience from a quarantined peer is stored but not counted.</param>
/// <param name="Reasons">The evidence behind the reputation.</param>
public sealed record ReputationView(string PeerId, double Reputation, double Weight, bool Quarantined, IReadOnlyList<ReputationReason> Reasons);
