using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Contracts.Tasks;

/// <summary>The reply to <see cref="TaskCommands.GetRun"/>.</summary>
/// <param name="Owner">The audience of the scope in which the task began.</param>
/// <param name="Tenant">The tenant that began the task, or null.</param>
/// <param name="EndedAt">The time at which the task ended, or null if it is still running.</param>
public sealed record TaskRun(Audience Owner, string? Tenant, DateTimeOffset? EndedAt)
{
    /// <summary>The task or step as a run, or null if it is none.</summary>
    public TrajectoryCommands.Record? Run { get; init; }

    /// <summary>The reason that a correction reaches no worker, with its remedy, or null.</summary>
    public string? Notice { get; init; }

    /// <summary>The steps that people review in place of the whole plan, or null if they review the task itself.</summary>
    public IReadOnlyList<AnsweredStep>? Steps { get; init; }
}

/// <summary>A plan's step that has an answer and a task type.</summary>
/// <param name="Id">The step's ID.</param>
/// <param name="Position">The step's position in the plan.</param>
/// <param name="TaskType">The task type whose lessons the step's worker receives.</param>
public sealed record AnsweredStep(string Id, int Position, string TaskType);

/// <summary>The delegated work that a run records.</summary>
/// <param name="TaskId">The task ID.</param>
/// <param name="StepId">The step, or null for the whole task.</param>
public sealed record RecordedTask(TaskId TaskId, string? StepId)
{
    /// <summary>The IDs of the peers whose workers wrote the run's text. An empty string stands for unknown peers.</summary>
    public IReadOnlyList<string> WorkerPeers { get; init; } = [];

    /// <summary>The middleware's run that wrote the answer, or null.</summary>
    public AnsweringRun? WorkerRun { get; init; }

    /// <inheritdoc cref="TaskRequest.ConversationId"/>
    public string? ConversationId { get; init; }

    /// <summary>Whether the run's reward comes from the task's request or its failure. Otherwise the run is unrated.</summary>
    public bool HasReward { get; init; }

    /// <summary>Whether the run's audience receives a copy. Otherwise it receives only the lessons.</summary>
    public bool IsShared { get; init; }

    /// <inheritdoc cref="TaskSharing.IncludesResults"/>
    public bool IncludesResults { get; init; }
}

/// <summary>The run in which a worker's middleware answered a task.</summary>
/// <param name="Peer">The ID of the worker's peer.</param>
/// <param name="RunId">The run's ID, which only that peer and the caller know.</param>
public sealed record AnsweringRun(string Peer, string RunId);
