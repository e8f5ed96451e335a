using Hyperspace.Libp2p.Traffic;

namespace Hyperspace.Libp2p.GossipSub;

/// <summary>Reports GossipSub's bytes to the switch's traffic meter. Messages count under their topic's label.</summary>
internal sealed class GossipTraffic(ISwitch network, GossipSubOptions options)
{
    private const string ControlLabel = "gossip/control";

    // The largest tag and length of a message inside an RPC.
    private const int MessageFieldBytes = 4;

    public void CountSent(SignedMessage message) => Count(options.GetTrafficLabel(message.Topic), message.Encoded.Length, 0);

    public void CountSentControl(int bytes) => Count(ControlLabel, bytes, 0);

    public void CountReceived(InboundBatch batch)
    {
        var controlBytes = batch.Bytes;
        foreach (var rpc in batch.Rpcs)
        {
            foreach (var message in rpc.Messages ?? [])
            {
                Count(options.GetTrafficLabel(message.Topic), 0, message.Encoded.Length);
                controlBytes -= message.Encoded.Length + MessageFieldBytes;
            }
        }

        if (controlBytes > 0)
        {
            Count(ControlLabel, 0, controlBytes);
        }
    }

    private void Count(string label, int sent, int received) => network.Traffic?.Count(network.Traffic.GetAccount(label), TrafficKind.Served, sent, received);
}
