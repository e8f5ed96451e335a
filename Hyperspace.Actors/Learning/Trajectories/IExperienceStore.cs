using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>The result of a write to the experience store.</summary>
internal enum RunWriteResult
{
    /// <summary>The write was committed to disk.</summary>
    Stored,

    /// <summary>The data was already stored.</summary>
    AlreadyExists,

    /// <summary>The write queue is full, and nothing was written.</summary>
    Busy,

    /// <summary>The write failed. The reason is logged.</summary>
    Failed,
}

/// <summary>The full content of a large run, stored under its hash.</summary>
/// <param name="Hash">The SHA-256 hash of <paramref name="Bytes"/>, as lowercase hex.</param>
/// <param name="Bytes">The serialized <c>Trajectory</c>, as its author created it.</param>
internal sealed record RunBody(string Hash, ReadOnlyMemory<byte> Bytes);

/// <summary>
/// Identifies the contexts that a local run used. This data is not published, because callers choose the ids and other peers do not need them.
/// </summary>
/// <param name="ContextId">The id of the context that the run was recorded with, or null if there is none.</param>
/// <param name="SessionId">The id of the run's session, or null if there is none.</param>
internal sealed record RunOrigin(string? ContextId, SessionId? SessionId);

/// <summary>A local run whose post-processing is incomplete. Post-processing credits the run's contexts and reports its tool outcomes to the matrix.</summary>
/// <param name="Envelope">The signed run.</param>
/// <param name="Origin">The context and session that the run was recorded with.</param>
internal sealed record UnfinishedRun(SignedEnvelope Envelope, RunOrigin Origin);

/// <summary>
/// The ids of a task type's runs, for set reconciliation. Two sets are needed because peers that retain different subsets of the same runs would otherwise
/// exchange them forever.
/// </summary>
/// <param name="Advertised">
/// The ids that are advertised to neighbors: all stored runs of other authors, and this peer's best runs up to the per-author limit.
/// </param>
/// <param name="Known">The ids that are not requested from neighbors: stored runs and recently evicted runs.</param>
internal sealed record RunIds(IdSet Advertised, IdSet Known);

/// <summary>
/// A thread-safe store for the runs of all task types, as signed envelopes. The store is a set, so ordering and duplicates have no effect. When a
/// limit in <see cref="Configuration.ExperienceLimits"/> is exceeded, eviction starts with the author or task type that has the most runs.
/// </summary>
internal interface IExperienceStore : IAsyncDisposable
{
    /// <summary>Stores a run, and its body if available. The task completes when the write is committed.</summary>
    /// <param name="taskType">The run's task type.</param>
    /// <param name="envelope">The signed envelope to store.</param>
    /// <param name="run">The run that was read from the envelope.</param>
    /// <param name="body">The full run if the envelope contains a compact record, or null if it is not available.</param>
    Task<RunWriteResult> AddAsync(string taskType, SignedEnvelope envelope, StoredTrajectory run, RunBody? body = null);

    /// <summary>Stores a newly recorded local run and marks it as unfinished. The mark survives crashes until <see cref="FinishAsync"/> is called.</summary>
    Task<RunWriteResult> RecordAsync(string taskType, SignedEnvelope envelope, StoredTrajectory run, RunOrigin origin, RunBody? body);

    /// <summary>
    /// Marks a recorded run's post-processing as complete. Returns <see cref="RunWriteResult.AlreadyExists"/> if the run was already finished.
    /// </summary>
    Task<RunWriteResult> FinishAsync(string taskType, string id);

    /// <summary>Returns the unfinished runs of a task type, oldest first. Unfinished runs are never evicted.</summary>
    Task<IReadOnlyList<UnfinishedRun>> GetUnfinishedAsync(string taskType);

    /// <summary>Returns the task types that have unfinished runs.</summary>
    Task<IReadOnlyList<string>> GetUnfinishedTaskTypesAsync();

    /// <summary>Returns this peer's attempt counts for the most recently attempted goals of a task type.</summary>
    Task<GoalAttempts> GetAttemptsAsync(string taskType);

    /// <summary>
    /// Loads the envelopes for a task type's working set, in any order. The result includes at least the runs that a <see cref="TrajectoryState"/> would retain
    /// from all stored runs.
    /// </summary>
    Task<IReadOnlyList<SignedEnvelope>> LoadAsync(string taskType, TrajectoryLimits limits);

    /// <summary>Returns the ids of a task type's runs, for syncing with neighbors.</summary>
    Task<RunIds> GetIdsAsync(string taskType);

    /// <summary>
    /// Looks up runs by id, in order, until their total size would exceed <paramref name="maxBytes"/>. Returns the runs that were found and the number of ids
    /// that were looked up.
    /// </summary>
    Task<(IReadOnlyList<SignedEnvelope> Found, int LookedFor)> FindAsync(string taskType, IReadOnlyList<byte[]> ids, int maxBytes);

    /// <summary>Stores the body of a stored run. Returns false if no stored run refers to the body.</summary>
    Task<bool> AddBodyAsync(RunBody body);

    /// <summary>Returns the body with the given hash, or null if it is not stored.</summary>
    Task<ReadOnlyMemory<byte>?> GetBodyAsync(string hash);
}
