using Hyperspace.Actors.Learning.Lessons.Triggers;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Learning.Delivery;

/// <summary>A moment at which a reader receives lessons. <see cref="DeliveryRule"/> has one row for each.</summary>
public abstract record Occasion
{
    private Occasion() { }

    /// <summary>The task type of the reader, which receives only its derived lessons and is bound by its freeze.</summary>
    internal string DerivedFrom =>
        this switch
        {
            Run run => run.TaskType,
            Reflection reflection => reflection.TaskType,
            Recall recall => recall.TaskType,
            Feed feed => feed.TaskType,
            _ => null,
        } ?? TaskTypes.Default;

    /// <summary>A context starts to work in a project, on a task that may be unknown.</summary>
    public sealed record Opening(string? Task) : Occasion;

    /// <summary>The user has submitted a prompt.</summary>
    public sealed record Prompt(string Text) : Occasion;

    /// <summary>A command or tool has failed.</summary>
    public sealed record Failure(string Output, string? Command) : Occasion;

    /// <summary>An action is about to run. Selects the lessons that stop it.</summary>
    public sealed record Denial(AgentAction Action) : Occasion;

    /// <summary>An action runs. Selects all lessons whose triggers it fires, as advice.</summary>
    public sealed record Triggered(AgentAction Action) : Occasion;

    /// <summary>An MCP client finds or calls a network tool. Selects the lessons that declare the tool.</summary>
    /// <param name="Id">The tool's ID.</param>
    /// <param name="Status">The HTTP status code of a failed call, to select the lessons that quote this failure instead.</param>
    public sealed record NetworkTool(string Id, string? Status = null) : Occasion;

    /// <summary>An agent starts a run. <see cref="ContextBuilder"/> builds its lessons.</summary>
    /// <param name="TaskType">The normalized task type.</param>
    /// <param name="Task">The task, which chooses among the lessons if not all of them fit.</param>
    /// <param name="Tools">The names or IDs of the agent's tools, or null if they are unknown. It then receives its task type's lessons about any tool.</param>
    /// <param name="Signatures">The signature of each tool whose parameters are known.</param>
    public sealed record Run(string TaskType, string? Task = null, IReadOnlyList<string>? Tools = null, IReadOnlyDictionary<string, string>? Signatures = null)
        : Occasion
    {
        /// <summary>The agent's system prompt, which can hold the task, or null.</summary>
        public string? SystemPrompt { get; init; }

        /// <summary>The user's messages, if the agent can place lessons beside them. Otherwise null.</summary>
        public IReadOnlyList<string>? Messages { get; init; }

        /// <summary>The lessons of the task that the agent does as a worker, or null.</summary>
        public AssignedLessons? Assignment { get; init; }

        /// <summary>The caller's token budget, or null.</summary>
        public int? MaxTokens { get; init; }

        /// <summary>The caller's maximum number of lessons, or null.</summary>
        public int? MaxLessons { get; init; }

        /// <summary>Whether the task may be embedded to choose among lessons. Middleware and workers wait for no model.</summary>
        public bool UsesMeaning { get; init; }
    }

    /// <summary>The reflector draws lessons about some tools, or about none. Selects a task type's lessons in all stages, so that it repeats none.</summary>
    public sealed record Reflection(string TaskType, IReadOnlyList<string> Tools, IReadOnlyDictionary<string, string>? Signatures = null) : Occasion;

    /// <summary>An agent or a person searches.</summary>
    public sealed record Recall(string Query, string? TaskType = null) : Occasion;

    /// <summary>A program follows the lessons created since a time, oldest first.</summary>
    public sealed record Feed(string? TaskType, DateTimeOffset Since, IReadOnlySet<string> KnownIds) : Occasion;
}
