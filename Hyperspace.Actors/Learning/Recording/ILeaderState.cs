using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>The state that only a peer's leader holds, as one request sees it. A single process is its own leader.</summary>
internal interface ILeaderState
{
    /// <summary>The audiences to which the peer may write.</summary>
    LearningAccess Access { get; }

    /// <summary>Returns the time that orders a rater's verdicts, in Unix milliseconds.</summary>
    long NextTime();

    /// <summary>Returns the start of a playbook's comparison with its holdout, in Unix milliseconds.</summary>
    long GetResumedMs(PlaybookKey playbook);

    /// <inheritdoc cref="AgentMessages.RunClaims"/>
    Task<Reply<AgentMessages.RunClaims>> CheckClaimsAsync(TrajectoryCommands.Record run, AgentMessages.RunClaims claims);

    /// <inheritdoc cref="AgentMessages.CheckErasure"/>
    Task<Refusal?> CheckErasureAsync(AgentMessages.CheckErasure check);

    /// <summary>Reports a stored run. Returns a refusal if it does not pass its check for an erasure.</summary>
    Task<Refusal?> ReportRunAsync(AgentMessages.Recorded recorded);

    /// <summary>Reports stored feedback. Returns a refusal if the run's signed copy could not be retracted yet.</summary>
    Task<Refusal?> ReportRatingAsync(RunRated change);

    /// <inheritdoc cref="AgentMessages.SubmitFeedback"/>
    Task<Reply<FeedbackSaved>> SubmitAsync(RunFeedback submitted, ProjectScope scope);
}
