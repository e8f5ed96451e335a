using Hyperspace.Actors.Learning.Lessons.Triggers;

namespace Hyperspace.Actors.Learning.Hooks;

/// <summary>An event in a coding agent's session, independent of the client that reported it.</summary>
public abstract record HookEvent
{
    /// <summary>Whether the client passes the hook's context to the model before the model's next action.</summary>
    public bool AcceptsContext { get; init; } = true;

    /// <summary>The user submitted a prompt.</summary>
    public sealed record PromptSubmitted(string Prompt) : HookEvent;

    /// <summary>The model continues without the earlier lessons, after a compaction or as a subagent.</summary>
    public sealed record ContextStarted : HookEvent;

    /// <summary>The agent hands a task to a subagent.</summary>
    /// <param name="Prompt">The task.</param>
    /// <param name="SharesId">Whether the client reports the subagent's events as those of the parent.</param>
    public sealed record Delegated(string Prompt, bool SharesId) : HookEvent;

    /// <summary>A subagent has finished.</summary>
    public sealed record Returned : HookEvent;

    /// <summary>A tool is about to run.</summary>
    public sealed record ToolRequested(ToolAttempt Attempt, AgentAction Action) : HookEvent;

    /// <summary>One of the agent's own tools has run. <c>IsError</c> is the client's opinion.</summary>
    public sealed record ToolFinished(ToolAttempt Attempt, string Output, bool IsError) : HookEvent
    {
        /// <summary>A line of the output that a lesson holds word for word, if the exit code is hidden. Otherwise null.</summary>
        public string? KnownLine { get; init; }
    }

    /// <summary>A Hyperspace tool returned a result or an error that already contains the relevant lessons.</summary>
    /// <param name="ShortIds">The short IDs of the lessons in the result.</param>
    /// <param name="IsReport">Whether the agent called <c>report_outcome</c> or <c>remember</c> successfully.</param>
    public sealed record LessonsReceived(IReadOnlyList<string> ShortIds, bool IsReport) : HookEvent;
}
