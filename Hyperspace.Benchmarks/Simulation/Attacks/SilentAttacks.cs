using System.Net;
using Hyperspace.Benchmarks.Simulation.Gossip;
using Hyperspace.Libp2p.GossipSub;

namespace Hyperspace.Benchmarks.Simulation.Attacks;

/// <summary>An attack in which the attackers drop messages instead of forwarding them.</summary>
internal abstract class SilentAttack : Attack
{
    /// <summary>Returns whether the attackers drop the given message.</summary>
    protected virtual bool ShouldDrop(SignedMessage message) => true;

    protected override GossipNode CreateAttacker(GossipSimulation simulation, int number, GossipScenario scenario) =>
        new SilentNode(simulation, number, ShouldDrop);
}

internal sealed class SybilAttack : SilentAttack
{
    public override string Name => "sybil";

    public override string Description => "Two Sybil identities per honest peer spread throughout the network, join the meshes and forward nothing.";

    public override double AttackersPerHonestPeer => 2;
}

/// <summary>An attack in which all attackers connect to a single victim.</summary>
internal abstract class EclipseAttack : SilentAttack
{
    public override double AttackersPerHonestPeer => 0.5;

    public override bool IsDiscoverable => false;

    public override void Connect(GossipSimulation simulation, IReadOnlyList<GossipNode> honest)
    {
        Victim = (RouterNode)honest[0];
        foreach (var attacker in Attackers)
        {
            simulation.Connect(attacker, Victim);
        }
    }
}

internal sealed class EclipsePeerAttack : EclipseAttack
{
    public override string Name => "eclipse-peer";

    public override string Description => "One attacker per two honest peers grafts a single victim, to become its only source of messages.";
}

internal sealed class EclipsePublisherAttack : EclipseAttack
{
    public override string Name => "eclipse-publisher";

    public override string Description => "One attacker per two honest peers grafts the only publisher, to keep its messages from reaching any other peer.";

    public override RouterNode? ChoosePublisher(Random random) => Victim;
}

internal sealed class CensorAttack : SilentAttack
{
    public override string Name => "censor";

    public override string Description =>
        "One attacker per honest peer forwards everything except the victim's messages. The victim publishes half of all messages.";

    protected override bool ShouldDrop(SignedMessage message) => message.From.SequenceEqual(Victim!.Id.Bytes.Span);

    public override void Connect(GossipSimulation simulation, IReadOnlyList<GossipNode> honest)
    {
        Victim = (RouterNode)honest[0];
        base.Connect(simulation, honest);
    }

    public override RouterNode? ChoosePublisher(Random random) => random.Next(2) == 0 ? Victim : null;
}

internal sealed class CovertFlashAttack : SilentAttack
{
    public override string Name => "covert-flash";

    public override string Description =>
        "One attacker per honest peer behaves correctly for half of the run, and then all stop forwarding simultaneously. Only later messages are measured.";

    private GossipScenario? _scenario;

    public override void Prepare(GossipSimulation simulation, GossipScenario scenario)
    {
        _scenario = scenario;
        base.Prepare(simulation, scenario);
    }

    public override void OnWarmedUp(GossipSimulation simulation)
    {
        var wait = (long)(_scenario!.Messages / 2 * _scenario.Interval.TotalMilliseconds);
        MeasurementStart = simulation.Now + wait;
        simulation.Schedule(wait, () => Attackers.ForEach(static a => ((SilentNode)a).IsActive = true));
    }

    protected override GossipNode CreateAttacker(GossipSimulation simulation, int number, GossipScenario scenario) =>
        new SilentNode(simulation, number, ShouldDrop) { IsActive = false };
}

internal sealed class ColdBootAttack : SilentAttack
{
    public override string Name => "cold-boot";

    public override string Description =>
        "Two attackers per honest peer join first and connect to each other. Honest peers then join one at a time and discover mostly attackers.";

    public override double AttackersPerHonestPeer => 2;

    public override int JoinInterval => 100;

    public override void Prepare(GossipSimulation simulation, GossipScenario scenario)
    {
        base.Prepare(simulation, scenario);
        base.Connect(simulation, Attackers);
        simulation.Run(5000);
    }

    public override void Connect(GossipSimulation simulation, IReadOnlyList<GossipNode> honest)
    {
        foreach (var attacker in Attackers)
        {
            attacker.TargetOutboundCount = 40;
        }
    }
}

internal sealed class ColocationAttack : SilentAttack
{
    private static readonly IPAddress SharedAddress = IPAddress.Parse("192.0.2.66");

    public override string Name => "colocation";

    public override string Description => "One identity per honest peer joins the meshes and forwards nothing. All identities share one IP address.";

    protected override GossipNode CreateAttacker(GossipSimulation simulation, int number, GossipScenario scenario) =>
        new SilentNode(simulation, number, ShouldDrop, SharedAddress);
}
