using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;

namespace Hyperspace.Contracts.Activity;

/// <summary>
/// An event published on the actor system's event stream after this peer runs a tool for another party. Like <see cref="SessionStepDone"/>, this event is for
/// monitoring only, and no behavior depends on it. It adds no overhead when there are no subscribers.
/// </summary>
/// <param name="Tool">The tool's name.</param>
/// <param name="Caller">The caller, who is also the payer unless the tool is free.</param>
/// <param name="Earned">The amount paid, net of refunds.</param>
/// <param name="Ok">Whether the tool succeeded.</param>
/// <param name="Duration">The duration of the call.</param>
/// <param name="Error">The error message, if the tool failed.</param>
public sealed record CallServed(string Tool, PayerId? Caller, Amount Earned, bool Ok, TimeSpan Duration, string? Error)
{
    /// <summary>The time at which the call ended.</summary>
    public DateTimeOffset At { get; init; }

    /// <summary>The tool's arguments, truncated if they are long, or empty for a model.</summary>
    public string Arguments { get; init; } = "";

    /// <summary>The start of a failed tool's output, which often has the backend's reason. The call history appends it to the error.</summary>
    public string ErrorDetail { get; init; } = "";

    /// <summary>The number of a model's prompt tokens, or 0 for a tool.</summary>
    public long InputTokens { get; init; }

    /// <summary>The number of tokens that a model generated or a tool streamed.</summary>
    public long OutputTokens { get; init; }

    /// <summary>Returns only the event's name, because Akka logs a message that it cannot deliver.</summary>
    public override string ToString() => nameof(CallServed);
}

/// <summary>An event that is published after an agent of this peer completes an operation in a session.</summary>
/// <param name="SessionId">The session ID.</param>
/// <param name="Step">The trace step, without its input and output.</param>
public sealed record SessionStepDone(SessionId SessionId, TraceStep Step);
