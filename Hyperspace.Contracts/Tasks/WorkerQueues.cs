namespace Hyperspace.Contracts.Tasks;

/// <summary>Names the queues of connected programs. A worker's queue is its task type. A tool's queue has a prefix that no task type can have.</summary>
public static class WorkerQueues
{
    private const string ToolPrefix = "tool:";
    private const string ModelPrefix = "session-model.";

    /// <summary>Returns the queue of a model that serves one session. Unlike other queues of tasks, it names no task type.</summary>
    public static string ForModel(string hash) => ModelPrefix + hash;

    /// <summary>Returns whether a queue is one of <see cref="ForModel"/>.</summary>
    public static bool IsModel(string queue) => queue.StartsWith(ModelPrefix, StringComparison.Ordinal);

    /// <summary>Returns the queue of the tool or worker that is registered under a name.</summary>
    public static string ForTool(string name) =>
        name.StartsWith(WorkerTags.TypePrefix, StringComparison.Ordinal) ? name[WorkerTags.TypePrefix.Length..] : ToolPrefix + name;

    /// <summary>Returns whether a queue holds tool calls instead of tasks.</summary>
    public static bool HoldsCalls(string queue) => queue.StartsWith(ToolPrefix, StringComparison.Ordinal);

    /// <summary>Returns the name under which a queue's tool or worker is registered.</summary>
    public static string GetToolName(string queue) => HoldsCalls(queue) ? queue[ToolPrefix.Length..] : WorkerTags.TypePrefix + queue;
}
