namespace Hyperspace.Libp2p.GossipSub;

/// <summary>The peers and topics that a router knows.</summary>
internal sealed class GossipTopology
{
    /// <summary>The connected peers.</summary>
    public Dictionary<PeerId, PeerState> Peers { get; } = [];

    /// <summary>The topics that this peer or a connected peer uses.</summary>
    public Dictionary<string, TopicState> Topics { get; } = [];

    /// <summary>The topics that this peer subscribes to.</summary>
    public List<TopicState> Joined { get; } = [];

    public TopicState GetOrAddTopic(string name)
    {
        if (!Topics.TryGetValue(name, out var topic))
        {
            topic = new TopicState(name);
            Topics[name] = topic;
        }

        return topic;
    }

    public void DropIfUnused(TopicState topic)
    {
        if (topic.IsUnused)
        {
            Topics.Remove(topic.Name);
        }
    }
}
