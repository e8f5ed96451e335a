namespace Hyperspace.Host.Endpoints.Hooks;

/// <summary>An event in a coding agent's session, independent of the client that reported it.</summary>
internal abstract record HookEvent
{
    /// <summary>The user submitted a prompt.</summary>
    public sealed record PromptSubmitted(string Prompt) : HookEvent;

    /// <summary>One of the agent's own tools failed.</summary>
    /// <param name="Attempt">The call.</param>
    /// <param name="Error">The error message, or a command's output.</param>
    /// <param name="AcceptsContext">Whether the client passes the hook's response to the model.</param>
    public sealed record ToolFailed(ToolAttempt Attempt, string Error, bool AcceptsContext = true) : HookEvent;

    /// <summary>One of the agent's own tools succeeded.</summary>
    public sealed record ToolSucceeded(ToolAttempt Attempt) : HookEvent;

    /// <summary>The agent called <c>report_outcome</c> successfully.</summary>
    public sealed record OutcomeReported : HookEvent;

    /// <summary>A Hyperspace tool other than <c>report_outcome</c> returned a result or an error that already contains the relevant lessons.</summary>
    /// <param name="ShortIds">The short IDs of the lessons in the result.</param>
    public sealed record LessonsReceived(IReadOnlyList<string> ShortIds) : HookEvent;
}
