namespace Hyperspace.Contracts.Tasks;

/// <summary>The tags used to discover worker tools.</summary>
public static class WorkerTags
{
    /// <summary>The tag that every worker has.</summary>
    public const string Agent = "agent";

    /// <summary>The prefix of the tag that names a worker's task type. The task type follows the prefix.</summary>
    public const string TypePrefix = "task.";
}
