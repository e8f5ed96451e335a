using Hyperspace.Actors.Network.Access;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Traffic;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>Classifies this peer's RPC methods and gossip topics for the traffic meter and <c>--max-traffic</c>.</summary>
internal static class TrafficPolicy
{
    private const string TopicPrefix = "hyperspace/";

    private static readonly (string Prefix, string Label)[] TopicLabels =
    [
        .. from family in (string[])["capabilities", "trajectories", "settlements", "reputation", "matrix", "crdt", "tasks"]
        select (TopicPrefix + family, "gossip/" + family),
    ];

    /// <summary>
    /// Classifies an RPC's traffic. Calls, payments, circle traffic and all traffic with trusted peers are exempt from the traffic cap. Capability requests
    /// and this peer's own memory recalls are also exempt. Everything else is background traffic.
    /// </summary>
    public static TrafficKind GetKind(IPeerDirectory? directory, PeerId peer, string method, bool isInbound) =>
        GetService(method) switch
        {
            "tool" or "model" or "channel" or "task" or "file" => TrafficKind.Call,
            "circle" or "capabilities" or "settlement" => TrafficKind.Exempt,
            _ when !isInbound && method == Contracts.RpcMethods.MemoryRecall => TrafficKind.Exempt,
            _ when directory is not null && directory.IsKnown(peer.ToString()) => TrafficKind.Exempt,
            _ => isInbound ? TrafficKind.Served : TrafficKind.Own,
        };

    /// <summary>Returns the label of a topic's family. Remote peers choose topic names, so unknown topics share one label.</summary>
    public static string GetTopicLabel(string topic)
    {
        foreach (var (prefix, label) in TopicLabels)
        {
            if (topic.StartsWith(prefix, StringComparison.Ordinal))
            {
                return label;
            }
        }

        return "gossip/other";
    }

    private static ReadOnlySpan<char> GetService(string method) => method.AsSpan(0, Math.Max(0, method.IndexOf('.', StringComparison.Ordinal)));
}
