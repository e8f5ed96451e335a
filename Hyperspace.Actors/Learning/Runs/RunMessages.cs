using Google.Protobuf;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>Reports that a run's feedback changed, or that the run was deleted. It then has no feedback.</summary>
internal sealed record RunRated(LoggedRun Run, Verdict? Before, bool IsErased = false) : ITaskTypeMessage
{
    /// <inheritdoc/>
    public string TaskType => Run.Playbook.TaskType;

    /// <summary>The <see cref="Guard.ResultTags"/> of an erased run's calls to the network's tools.</summary>
    public IReadOnlyList<ByteString> ResultTags { get; init; } = [];

    /// <summary>The links to an erased run's trace steps and task, or null.</summary>
    public Journal.RunWork? Work { get; init; }

    /// <summary>The ID under which the store lists an erasure's change as pending, or null for any other change.</summary>
    public string? PendingId { get; init; }

    /// <summary>The run's ID, or null if the run is a conversation.</summary>
    public string? ExampleId { get; init; }

    /// <summary>Whether a verdict or a correction that a reflection may have counted no longer holds.</summary>
    public bool IsWithdrawn { get; init; } = IsErased;
}

/// <summary>Reports that a playbook has new feedback, and whether it counts in the comparison with the holdout.</summary>
internal sealed record PlaybookRated(PlaybookKey Key, bool IsCompared) : ITaskTypeMessage
{
    /// <inheritdoc/>
    public string TaskType => Key.TaskType;
}

/// <summary>Asks a reflector to reply with <see cref="Akka.Done"/> once it has handled all earlier changes, and no saved count has these runs.</summary>
internal sealed record ConfirmChanges(string TaskType, IReadOnlyList<RunRated> Erased) : ITaskTypeMessage;

/// <summary>Reports a new run with a failed call.</summary>
internal sealed record CallFailed(string TaskType, long RunNumber) : ITaskTypeMessage;

/// <summary>Reports that examples were rejected or deleted, so that the search and its embeddings drop them without waiting for a query.</summary>
internal sealed record ExamplesChanged;

/// <summary>Reports that a task type has a new run or lesson, so that the peer lists it. There is no reply.</summary>
/// <param name="TaskType">The task type.</param>
/// <param name="IsPublic">Whether to also subscribe to the task type, which reveals its name to strangers.</param>
internal sealed record TaskTypeUsed(string TaskType, bool IsPublic);
