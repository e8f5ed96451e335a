using Hyperspace.Actors.Learning.Lessons.Triggers;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Learning.Delivery;

/// <summary>A moment at which a reader receives lessons. <see cref="DeliveryRule"/> has one row for each.</summary>
public abstract record Occasion
{
    private Occasion() { }

    /// <summary>The task type whose derived lessons the reader may receive.</summary>
    internal string DerivedFrom =>
        this switch
        {
            OfferedTools offer => offer.TaskType,
            Run run => run.TaskType,
            WorkerTask task => task.TaskType,
            Context context => context.TaskType,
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

    /// <summary>A model is offered tools. Selects the lessons about them, then those of the task type. It uses only indexes, and no embedding.</summary>
    /// <param name="Tools">The tools' names, or the IDs of network tools.</param>
    /// <param name="TaskType">The normalized task type, or null to select only by the tools.</param>
    /// <param name="Task">The task, whose words choose among the lessons if not all of them fit.</param>
    /// <param name="Signatures">The signature of each tool whose parameters are known.</param>
    public sealed record OfferedTools(
        IReadOnlyList<string> Tools,
        string? TaskType = null,
        string? Task = null,
        IReadOnlyDictionary<string, string>? Signatures = null
    ) : Occasion;

    /// <summary>An MCP client finds or calls a network tool. Selects the lessons that declare the tool.</summary>
    /// <param name="Id">The tool's ID.</param>
    /// <param name="Status">The HTTP status code of a failed call, to select the lessons that quote this failure instead.</param>
    public sealed record NetworkTool(string Id, string? Status = null) : Occasion;

    /// <summary>A worker receives a task.</summary>
    public sealed record WorkerTask(string TaskType, string Message) : Occasion;

    /// <summary>A program asks for the playbook or the context of a task type.</summary>
    public sealed record Context(string TaskType) : Occasion;

    /// <summary>An agent starts a run. Selects its task type's lessons from feedback, in an order that changes only with them.</summary>
    public sealed record Run(string TaskType) : Occasion;

    /// <summary>The reflector draws lessons about some tools, or about none. Selects a task type's lessons in all stages, so that it repeats none.</summary>
    public sealed record Reflection(string TaskType, IReadOnlyList<string> Tools, IReadOnlyDictionary<string, string>? Signatures = null) : Occasion;

    /// <summary>An agent or a person searches.</summary>
    public sealed record Recall(string Query, string? TaskType = null) : Occasion;

    /// <summary>A program follows the lessons created since a time, oldest first.</summary>
    public sealed record Feed(string? TaskType, DateTimeOffset Since, IReadOnlySet<string> KnownIds) : Occasion;
}
