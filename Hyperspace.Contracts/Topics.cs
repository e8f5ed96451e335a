namespace Hyperspace.Contracts;

/// <summary>The gossip topic names that all peers use.</summary>
public static class Topics
{
    /// <summary>
    /// The prefix of the topics on which providers announce changes to their capabilities. Only peers that use a provider subscribe to its topic.
    /// </summary>
    public const string CapabilitiesPrefix = "hyperspace/capabilities/";

    /// <summary>The prefix of the trajectory topics.</summary>
    public const string TrajectoriesPrefix = "hyperspace/trajectories/";

    /// <summary>The task type under which the outline of a run is published if the run's own task type is not public.</summary>
    public const string UntypedTaskType = "untyped";

    /// <summary>The prefix of the settlement topics. It is not a topic itself.</summary>
    public const string Settlements = "hyperspace/settlements";

    /// <summary>The prefix of the reputation topics. It is not a topic itself.</summary>
    public const string Reputation = "hyperspace/reputation";

    /// <summary>
    /// The prefix of the topics on which note authors announce changes to their replica rings. The subscribers are the peers that store an author's public
    /// notes.
    /// </summary>
    public const string Memory = "hyperspace/crdt/sync/memory";

    /// <summary>The prefix of the topics on which tasks are offered.</summary>
    public const string TasksPrefix = "hyperspace/tasks/";

    /// <summary>Returns the topic on which tasks of the given type are offered.</summary>
    public static string Tasks(string taskType) => TasksPrefix + taskType;

    /// <summary>Returns the capability topic of a peer.</summary>
    public static string CapabilitiesFor(string peerId) => CapabilitiesPrefix + peerId;

    /// <summary>Returns the topic on which an author announces changes to its replica ring.</summary>
    public static string MemoryFor(string author) => $"{Memory}/{author}";

    /// <summary>Returns the trajectory topic of a task type.</summary>
    public static string Trajectories(string taskType) => TrajectoriesPrefix + taskType;

    /// <summary>Returns the task type of a trajectory topic or a task topic, or null for any other topic.</summary>
    public static string? FindTaskType(string topic) =>
        Array.Find([TrajectoriesPrefix, TasksPrefix], prefix => topic.StartsWith(prefix, StringComparison.Ordinal)) is { } found ? topic[found.Length..] : null;

    /// <summary>Returns the topic for ratings of a peer.</summary>
    public static string ReputationFor(string peerId) => $"{Reputation}/{peerId}";

    /// <summary>Returns the topic for the settlements of one settlement period (round).</summary>
    public static string SettlementsFor(string round) => $"{Settlements}/{round}";
}
