using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Queueing;

/// <summary>
/// The latest items whose steps ran and failed for good. Bad items and an outage look alike, but an item that fails again in a later task is probably bad.
/// Times are durations since the queue started.
/// </summary>
internal sealed class FailedItems
{
    private readonly BoundedDictionary<object, TimeSpan?> _retriedAt = new(QueueLimits.MaxRememberedItems);

    /// <summary>Returns the time at which a new step began to retry the work's item, or null if the item has not failed in an earlier step.</summary>
    public TimeSpan? GetRetriedAt(QueuedWork work) => work.Item is { } item ? _retriedAt.GetValueOrDefault(item) : null;

    /// <summary>Records that work starts to wait.</summary>
    public void OnEntered(QueuedWork work, TimeSpan now)
    {
        if (work is { IsRepeat: false, Item: { } item } && _retriedAt.ContainsKey(item))
        {
            _retriedAt[item] = now;
        }
    }

    /// <summary>Records that work has run, and failed for good.</summary>
    public void Add(QueuedWork work)
    {
        if (work.Item is { } item)
        {
            _retriedAt.TryAdd(item, null);
        }
    }

    /// <summary>Records that work has succeeded.</summary>
    public void Remove(QueuedWork work)
    {
        if (work.Item is { } item)
        {
            _retriedAt.Remove(item);
        }
    }
}
