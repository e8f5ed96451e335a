using Hyperspace.Contracts;

namespace Hyperspace.Actors.Guard;

/// <summary>
/// The rules that restrict every session in addition to its budget: an allow list, a deny list, a rate limit and loop detection. An entry in either list is a
/// complete operation name, or a prefix followed by <c>*</c>.
/// </summary>
public sealed record GuardPolicy
{
    // Only another attempt can show that the tool has recovered.
    private static readonly TimeSpan LoopPause = TimeSpan.FromSeconds(5);

    /// <summary>The patterns of allowed operations, or null to allow every operation that is not denied.</summary>
    public IReadOnlyList<string>? Allow { get; init; }

    /// <summary>The patterns of denied operations. These take precedence over <see cref="Allow"/>.</summary>
    public IReadOnlyList<string> Deny { get; init; } = [];

    /// <summary>
    /// The maximum number of operations that one session can start in a one-second window. The default is high enough that an agent making one call at a time
    /// never reaches it.
    /// </summary>
    public int MaxOperationsPerSecond { get; init; } = 5000;

    /// <summary>
    /// The number of times in a row that the same operation can fail with the same input before it is allowed only every five seconds. A different
    /// operation, a different input or a success resets the count. Network failures are not counted.
    /// </summary>
    public int MaxRepeatedFailures { get; init; } = 8;

    /// <summary>Checks whether an operation may start now. Returns the refusal, or null if the operation is allowed.</summary>
    internal Refusal? Check(SessionRateLimitState state, string operation, string? inputHash, DateTimeOffset now)
    {
        if (Deny.Any(pattern => Matches(pattern, operation)))
            return new Refusal(
                ErrorCodes.OperationDenied,
                $"Operation '{operation}' is on this peer's deny list. Use another operation, or change the guard policy."
            );
        if (Allow is { } allow && !allow.Any(pattern => Matches(pattern, operation)))
            return new Refusal(
                ErrorCodes.OperationDenied,
                $"Operation '{operation}' is not on this peer's allow list. Use another operation, or change the guard policy."
            );
        if (state.GetOperationCount(now) >= MaxOperationsPerSecond)
            return new Refusal(
                ErrorCodes.RateLimited,
                $"The session reached the rate limit of {MaxOperationsPerSecond} operations per second. Wait one second, then retry."
            );
        return inputHash is not null && state.GetRepeatedFailures(operation, inputHash) >= MaxRepeatedFailures && (now - state.FailedAt)?.Duration() < LoopPause
            ? new Refusal(
                ErrorCodes.LoopDetected,
                $"Operation '{operation}' failed {MaxRepeatedFailures} consecutive times with this input. "
                    + $"Change the input, or use another operation. To poll, retry in {LoopPause.TotalSeconds} seconds."
            )
            : null;
    }

    private static bool Matches(string pattern, string operation) =>
        pattern.EndsWith('*')
            ? operation.AsSpan().StartsWith(pattern.AsSpan(0, pattern.Length - 1), StringComparison.Ordinal)
            : string.Equals(pattern, operation, StringComparison.Ordinal);
}
