using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Contracts.SelfImproving;

/// <summary>The agent whose run a framework adapter records.</summary>
/// <param name="Model">The name of the agent's model. By default, only this model reflects on the run.</param>
/// <param name="Tools">The names of the tools that the model was offered.</param>
public sealed record AdapterRun(string Model, IReadOnlyList<string> Tools)
{
    /// <summary>The ID that the application chose for the run, or null for a random one.</summary>
    public string? RunId { get; init; }

    /// <summary>The time at which the run began by the application's clock, or null.</summary>
    public DateTimeOffset? StartedAt { get; init; }

    /// <summary>The settings with which the gateway reflects on the run, or null if it did not serve the run.</summary>
    public string? GatewaySettings { get; init; }

    /// <summary>Whether the agent read the lessons of a task's caller outside the circle.</summary>
    public bool HasOutsideLessons { get; init; }

    /// <summary>Whether the run answered a task that this peer's Review page offers instead.</summary>
    public bool IsReviewedAsTask { get; init; }

    /// <summary>Whether an error ended the run.</summary>
    public bool HasCrashed { get; init; }

    /// <summary>Whether the run is its conversation's first, if <see cref="Conversation"/> is derived from that start. Otherwise null.</summary>
    public bool? IsOpening { get; init; }

    /// <summary>An ID that is equal for all runs of one conversation, or null.</summary>
    public string? Conversation { get; init; }

    /// <summary>The <see cref="ToolSignature"/> of each tool whose parameters are known, or null.</summary>
    public IReadOnlyDictionary<string, string>? Signatures { get; init; }

    /// <summary>The agent's system prompt without lessons, or null.</summary>
    public string? SystemPrompt { get; init; }

    /// <summary>The recent turns of both sides, oldest first. Each starts with "user: " or "assistant: ".</summary>
    public IReadOnlyList<string> Turns { get; init; } = [];

    /// <summary>The idempotency keys of the run's calls to the network's tools.</summary>
    public IReadOnlyList<string> CallKeys { get; init; } = [];
}

/// <summary>A message for the actor that draws lessons from this peer's runs.</summary>
public interface IReflectionMessage : ITaskTypeMessage;

/// <summary>Commands by which an adapter lends its model to the peer. Any command can be answered with a <see cref="Refusal"/>.</summary>
public static class ReflectionCommands
{
    /// <summary>Requests a prompt about the new failures in one model's runs. Replies with <see cref="ReflectionBegun"/>.</summary>
    public sealed record Begin(string TaskType, string Model) : ScopedCommand, IReflectionMessage
    {
        /// <summary>Whether the adapter asks again soon, so that a batch can grow first.</summary>
        public bool IsBackground { get; init; }

        /// <summary>The ID of a person's job that pays for the model and waits for its lessons, or null for an adapter.</summary>
        public string? Job { get; init; }

        /// <summary>The system prompt with which the job's tasks were answered, or null.</summary>
        public string? JobPrompt { get; init; }

        /// <summary>Whether the job's wait after failed reflections ends.</summary>
        public bool IsRetry { get; init; }
    }

    /// <summary>Ends the wait after failed reflections on feedback, and withdraws the lent prompts. Replies with <c>Done</c>.</summary>
    public sealed record Retry(string TaskType) : ScopedCommand, IReflectionMessage;

    /// <summary>Submits the model's answer, or null if it failed, and the tokens used, if known. Replies with <see cref="ReflectionEnded"/>.</summary>
    public sealed record End(string Id, string? Answer, int? Tokens) : ScopedCommand, IReflectionMessage
    {
        /// <summary>The input tokens that the provider reported, or null.</summary>
        public int? InputTokens { get; init; }

        /// <summary>Whether the output limit or the model's context ended the answer.</summary>
        public bool IsCutOff { get; init; }

        /// <summary>The provider's error, or null.</summary>
        public string? Error { get; init; }

        /// <summary>Whether the peer has removed the key from the error. Any other error can hold a secret, so it is only classified.</summary>
        public bool HasNoKey { get; init; }

        /// <summary>The time for which the provider asks to wait, or null.</summary>
        public TimeSpan? RetryAfter { get; init; }

        /// <summary>The HTTP status of the failed request, or null.</summary>
        public int? Status { get; init; }

        /// <summary>The <see cref="Inference.ModelError.Code"/> of the failed request, or null.</summary>
        public string? Code { get; init; }

        /// <summary>The task type with which the ID starts. Any other ID goes to the default task type, which does not know it.</summary>
        public string TaskType => Id.Split(':') is [var name, _] && TaskTypes.IsTaskType(name) && Scope.Allows(name) ? name : TaskTypes.Default;
    }
}

/// <summary>A prompt, its limit of output tokens and an optional notice for the developer. The ID and the prompt are null if there is nothing to do.</summary>
public sealed record ReflectionBegun(string? Id, string? Prompt, int MaxTokens, string? Notice)
{
    /// <summary>Whether a job gets no prompt because another model is reading the feedback.</summary>
    public bool IsBusy { get; init; }
}

/// <summary>The lessons that were saved from a model's answer, and the reason for each rejection.</summary>
public sealed record ReflectionEnded(IReadOnlyList<LessonInfo> Lessons, IReadOnlyList<string> Rejected)
{
    /// <summary>Whether the answer was not in the requested format.</summary>
    public bool IsUnreadable { get; init; }
}
