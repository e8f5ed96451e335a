using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>The result of a write to the store of recorded runs.</summary>
internal enum RunWriteResult
{
    /// <summary>The write was committed to disk.</summary>
    Stored,

    /// <summary>The data was already stored, or its author has retracted it.</summary>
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
/// The ids of the session and the learning context of a local run. They identify the playbook lessons and examples that the agent was given for the run. The
/// ids are not published, because callers choose them and other peers do not need them.
/// </summary>
/// <param name="ContextId">The id of the context that the run was recorded with, or null if there is none.</param>
/// <param name="SessionId">The id of the run's session, or null if there is none.</param>
internal sealed record RunOrigin(string? ContextId, SessionId? SessionId);

/// <summary>
/// A local run that is stored but not yet fully processed. Processing has two steps. First, the run's success or failure is attributed to the lessons and
/// examples that the agent was given. Second, the results of the run's tool calls are reported for use in ranking tools.
/// </summary>
/// <param name="Envelope">The signed run.</param>
/// <param name="Origin">The context and session that the run was recorded with.</param>
internal sealed record UnfinishedRun(SignedEnvelope Envelope, RunOrigin Origin);

/// <summary>
/// A thread-safe store for the signed runs of all task types. The order in which runs are added does not matter, and adding a run twice has no effect. When a
/// limit in <see cref="Configuration.ExperienceLimits"/> is exceeded, eviction starts with the author or task type that has the most runs.
/// </summary>
internal interface ITrajectoryStore : IAsyncDisposable
{
    /// <summary>Stores a run. For a large run, also stores the full content if it is available. The task completes when the write is committed.</summary>
    /// <param name="taskType">The run's task type.</param>
    /// <param name="envelope">The signed envelope to store.</param>
    /// <param name="run">The run that was read from the envelope.</param>
    /// <param name="body">The full run if the envelope contains a compact record, or null if it is not available.</param>
    Task<RunWriteResult> AddAsync(string taskType, SignedEnvelope envelope, StoredTrajectory run, RunBody? body = null);

    /// <summary>
    /// Stores a newly recorded local run and marks it as unfinished, meaning that its outcome has yet to be processed for learning. The mark is persisted, so
    /// it survives a crash. <see cref="FinishAsync"/> removes the mark.
    /// </summary>
    Task<RunWriteResult> RecordAsync(string taskType, SignedEnvelope envelope, StoredTrajectory run, RunOrigin origin, RunBody? body);

    /// <summary>
    /// Records that a local run's outcome has been fully processed for learning. Returns <see cref="RunWriteResult.AlreadyExists"/> if this was already
    /// recorded.
    /// </summary>
    Task<RunWriteResult> FinishAsync(string taskType, string id);

    /// <summary>
    /// Returns the local runs of a task type whose outcomes have not yet been fully processed for learning, oldest first. These runs are never evicted.
    /// </summary>
    Task<IReadOnlyList<UnfinishedRun>> GetUnfinishedAsync(string taskType);

    /// <summary>Returns the task types that have local runs whose outcomes have not yet been fully processed for learning.</summary>
    Task<IReadOnlyList<string>> GetUnfinishedTaskTypesAsync();

    /// <summary>
    /// Returns how often this peer has attempted each goal (a distinct task input) of a task type. Only the most recently attempted goals are included.
    /// </summary>
    Task<GoalAttempts> GetAttemptsAsync(string taskType);

    /// <summary>
    /// Loads the signed runs of a task type that are candidates for the in-memory working set, in any order. The result includes every run that
    /// <see cref="TrajectoryState"/> would select from the whole store, and may include others.
    /// </summary>
    Task<IReadOnlyList<SignedEnvelope>> LoadAsync(string taskType, TrajectoryLimits limits);

    /// <summary>
    /// Returns a checksum for each task type. The checksum changes when a run by a selected author is added or removed. Outlines are ignored.
    /// </summary>
    /// <param name="taskType">The task type, or null for all task types.</param>
    /// <param name="isSelected">Returns whether an author's runs count.</param>
    Task<IReadOnlyDictionary<string, long>> GetChecksumsAsync(string? taskType, Func<string, bool> isSelected);

    /// <summary>Returns this peer's newest public runs, outlines and retractions of a task type, up to a maximum count.</summary>
    Task<IReadOnlyList<SignedEnvelope>> GetOwnPublicAsync(string taskType, int count);

    /// <summary>Returns a run by its id, or null if the run is not stored.</summary>
    Task<SignedEnvelope?> FindAsync(string taskType, string id);

    /// <summary>Stores the full content of a large run whose truncated copy is already stored. Returns false if no stored run refers to that content.</summary>
    Task<bool> AddBodyAsync(RunBody body);

    /// <summary>Returns the audience of a run of any task type, or null if the run is not stored.</summary>
    Task<Audience?> FindAudienceAsync(string id);

    /// <summary>Returns the full content of a large run by its hash, or null if the content is not stored.</summary>
    /// <param name="hash">The hash of the content.</param>
    /// <param name="isPublicOnly">Whether to return the content only if its run is public.</param>
    Task<ReadOnlyMemory<byte>?> GetBodyAsync(string hash, bool isPublicOnly = false);
}
