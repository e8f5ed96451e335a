using Hyperspace.Libp2p.GossipSub;

namespace Hyperspace.Benchmarks.Simulation.Attacks;

/// <summary>Router parameters that disable peer scoring, used to measure the benefit of scoring.</summary>
internal static class Unscored
{
    private static readonly TopicScoreParameters NoTopic = TopicScoreParameters.InvalidMessagesOnly with { TopicWeight = 0, InvalidMessagesWeight = 0 };

    /// <summary>The default parameters with all score weights set to 0.</summary>
    public static GossipSubParameters Parameters { get; } =
        new()
        {
            Score = new PeerScoreParameters
            {
                DefaultTopic = NoTopic,
                AppSpecificWeight = 0,
                ColocationWeight = 0,
                BehaviourWeight = 0,
            },
        };
}
