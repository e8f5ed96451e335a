namespace Hyperspace.Client.Agents;

/// <summary>A call to a tool of the network, with its idempotency key.</summary>
internal sealed class KeyedCall(ObservedCall execution)
{
    public string Key { get; } = PreparedCall.NewCallKey();

    public ObservedCall Execution { get; set; } = execution;
}

/// <summary>Links the idempotency keys of calls to their runs, so that an erasure finds the stored results. This type is thread-safe.</summary>
internal sealed class CallKeys
{
    private const int MaxUnclaimed = 10_000;
    private readonly Lock _gate = new();
    private readonly List<KeyedCall> _unclaimed = [];

    public KeyedCall Create(ObservedCall execution)
    {
        lock (_gate)
        {
            _unclaimed.RemoveRange(0, Math.Max(0, _unclaimed.Count + 1 - MaxUnclaimed));
            _unclaimed.Add(new(execution));
            return _unclaimed[^1];
        }
    }

    /// <summary>Takes one key for each of a run's calls. A run that went on after a flush keeps its earlier keys.</summary>
    public List<KeyedCall> Claim(IEnumerable<ObservedCall> calls, List<KeyedCall> earlier)
    {
        lock (_gate)
        {
            List<KeyedCall> unmatched = [.. earlier];
            return [.. earlier, .. calls.Where(call => Take(unmatched, call) is null).Select(call => Take(_unclaimed, call)).OfType<KeyedCall>()];
        }
    }

    private static KeyedCall? Take(List<KeyedCall> entries, ObservedCall call)
    {
        var execution = call.FindExecution(entries.Select(entry => entry.Execution));
        return entries.Find(entry => entry.Execution == execution) is { } found && entries.Remove(found) ? found : null;
    }
}
