using System.Collections.Immutable;

namespace Hyperspace.Host.Endpoints.Hooks;

/// <summary>A failed call.</summary>
/// <param name="Attempt">The call.</param>
/// <param name="Error">The line that describes the failure. It can be empty.</param>
internal sealed record CallFailure(ToolAttempt Attempt, string Error)
{
    /// <summary>The latest successful calls since the failure, oldest first. A fix's own retry is not included.</summary>
    public ImmutableList<ToolAttempt> Since { get; init; } = [];

    /// <summary>The IDs of the lessons that were delivered for the failure.</summary>
    public IReadOnlyList<string> Lessons { get; init; } = [];
}

/// <summary>The judgement of one call.</summary>
/// <param name="Error">The line that describes the call's failure, or null if the call succeeded.</param>
/// <param name="Retried">The latest unfixed failure that the call retries, or null if there is none.</param>
internal sealed record CallVerdict(string? Error, CallFailure? Retried)
{
    /// <summary>The failure that the call fixed, or null if there is none.</summary>
    public CallFailure? Fixed => Error is null ? Retried : null;
}

/// <summary>Finds failures and their fixes in a sequence of tool calls, from hooks or from a transcript.</summary>
internal sealed record FixDetector
{
    private ImmutableList<CallFailure> Unfixed { get; init; } = [];

    /// <summary>Returns the state after a call, and the call's judgement.</summary>
    /// <param name="attempt">The call.</param>
    /// <param name="output">The call's output or error message.</param>
    /// <param name="isError">Whether the client reported an error or a nonzero exit code.</param>
    public (FixDetector Detector, CallVerdict Verdict) Observe(ToolAttempt attempt, string output, bool isError)
    {
        var retried = Unfixed.FindLast(failure => attempt.Retries(failure.Attempt));

        // An unusual error is still recognized when it recurs behind a pipe.
        var recurs = retried is { Error.Length: > 0 } && attempt.Commands[^1].IsRoutine && output.TrimEnd().EndsWith(retried.Error, StringComparison.Ordinal);
        var error = attempt.FindError(output, isError) ?? (recurs ? retried!.Error : null);
        var others = retried is null ? Unfixed : Unfixed.Remove(retried);
        var unfixed =
            error is null ? others.ConvertAll(failure => failure with { Since = [.. failure.Since.Add(attempt).TakeLast(HookLimits.MaxFailures)] })
            : attempt.IsRoutine ? others
            : [.. others.Add(new(attempt, error)).TakeLast(HookLimits.MaxFailures)];
        return (new() { Unfixed = unfixed }, new(error, retried));
    }

    /// <summary>Returns a state that records the lessons that were delivered for a call's failure.</summary>
    public FixDetector WithLessons(ToolAttempt failed, IReadOnlyList<string> ids) =>
        new() { Unfixed = Unfixed.ConvertAll(failure => failure.Attempt == failed ? failure with { Lessons = ids } : failure) };
}
