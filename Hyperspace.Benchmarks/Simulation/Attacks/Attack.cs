using Hyperspace.Benchmarks.Simulation.Gossip;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.PubSub;

namespace Hyperspace.Benchmarks.Simulation.Attacks;

/// <summary>
/// A simulated attack, which defines the malicious nodes and how they join the network. The models follow the GossipSub v1.1 evaluation (arXiv:2007.02754),
/// libp2p's gossipsub-hardening and go-libp2p-pubsub's spam tests. Attackers are separate classes, and honest peers run the unmodified router.
/// </summary>
internal abstract class Attack
{
    /// <summary>The first byte of a payload that validators accept.</summary>
    public const byte ValidPayloadPrefix = 0;

    /// <summary>The attack's name on the command line.</summary>
    public abstract string Name { get; }

    /// <summary>A one-sentence description of the attackers' behavior.</summary>
    public abstract string Description { get; }

    /// <summary>The number of attackers per honest peer.</summary>
    public virtual double AttackersPerHonestPeer => 1;

    /// <summary>Whether honest peers discover and dial attackers as readily as they dial each other.</summary>
    public virtual bool IsDiscoverable => true;

    /// <summary>The milliseconds between honest peers joining, or 0 if they all join at the same time.</summary>
    public virtual int JoinInterval => 0;

    /// <summary>The virtual time at which measurement starts. Messages published earlier are ignored.</summary>
    public long MeasurementStart { get; protected set; }

    /// <summary>The peer that the attack targets, or null if it has no single target.</summary>
    public RouterNode? Victim { get; protected set; }

    /// <summary>The topic validator, or null if the attack does not need one.</summary>
    public virtual Func<SignedMessage, Validation>? Validator => null;

    /// <summary>The malicious nodes.</summary>
    protected List<GossipNode> Attackers { get; } = [];

    /// <summary>Creates the attackers. Called before the honest peers join.</summary>
    public virtual void Prepare(GossipSimulation simulation, GossipScenario scenario)
    {
        // Attackers get the lowest node numbers, so their share is known from the start.
        var count = Math.Max(1, (int)(AttackersPerHonestPeer * scenario.Peers));
        for (var i = 0; i < count; i++)
        {
            Attackers.Add(simulation.Join(CreateAttacker(simulation, simulation.Nodes.Count, scenario)));
        }
    }

    /// <summary>Connects the attackers to the network. Called after the honest peers have dialed.</summary>
    public virtual void Connect(GossipSimulation simulation, IReadOnlyList<GossipNode> honest)
    {
        foreach (var attacker in Attackers)
        {
            attacker.TargetOutboundCount = Math.Min(20, honest.Count);
        }

        simulation.ConnectAtRandom(Attackers, honest);
    }

    /// <summary>Called just before the first message is published.</summary>
    public virtual void OnWarmedUp(GossipSimulation simulation) { }

    /// <summary>Returns the publisher of the next message, or null to use a random peer.</summary>
    public virtual RouterNode? ChoosePublisher(Random random) => null;

    protected abstract GossipNode CreateAttacker(GossipSimulation simulation, int number, GossipScenario scenario);
}
