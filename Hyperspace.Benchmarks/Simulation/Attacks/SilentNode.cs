using System.Net;
using Hyperspace.Benchmarks.Simulation.Gossip;
using Hyperspace.Libp2p.GossipSub;

namespace Hyperspace.Benchmarks.Simulation.Attacks;

/// <summary>
/// An attacker that joins meshes like a normal router but drops the messages it should forward. It also sends no IHAVE announcements, because broken promises
/// would expose it.
/// </summary>
internal sealed class SilentNode(GossipSimulation network, int number, Func<SignedMessage, bool> shouldDrop, IPAddress? address = null)
    : RouterNode(network, number, address)
{
    /// <inheritdoc/>
    public override bool IsHonest => false;

    /// <summary>Whether the attack is active. While this is false, the node behaves honestly.</summary>
    public bool IsActive { get; set; } = true;

    protected override bool ShouldSend(ref GossipEffect effect)
    {
        if (!IsActive)
        {
            return true;
        }

        if (effect.Message is { } message)
        {
            return !shouldDrop(message);
        }

        if (effect.Control is { IHave: not null } control)
        {
            control.IHave = null;
            return control.HasControl;
        }

        return true;
    }
}
