using System.Net;
using Hyperspace.Benchmarks.Simulation.Gossip;
using Hyperspace.Libp2p.GossipSub;

namespace Hyperspace.Benchmarks.Simulation.Attacks;

/// <summary>
/// An attacker that joins meshes like a normal router but drops the messages it should forward. It also sends no IHAVE announcements, because broken promises
/// would expose it.
/// </summary>
internal sealed class SilentNode(GossipSimulation network, int number, Func<SignedMessage, bool> swallows, IPAddress? address = null)
    : RouterNode(network, number, address)
{
    /// <inheritdoc/>
    public override bool Honest => false;

    /// <summary>Whether the attack is active. While this is false, the node behaves honestly.</summary>
    public bool Active { get; set; } = true;

    protected override bool Passes(ref GossipEffect effect)
    {
        if (!Active)
        {
            return true;
        }

        if (effect.Message is { } message)
        {
            return !swallows(message);
        }

        if (effect.Control is { IHave: not null } control)
        {
            control.IHave = null;
            return control.HasControl;
        }

        return true;
    }
}
