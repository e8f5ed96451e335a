using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.State;

namespace Hyperspace.Contracts.Tasks;

/// <summary>
/// Names some work and its score. The peer applies it to the workers, tools, reputations and search results that the work involved, in place of an earlier
/// judgement of the same answers. Replies with <see cref="JudgementApplied"/> or a <see cref="Refusal"/>. A repetition changes nothing, except for a vote.
/// </summary>
/// <param name="Work">The work that was judged.</param>
/// <param name="Score">The score, from 0 (wrong) to 1 (right). Null only for a run without a verdict.</param>
public sealed record Judgement(JudgedWork Work, double? Score) : ScopedCommand;

/// <summary>The work that a <see cref="Judgement"/> names.</summary>
public abstract record JudgedWork
{
    private JudgedWork() { }

    /// <summary>The answers of an ended task, or of one of its steps. Only another judgement of the task or step replaces their score.</summary>
    public sealed record OfTask(TaskId TaskId, string? StepId = null) : JudgedWork
    {
        /// <summary>Whether the score is the reward that the task's request stated in advance.</summary>
        public bool IsFromRequest { get; init; }

        /// <summary>Whether the score is a model's, for all its work since its last report. Any later judgement replaces it, like a run's verdict.</summary>
        public bool IsFromReport { get; init; }
    }

    /// <summary>The completed tasks and the paid calls of a session.</summary>
    public sealed record OfSession(SessionId SessionId) : JudgedWork;

    /// <summary>One paid call, by the request ID in its receipt.</summary>
    public sealed record OfCall(string RequestId) : JudgedWork;

    /// <summary>All work of a peer so far.</summary>
    public sealed record OfPeer(string PeerId) : JudgedWork;

    /// <summary>A search result. For a worker, the vote also judges its latest answer that has another score.</summary>
    public sealed record OfSearchResult(string Id, string Query, OutcomeSharing Sharing) : JudgedWork;

    /// <summary>A recorded run: its tool calls, and the tasks that its session completed before it and that belong to no earlier run.</summary>
    public sealed record OfRun(string RunId, DateTimeOffset RecordedAt) : JudgedWork
    {
        /// <summary>The run's session, or null.</summary>
        public SessionId? SessionId { get; init; }

        /// <summary>The delegated task or step that the run records, or null.</summary>
        public OfTask? Task { get; init; }

        /// <summary>The outcomes of the run's tool calls, or null if it has none.</summary>
        public MatrixCommands.Observe? Calls { get; init; }
    }
}

/// <summary>Confirms that a <see cref="Judgement"/> was persisted.</summary>
/// <param name="Peers">The rated peers, if the work was a session, a call or a peer.</param>
/// <param name="Vote">The vote, if the work was a search result.</param>
public sealed record JudgementApplied(PeersRated? Peers = null, MatrixVoteRecorded? Vote = null);
