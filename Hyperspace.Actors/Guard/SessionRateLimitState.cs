using Hyperspace.Contracts;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Guard;

/// <summary>
/// The counters that one session uses for rate limiting and loop detection. The counters are computed from the session's events alone, without reference to the
/// configured limits. Replaying the journal therefore produces the same state even if the limits have changed.
/// </summary>
/// <param name="WindowStart">The start of the current one-second window.</param>
/// <param name="WindowCount">The number of operations started in the current window.</param>
/// <param name="FailedCall">The operation and input hash of the latest failed call.</param>
/// <param name="Failures">The number of consecutive failures of that call.</param>
internal sealed record SessionRateLimitState(DateTimeOffset WindowStart, int WindowCount, string? FailedCall, int Failures)
{
    private static readonly TimeSpan Window = TimeSpan.FromSeconds(1);

    // Retrying after a transient error, such as an unreachable peer, does not indicate a loop.
    private static readonly string[] TransientErrorCodes =
    [
        ErrorCodes.PeerUnreachable,
        ErrorCodes.Timeout,
        ErrorCodes.PaymentPending,
        ErrorCodes.RateLimited,
        ErrorCodes.BackendLimited,
    ];

    /// <summary>The initial state, with no recorded operations.</summary>
    public static SessionRateLimitState Empty { get; } = new(DateTimeOffset.UnixEpoch, 0, null, 0);

    /// <summary>The time at which the latest failed call ended.</summary>
    public DateTimeOffset? FailedAt { get; init; }

    /// <summary>Returns the number of operations started in the rate-limit window that contains <paramref name="now"/>.</summary>
    public int GetOperationCount(DateTimeOffset now) => IsInWindow(now) ? WindowCount : 0;

    /// <summary>Returns the number of consecutive failures of an operation with the given input.</summary>
    public int GetRepeatedFailures(string operation, string inputHash) => FailedCall == GetCallKey(operation, inputHash) ? Failures : 0;

    /// <summary>Records the start of an operation.</summary>
    public SessionRateLimitState RecordStart(DateTimeOffset at) =>
        IsInWindow(at) ? this with { WindowCount = WindowCount + 1 } : this with { WindowStart = at, WindowCount = 1 };

    /// <summary>Records the outcome of an operation.</summary>
    public SessionRateLimitState RecordCompletion(string operation, string? inputHash, TraceStep step)
    {
        if (!step.Ok && Array.Exists(TransientErrorCodes, code => ErrorText.HasCode(step.Error, code)))
            return this;
        if (step.Ok || inputHash is null)
            return FailedCall is null ? this : this with { FailedCall = null, Failures = 0 };
        var call = GetCallKey(operation, inputHash);
        return this with { FailedCall = call, Failures = FailedCall == call ? Failures + 1 : 1, FailedAt = step.StartedAt + step.Duration };
    }

    // If the clock moves backward, start a new window. Otherwise the window would last until the clock catches up.
    private bool IsInWindow(DateTimeOffset at) => at >= WindowStart && at - WindowStart < Window;

    private static string GetCallKey(string operation, string inputHash) => $"{operation}\n{inputHash}";
}
