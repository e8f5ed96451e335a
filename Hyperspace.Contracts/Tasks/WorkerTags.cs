namespace Hyperspace.Contracts.Tasks;

/// <summary>The tags used to discover worker tools.</summary>
public static class WorkerTags
{
    /// <summary>The tag that every worker has.</summary>
    public const string Agent = "agent";

    /// <summary>The tag that every A2A agent has.</summary>
    public const string A2a = "a2a";

    /// <summary>The prefix of the tag that names a worker's task type. The task type follows the prefix.</summary>
    public const string TypePrefix = "task.";

    /// <summary>Returns the task type that a tool's tags name, or null if there is none.</summary>
    public static string? FindType(IEnumerable<string> tags) =>
        tags.FirstOrDefault(tag => tag.StartsWith(TypePrefix, StringComparison.Ordinal))?[TypePrefix.Length..];
}
