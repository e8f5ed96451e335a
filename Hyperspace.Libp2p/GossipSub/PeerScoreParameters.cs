using System.Net;

namespace Hyperspace.Libp2p.GossipSub;

/// <summary>
/// The weights and thresholds for peer scoring (libp2p/specs gossipsub-v1.1). The defaults match js-libp2p, except for <see cref="DefaultTopic"/>,
/// <see cref="ColocationWhitelist"/> and <see cref="MaxRetained"/>.
/// </summary>
public sealed record PeerScoreParameters
{
    /// <summary>The score below which a peer receives no gossip and its IHAVE and IWANT are ignored.</summary>
    public double GossipThreshold { get; init; } = -10;

    /// <summary>The score below which a peer no longer receives the messages that this node publishes by flood publishing or fanout.</summary>
    public double PublishThreshold { get; init; } = -50;

    /// <summary>The score below which all RPCs from a peer are ignored.</summary>
    public double GraylistThreshold { get; init; } = -80;

    /// <summary>The minimum score that a peer needs for the peer suggestions in its PRUNE messages to be used (peer exchange).</summary>
    public double AcceptPxThreshold { get; init; } = 10;

    /// <summary>
    /// The threshold for opportunistic grafting. If the median score of a mesh's peers falls below this value, better-scoring peers are added to the mesh.
    /// </summary>
    public double OpportunisticGraftThreshold { get; init; } = 20;

    /// <summary>The score parameters (P1 to P4) for individual topics, keyed by topic name.</summary>
    public IReadOnlyDictionary<string, TopicScoreParameters> Topics { get; init; } = new Dictionary<string, TopicScoreParameters>();

    /// <summary>
    /// The score parameters for topics that are not configured individually. By default, these parameters enable only the penalty for invalid messages (P4),
    /// which therefore applies in every topic.
    /// </summary>
    public TopicScoreParameters DefaultTopic { get; init; } = TopicScoreParameters.InvalidMessagesOnly;

    /// <summary>The maximum amount that all topics together can contribute to a peer's score (P1 to P4), or 0 for no limit.</summary>
    public double TopicScoreCap { get; init; } = 10;

    /// <summary>P5: the weight of <see cref="AppSpecificScore"/>.</summary>
    public double AppSpecificWeight { get; init; } = 10;

    /// <summary>
    /// P5: a function that returns the application's score for a peer. Called when the peer connects and once per decay interval. The function must return
    /// quickly and take no locks.
    /// </summary>
    public Func<PeerId, double>? AppSpecificScore { get; init; }

    /// <summary>
    /// P6: the weight of the penalty for sharing an IP address. The penalty grows quadratically with the number of peers above the threshold. The weight must
    /// not be positive.
    /// </summary>
    public double ColocationWeight { get; init; } = -5;

    /// <summary>P6: the number of peers that can share an IP address without a penalty.</summary>
    public int ColocationThreshold { get; init; } = 10;

    /// <summary>
    /// P6: the networks whose peers are not penalized for sharing an IP address. Defaults to the loopback ranges, which remote peers cannot connect from.
    /// </summary>
    public IReadOnlyList<IPNetwork> ColocationWhitelist { get; init; } = [IPNetwork.Parse("127.0.0.0/8"), IPNetwork.Parse("::1/128")];

    /// <summary>
    /// P7: the weight of the penalty for misbehavior. The penalty grows quadratically with the number of violations above the threshold. The weight must not be
    /// positive.
    /// </summary>
    public double BehaviourWeight { get; init; } = -10;

    /// <summary>P7: the number of violations that a peer may accumulate before the penalty for misbehavior lowers its score.</summary>
    public double BehaviourThreshold { get; init; }

    /// <summary>P7: the decay factor per decay interval.</summary>
    public double BehaviourDecay { get; init; } = 0.2;

