using System.Collections.Concurrent;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>
/// The task types whose names strangers may learn, because they are public already. Any other name is the user's text. This type is thread-safe.
/// </summary>
internal sealed class PublicTaskTypes(IPublicTools tools)
{
    private readonly ConcurrentDictionary<string, bool> _followed = new(StringComparer.Ordinal);

    /// <summary>Adds a task type that the user has published or followed.</summary>
    public void Add(string taskType) => _followed[taskType] = true;

    /// <summary>Returns whether the user has published or followed a task type, or a built-in tool, a public tool or a public worker has its name.</summary>
    public bool Contains(string taskType) => _followed.ContainsKey(taskType) || tools.HasName(taskType) || tools.HasName(WorkerTags.TypePrefix + taskType);
}
