using System.Collections.Immutable;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Recursive.Execution;

/// <summary>The retry and progress state of a step.</summary>
internal sealed record ActiveStep
{
    public TimeSpan Backoff { get; init; } = StepRetryPolicy.InitialBackoff;

    public ImmutableHashSet<ToolId> Declined { get; init; } = [];

    public string? Progress { get; init; }

    /// <summary>Whether <see cref="Progress"/> is a reason to wait that may need the user.</summary>
    public bool IsBlocked { get; init; }

    /// <summary>The number of the timed-out attempt whose call is being ended, or 0 if there is none.</summary>
    public int EndingAttempt { get; init; }

    /// <summary>The time at which the current attempt started.</summary>
    public DateTimeOffset StartedAt { get; init; }
}
