using Hyperspace.Benchmarks.Simulation.Gossip;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.GossipSub;
using Hyperspace.Libp2p.PubSub;

namespace Hyperspace.Benchmarks.Simulation.Attacks;

/// <summary>An attack in which the attackers flood their neighbors. There is one attacker per 20 honest peers.</summary>
internal abstract class SpamAttack : Attack
{
    public override double AttackersPerHonestPeer => 0.05;

    protected override GossipNode CreateAttacker(GossipSimulation simulation, int number, GossipScenario scenario) => new SpamNode(simulation, number, Spam);

    /// <summary>Sends one heartbeat's spam to the given neighbors.</summary>
    protected abstract void Spam(SpamNode attacker, IReadOnlyCollection<PeerId> to);
}

internal sealed class IHaveSpamAttack : SpamAttack
{
    public override string Name => "ihave-spam";

    public override string Description => "Attackers announce nonexistent messages in 12 RPCs of 10 IDs per heartbeat, so that peers request them.";

    protected override void Spam(SpamNode attacker, IReadOnlyCollection<PeerId> to)
    {
        for (var i = 0; i < 12; i++)
        {
            attacker.Send(to, new GossipRpc { IHave = [new IHave(GossipSimulation.Topic, attacker.CreateFakeIds(10))] });
        }
    }
}

internal sealed class IWantSpamAttack : SpamAttack
{
    public override string Name => "iwant-spam";

    public override string Description =>
        "Attackers request the same messages four times per heartbeat, along with nonexistent ones, so that peers keep resending them.";

    protected override void Spam(SpamNode attacker, IReadOnlyCollection<PeerId> to)
    {
        List<ReadOnlyMemory<byte>> wanted = [.. attacker.Received.Select(static m => m.Id), .. attacker.CreateFakeIds(10)];
        for (var i = 0; i < 4; i++)
        {
            attacker.Send(to, new GossipRpc { IWant = wanted });
        }
    }
}

internal sealed class GraftSpamAttack : SpamAttack
{
    public override string Name => "graft-spam";

    public override string Description => "Attackers prune and graft on every heartbeat, ignoring the backoff, and graft 50 unknown topics.";

    protected override void Spam(SpamNode attacker, IReadOnlyCollection<PeerId> to)
    {
        attacker.Send(to, new GossipRpc { Prune = [new Prune(GossipSimulation.Topic, 60)] });
        attacker.Send(to, new GossipRpc { Graft = [GossipSimulation.Topic, .. Enumerable.Range(0, 50).Select(static i => $"unknown/{i}")] });
    }
}

internal sealed class IDontWantSpamAttack : SpamAttack
{
    public override string Name => "idontwant-spam";

    public override string Description =>
        "Attackers send IDONTWANT for every received message and for 600 nonexistent ones per heartbeat, so that peers store the IDs.";

    protected override void Spam(SpamNode attacker, IReadOnlyCollection<PeerId> to)
    {
        attacker.Send(to, new GossipRpc { IDontWant = [.. attacker.Received.Select(static m => m.Id), .. attacker.CreateFakeIds(600)] });
    }
}

internal sealed class InvalidMessagesAttack : Attack
{
    private const byte InvalidPayloadPrefix = 0xFF;

    public override string Name => "invalid-messages";

    public override string Description =>
        "Attackers send two messages per heartbeat to every neighbor: one with an invalid signature and one that the topic validator rejects.";

    public override double AttackersPerHonestPeer => 0.05;

    public override Func<SignedMessage, Validation>? Validator =>
        static message => message.Data.Span is [InvalidPayloadPrefix, ..] ? Validation.Reject : Validation.Accept;

    protected override GossipNode CreateAttacker(GossipSimulation simulation, int number, GossipScenario scenario)
    {
        // Sign the messages in advance, because the attacker's own cost is not measured.
        var invalid = Enumerable.Range(0, 50).Select(_ => simulation.Sign(number, [InvalidPayloadPrefix, 1, 2, 3])).ToList();
        var forged = invalid.ConvertAll(m => Tamper(m, scenario.Parameters));
        return new SpamNode(simulation, number, (attacker, to) =>
        {
            attacker.Send(to, invalid[attacker.Random.Next(invalid.Count)]);
            attacker.Send(to, forged[attacker.Random.Next(forged.Count)]);
        });
    }

    private static SignedMessage Tamper(SignedMessage message, GossipSubParameters parameters)
    {
        var bytes = message.Encoded.ToArray();
        bytes[bytes.AsSpan().IndexOf(message.Data.Span) + 1] ^= 1;
        return SignedMessage.Parse(bytes, new TopicTable(), parameters.MaxTopicLength, parameters.MessageIdForm)
            ?? throw new InvalidOperationException("The tampered message could not be parsed.");
    }
}

internal sealed class BrokenPromisesAttack : SpamAttack
{
    public override string Name => "broken-promises";

    public override string Description =>
        "Attackers immediately announce every received message, and some nonexistent ones, to all neighbors. "
        + "They neither forward messages nor respond to requests.";

    public override double AttackersPerHonestPeer => 0.25;

    protected override GossipNode CreateAttacker(GossipSimulation simulation, int number, GossipScenario scenario) =>
        new SpamNode(simulation, number, Spam)
        {
            OnMessage = static (attacker, message) =>
            {
                attacker.Send(attacker.Links.Keys, new GossipRpc { IHave = [new IHave(GossipSimulation.Topic, [message.Id])] });
                return false;
            },
        };

    protected override void Spam(SpamNode attacker, IReadOnlyCollection<PeerId> to)
    {
        List<ReadOnlyMemory<byte>> promised = [.. attacker.Received.Select(static m => m.Id), .. attacker.CreateFakeIds(3)];
        attacker.Send(to, new GossipRpc { IHave = [new IHave(GossipSimulation.Topic, promised)] });
    }
}
