namespace Hyperspace.Actors.Learning.Runs;

/// <summary>Lists the examples that changed on disk. Readers collect them, so gossip starts no idle task type's actor. This type is thread-safe.</summary>
internal sealed class ExampleChanges
{
    /// <summary>The number of changes after which a task type's examples are selected again.</summary>
    public const int MaxChanges = 256;

    private readonly Lock _gate = new();
    private readonly Dictionary<string, HashSet<string>> _watched = [];
    private HashSet<string> _staleTaskTypes = [];

    /// <summary>Notes that a run was added, rated or deleted. Call it after the commit.</summary>
    public void Add(string taskType, string id, bool isTrusted)
    {
        lock (_gate)
        {
            _staleTaskTypes.UnionWith(isTrusted ? [taskType] : []);
            if (_watched.TryGetValue(taskType, out var ids) && ids.Add(id) && ids.Count > MaxChanges)
            {
                _watched.Remove(taskType);
            }
        }
    }

    /// <summary>Returns the IDs of a task type's changes since the last call, or null if they are unknown.</summary>
    public HashSet<string>? Take(string taskType)
    {
        lock (_gate)
        {
            _watched.Remove(taskType, out var ids);
            _watched[taskType] = [];
            return ids;
        }
    }

    /// <summary>Stops listing a task type's changes until the next <see cref="Take"/>.</summary>
    public void Forget(string taskType)
    {
        lock (_gate)
        {
            _watched.Remove(taskType);
        }
    }

    /// <summary>Returns the task types whose trusted runs changed since the last call.</summary>
    public HashSet<string> TakeTaskTypes()
    {
        lock (_gate)
        {
            return Interlocked.Exchange(ref _staleTaskTypes, []);
        }
    }
}
