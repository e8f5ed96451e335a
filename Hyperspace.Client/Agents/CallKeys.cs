namespace Hyperspace.Client.Agents;

/// <summary>Links the idempotency keys of calls to their runs, so that an erasure finds the stored results. This type is thread-safe.</summary>
internal sealed class CallKeys
{
    private const int MaxKeys = 10_000;
    private readonly Lock _gate = new();
    private readonly List<KeyedCall> _unclaimed = [];

    // A server can repeat call IDs, so a claimed key can still belong to another run.
    private readonly List<KeyedCall> _claimed = [];

    /// <summary>The number of keys so far.</summary>
    public long Count { get; private set; }

    public string Create(ObservedCall execution)
    {
        lock (_gate)
        {
            Add(_unclaimed, new(Transport.PreparedCall.NewCallKey(), Count++, execution));
            return _unclaimed[^1].Key;
        }
    }

    /// <summary>Returns every key from <paramref name="firstIndex"/> on that may belong to a run's calls.</summary>
    public List<string> Claim(IEnumerable<ObservedCall> calls, long firstIndex)
    {
        lock (_gate)
        {
            var candidates = _claimed.Concat(_unclaimed).Where(entry => entry.Index >= firstIndex).ToList();
            var found = calls.SelectMany(call => Find(candidates, call)).ToList();
            foreach (var entry in found.Where(_unclaimed.Remove))
            {
                Add(_claimed, entry);
            }

            return found.ConvertAll(entry => entry.Key);
        }
    }

    // Only the request itself tells apart the equal calls of concurrent runs.
    private static List<KeyedCall> Find(List<KeyedCall> entries, ObservedCall call)
    {
        var named = entries.FindAll(entry => entry.Execution.Name == call.Name);
        var own = named.FindAll(entry => call.Request is not null && entry.Execution.Request == call.Request);
        return own.Count > 0 ? own : named.FindAll(entry => entry.Execution.HasUniqueId ? entry.Execution.Id == call.Id : entry.Execution.Input == call.Input);
    }

    private static void Add(List<KeyedCall> entries, KeyedCall entry)
    {
        entries.RemoveRange(0, Math.Max(0, entries.Count + 1 - MaxKeys));
        entries.Add(entry);
    }

    private sealed record KeyedCall(string Key, long Index, ObservedCall Execution);
}
