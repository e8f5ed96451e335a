namespace Hyperspace.Contracts.Tasks;

/// <summary>The tags used to discover worker tools.</summary>
public static class WorkerTags
{
    /// <summary>The tag that every worker has.</summary>
    public const string Agent = "agent";

    /// <summary>The prefix that, followed by a task type, tags the workers for that type.</summary>
    public const string TypePrefix = "task.";
}
