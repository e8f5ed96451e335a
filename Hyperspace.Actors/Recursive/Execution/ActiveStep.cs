using System.Collections.Immutable;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Recursive.Execution;

/// <summary>The retry and progress state of a step.</summary>
internal sealed record ActiveStep
{
    public TimeSpan Backoff { get; init; } = StepRetryPolicy.InitialBackoff;

    public ImmutableHashSet<ToolId> Declined { get; init; } = [];

    /// <summary>The worker's progress, or the reason to wait, as one escaped line. It can quote another peer, and the SDKs log it.</summary>
    public string? Progress
    {
        get;
        init => field = value is null ? null : TerminalText.EscapeLine(value);
    }

    /// <summary>Whether <see cref="Progress"/> is a reason to wait that may need the user.</summary>
    public bool IsBlocked { get; init; }

    /// <summary>The number of the timed-out attempt whose call is being ended, or 0 if there is none.</summary>
    public int EndingAttempt { get; init; }

    /// <summary>The time at which the current attempt started.</summary>
    public DateTimeOffset StartedAt { get; init; }
}