    /// <summary>The interval between counter decays.</summary>
    public TimeSpan DecayInterval { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The value below which a decayed counter is reset to zero.</summary>
    public double DecayToZero { get; init; } = 0.1;

    /// <summary>How long a peer's penalties are remembered after that peer disconnects.</summary>
    public TimeSpan RetainScore { get; init; } = TimeSpan.FromHours(1);

    /// <summary>The maximum number of disconnected peers whose penalties are retained. The peer that disconnected earliest is evicted first.</summary>
    public int MaxRetained { get; init; } = 10_000;

    /// <summary>Returns the score parameters of a topic.</summary>
    internal TopicScoreParameters ForTopic(string topic) => Topics.TryGetValue(topic, out var configured) ? configured : DefaultTopic;
}

/// <summary>
/// The score parameters (P1 to P4) of one topic. The defaults are those that js-libp2p uses for an explicitly configured topic. A weight of 0 disables the
/// corresponding score component.
/// </summary>
public sealed record TopicScoreParameters
{
    /// <summary>Parameters that disable all of a topic's score components except the penalty for invalid messages (P4), which has its full weight.</summary>
    public static TopicScoreParameters InvalidMessagesOnly { get; } =
        new()
        {
            TopicWeight = 1,
            TimeInMeshWeight = 0,
            FirstDeliveriesWeight = 0,
            MeshDeliveriesWeight = 0,
            MeshFailureWeight = 0,
        };

    /// <summary>The weight of the topic in the total score.</summary>
    public double TopicWeight { get; init; } = 0.5;

    /// <summary>P1: the weight of the time in the mesh. Must not be negative.</summary>
    public double TimeInMeshWeight { get; init; } = 1;

    /// <summary>P1: the unit in which the time in the mesh is counted.</summary>
    public TimeSpan TimeInMeshQuantum { get; init; } = TimeSpan.FromMilliseconds(1);

    /// <summary>P1: the cap on the scored time in the mesh, in time quanta.</summary>
    public double TimeInMeshCap { get; init; } = 3600;

    /// <summary>P2: the weight of the reward for being the first peer to deliver a message. Must not be negative.</summary>
    public double FirstDeliveriesWeight { get; init; } = 1;

    /// <summary>P2: the decay factor per decay interval.</summary>
    public double FirstDeliveriesDecay { get; init; } = 0.5;

    /// <summary>P2: the maximum number of first deliveries that count.</summary>
    public double FirstDeliveriesCap { get; init; } = 2000;

    /// <summary>
    /// P3: the weight of the penalty for a mesh peer that delivers fewer messages than expected. The penalty is the square of the shortfall. The weight must
    /// not be positive.
    /// </summary>
    public double MeshDeliveriesWeight { get; init; } = -1;

    /// <summary>P3: the decay factor per decay interval.</summary>
    public double MeshDeliveriesDecay { get; init; } = 0.5;

    /// <summary>P3: the maximum number of mesh deliveries that count.</summary>
    public double MeshDeliveriesCap { get; init; } = 100;

    /// <summary>P3: the number of messages that a mesh peer is expected to deliver.</summary>
    public double MeshDeliveriesThreshold { get; init; } = 20;

    /// <summary>P3: the time after a message is accepted during which a duplicate still counts as a mesh delivery.</summary>
    public TimeSpan MeshDeliveriesWindow { get; init; } = TimeSpan.FromMilliseconds(10);

    /// <summary>P3: how long a peer must be in the mesh before it can be penalized for delivering too few messages.</summary>
    public TimeSpan MeshDeliveriesActivation { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// P3b: the weight of the penalty for a peer that left the mesh after delivering fewer messages than expected. The weight must not be positive.
    /// </summary>
    public double MeshFailureWeight { get; init; } = -1;

    /// <summary>P3b: the decay factor per decay interval.</summary>
    public double MeshFailureDecay { get; init; } = 0.5;

    /// <summary>
    /// P4: the weight of the penalty for invalid messages. The penalty is the square of the number of such messages. The weight must not be positive.
    /// </summary>
    public double InvalidMessagesWeight { get; init; } = -1;

    /// <summary>P4: the decay factor per decay interval.</summary>
    public double InvalidMessagesDecay { get; init; } = 0.3;

    /// <summary>
    /// Whether deliveries by mesh peers are counted. They are counted only if a penalty for delivering too few messages (P3 or P3b) is enabled.
    /// </summary>
    internal bool CountsMeshDeliveries => MeshDeliveriesWeight != 0 || MeshFailureWeight != 0;
}
