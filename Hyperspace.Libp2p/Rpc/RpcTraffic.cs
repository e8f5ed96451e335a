using System.Collections.Concurrent;
using Hyperspace.Libp2p.Traffic;

namespace Hyperspace.Libp2p.Rpc;

/// <summary>Counts an RPC's bytes under its method family, which is the part of the method name before the first dot.</summary>
internal static class RpcTraffic
{
    private const int MaxCachedMethods = 256;

    private static readonly ConcurrentDictionary<string, string> Labels = new(StringComparer.Ordinal);

    /// <summary>Assigns a call's stream to the account of its method. The method must be a known method, not untrusted input.</summary>
    public static void CountAs(this IPeerStream stream, TrafficMeter? meter, string method, TrafficKind kind) =>
        stream.CountAs(meter?.GetAccount(GetLabel(method)), kind);

    private static string GetLabel(string method)
    {
        if (Labels.TryGetValue(method, out var label))
        {
            return label;
        }

        label = "rpc/" + method.Split('.')[0];
        return Labels.Count < MaxCachedMethods ? Labels.GetOrAdd(method, label) : label;
    }
}
