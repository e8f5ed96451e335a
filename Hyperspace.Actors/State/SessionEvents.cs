using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.State;

/// <summary>A session event that is persisted to the journal.</summary>
internal interface ISessionEvent : ISyncedOnDemand;

/// <summary>The events from which a session's state is rebuilt.</summary>
internal static class SessionEvents
{
    /// <summary>The session was created.</summary>
    public sealed record Begun(SessionId Id, string? AgentId, Amount Max, string? Context, DateTimeOffset At, Audience? Owner = null) : ISessionEvent
    {
        /// <summary>The token limit, or null if there is none.</summary>
        public long? MaxTokens { get; init; }

        /// <inheritdoc cref="SessionCommands.Begin.TokenId"/>
        public string? TokenId { get; init; }

        /// <inheritdoc cref="ProjectScope.Tenant"/>
        public string? Tenant { get; init; }

        /// <inheritdoc cref="SessionCommands.Begin.Parent"/>
        public SessionId? Parent { get; init; }

        /// <summary>Whether the parent has reserved the whole budget.</summary>
        public bool IsPrepaid { get; init; }

        /// <inheritdoc cref="SessionCommands.Begin.SharedBudget"/>
        public SessionId? SharedBudget { get; init; }
    }

    /// <summary>An event of a task's account.</summary>
    public sealed record InAccount(string Task, ISessionEvent Event) : ISessionEvent;

    /// <summary>A task's session from before accounts existed became an account.</summary>
    public sealed record Adopted(SessionState Account) : ISessionEvent;

    /// <summary>A meter of outside usage reached new totals.</summary>
    public sealed record UsageReported(string MeterId, Amount Cost, long Tokens, DateTimeOffset? At = null, bool ServesEndUsers = false) : ISessionEvent;

    /// <summary>Part of the budget was reserved for an operation.</summary>
    public sealed record AmountReserved(string ReservationId, Amount Amount, string Operation, string? ChannelKey, string? InputHash, DateTimeOffset At)
        : ISessionEvent
    {
        /// <summary>The idempotency key that the caller supplied for the operation, or null if there is none.</summary>
        public string? IdempotencyKey { get; init; }

        /// <inheritdoc cref="Reserved.TokenId"/>
        public string? TokenId { get; init; }
    }

    /// <summary>A task's reservation has a new amount. Only journals from before accounts existed have this event.</summary>
    public sealed record Resized(string ReservationId, Amount Amount) : ISessionEvent;

    /// <summary>An operation's cost, <c>Step.Cost</c>, was charged to the session. The rest of the amount reserved for the operation was released.</summary>
    public sealed record Committed(string ReservationId, TraceStep Step) : ISessionEvent
    {
        /// <summary>Whether the cost may still be refunded.</summary>
        public bool MayBeRefunded { get; init; }

        /// <summary>The cached result of an operation with an idempotency key, or null if the operation has no key or its result was lost.</summary>
        public KeptAnswer? Answer { get; init; }

        /// <summary>The input and output tokens of a model request.</summary>
        public long Tokens { get; init; }
    }

    /// <summary>A task ended without an account. The step's name is the task's ID.</summary>
    public sealed record TaskRefused(TraceStep Step) : ISessionEvent;

    /// <summary>Another task resumes a failed or canceled task, which therefore leaves the counts. Its cost stays.</summary>
    /// <param name="Task">The task's ID.</param>
    /// <param name="ReasonHash">The <see cref="TaskTally.HashReason">hash</see> of its error, or null if it was canceled.</param>
    /// <param name="Code">The code of its error.</param>
    /// <param name="At">The time of the replacement.</param>
    public sealed record TaskReplaced(string Task, long? ReasonHash, string Code, DateTimeOffset At) : ISessionEvent;

    /// <summary>The session is active, with this total budget.</summary>
    public sealed record Resumed(Amount Max) : ISessionEvent;

    /// <summary>An event that records how much of a completed operation's cost was refunded. An amount of zero means that nothing was refunded.</summary>
    public sealed record Refunded(string ReservationId, Amount Amount) : ISessionEvent
    {
        /// <summary>The lost result that the provider returned instead of a refund, or null.</summary>
        public string? Output { get; init; }
    }

    /// <summary>A refund was claimed for a completed operation that had not been marked as refundable.</summary>
    public sealed record RefundClaimed(string IdempotencyKey) : ISessionEvent;

    /// <summary>A reservation was released in full because the operation cost nothing.</summary>
    public sealed record Released(string ReservationId, TraceStep Step) : ISessionEvent
    {
        /// <summary>Whether the operation may have run. If true, its idempotency key cannot be reused.</summary>
        public bool MayHaveRun { get; init; }

        /// <inheritdoc cref="SessionCommands.Release.IsDeferred"/>
        public bool IsDeferred { get; init; }
    }

    /// <summary>
    /// An event that restores the result of an operation after the result was lost. It also corrects the operation's entry in the session's trace.
    /// </summary>
    public sealed record Restored(string IdempotencyKey, TraceStep Step, KeptAnswer Answer) : ISessionEvent;

    /// <summary>The session ended and accepts no more operations.</summary>
    public sealed record Ended(string? Result, DateTimeOffset At) : ISessionEvent
    {
        /// <summary>Whether the accounts of its tasks accept none either. This event can follow an ordinary end.</summary>
        public bool IsCanceled { get; init; }
    }
}
