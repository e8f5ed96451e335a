using System.Collections.Immutable;
using Hyperspace.Actors.Learning.Evidence;

namespace Hyperspace.Actors.Learning.Hooks;

/// <summary>
/// Follows a context's errors until the agent gets past them. After an edit or five calls, a success no longer shows how an error was avoided.
/// </summary>
public sealed record RecentErrors
{
    private const int MaxCalls = 5;

    /// <summary>The error of the latest call, or null if it had none that can return.</summary>
    public ErrorSignature? Latest { get; private init; }

    /// <summary>The errors that the latest call got past, newest first.</summary>
    public ImmutableList<ErrorSignature> Passed { get; private init; } = [];

    private ImmutableList<OpenError> Open { get; init; } = [];

    /// <summary>Returns the state after a failed call.</summary>
    public RecentErrors AfterFailure(ToolAttempt call, ErrorSignature? error) =>
        new() { Latest = error, Open = error is null ? Age(Open) : Age(Open).Insert(0, new(call, error, MaxCalls)) };

    /// <summary>Returns the state after a successful call. A shell command need not resemble the one that failed.</summary>
    public RecentErrors AfterSuccess(ToolAttempt call)
    {
        if (call.IsEdit)
        {
            return new();
        }

        var passed = Open.FindAll(open => open.Call.IsShell ? call is { IsShell: true, IsFileTool: false } : call == open.Call);
        return new() { Passed = passed.ConvertAll(open => open.Error), Open = Age(Open.Except(passed)) };
    }

    /// <summary>Returns the state after a lesson has explained a call's error.</summary>
    public RecentErrors Without(ToolAttempt call) => this with { Open = Open.RemoveAll(open => open.Call == call) };

    private static ImmutableList<OpenError> Age(IEnumerable<OpenError> errors) =>
        [.. errors.Where(open => open.CallsLeft > 1).Select(open => open with { CallsLeft = open.CallsLeft - 1 })];

    private sealed record OpenError(ToolAttempt Call, ErrorSignature Error, int CallsLeft);
}
