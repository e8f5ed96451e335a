using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Network.Access;

/// <summary>
/// The tool calls that tenants recently made through this peer. A token's run rates a tool only by such a call, and each call serves one run. A call that is
/// forgotten, as after a restart, rates nothing. This type is thread-safe.
/// </summary>
internal sealed class ObservedCalls
{
    private const int MaxTools = 4096;
    private const int MaxCallsPerTool = 256;

    // Each call has the ID of the run that claimed it, or null.
    private readonly BoundedDictionary<(string Tenant, string Tool), List<string?>> _calls = new(MaxTools);

    /// <summary>Adds a call that a tool has served or failed.</summary>
    public void Add(string tenant, string tool)
    {
        lock (_calls)
        {
            _calls.TryAdd((tenant, tool), []);
            var calls = _calls[(tenant, tool)];
            calls.Add(null);
            if (calls.Count > MaxCallsPerTool)
            {
                calls.RemoveAt(0);
            }
        }
    }

    /// <summary>Returns those of a run's calls, given by their tools' IDs, that the tenant made. A run that is recorded again keeps its calls.</summary>
    public string[] Claim(string tenant, string runId, IEnumerable<string> tools)
    {
        lock (_calls)
        {
            return [.. tools.GroupBy(tool => tool).SelectMany(same => same.Take(Claim(_calls.GetValueOrDefault((tenant, same.Key), []), runId, same.Count())))];
        }
    }

    private static int Claim(List<string?> calls, string runId, int wanted)
    {
        var claimed = calls.Count(owner => owner == runId);
        for (; claimed < wanted && calls.IndexOf(null) is >= 0 and var free; claimed++)
        {
            calls[free] = runId;
        }

        return claimed;
    }
}
