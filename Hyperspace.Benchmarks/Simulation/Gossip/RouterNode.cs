using System.Net;
using Hyperspace.Libp2p.GossipSub;

namespace Hyperspace.Benchmarks.Simulation.Gossip;

/// <summary>
/// A simulated node that runs the real <see cref="GossipSubRouter"/>. Simulation events replace the sockets and clock of <see cref="GossipSubService"/>.
/// </summary>
internal class RouterNode : GossipNode
{
    public RouterNode(GossipSimulation network, int number, IPAddress? address = null)
        : base(network, number, address)
    {
        Router = new GossipSubRouter(
            Id,
            network.Parameters,
            new Random(network.NextSeed()),
            network.Authors,
            network.Validator is null ? null : static _ => true
        );
    }

    public GossipSubRouter Router { get; }

    /// <inheritdoc/>
    public override bool IsHonest => true;

    public override void OnJoined() => Execute(static (node, effects) => node.Router.Subscribe(GossipSimulation.Topic, node.Network.Now, effects));

    public override void OnConnected(GossipLink link)
    {
        var other = link.GetOtherEnd(this);
        Router.AddPeer(other.Id, GossipSubVersion.V12, ReferenceEquals(link.Dialer, this), Network.Effects, other.Address);
        Dispatch(0);
    }

    public override void OnDisconnected(GossipLink link)
    {
        Router.RemovePeer(link.GetOtherEnd(this).Id, Network.Now);
    }

    public override void Receive(GossipLink link, SignedMessage message, int hops)
    {
        var before = Router.Duplicates;
        Router.ReceiveMessage(link.GetOtherEnd(this).Id, message, Network.Now, Network.Effects);
        if (IsHonest)
        {
            Network.RecordDuplicates(Router.Duplicates - before);
        }

        Dispatch(hops);
    }

    public override void Receive(GossipLink link, GossipRpc control)
    {
        Router.Receive(link.GetOtherEnd(this).Id, control, Network.Now, Network.Effects);
        Dispatch(0);
    }

    public override void Heartbeat()
    {
        Router.Heartbeat(Network.Now, Network.Effects);
        Dispatch(0);
    }

    public void Publish(SignedMessage message)
    {
        Router.Publish(message, Network.Now, Network.Effects);
        Dispatch(0);
    }

    /// <summary>Runs an action on the router and executes the resulting effects.</summary>
    public void Execute(Action<RouterNode, List<GossipEffect>> action)
    {
        action(this, Network.Effects);
        Dispatch(0);
    }

    /// <summary>Returns whether an outgoing effect is sent. Attackers override this method to drop or modify effects.</summary>
    protected virtual bool ShouldSend(ref GossipEffect effect) => true;

    private void Dispatch(int hops)
    {
        var effects = Network.Effects;
        for (var i = 0; i < effects.Count; i++)
        {
            var effect = effects[i];
            switch (effect.Kind)
            {
                case GossipEffectKind.Deliver:
                    Network.RecordDelivery(this, effect.Message!, hops);
                    break;
                case GossipEffectKind.Validate:
                    Router.OnValidated(effect.Peer, effect.Message!, Network.Validator!(effect.Message!), Network.Now, effects);
                    break;
                case GossipEffectKind.Connect:
                    if (Network.Nodes.Find(n => n.Id == effect.Peer) is { } introduced)
                    {
                        Network.Dial(this, introduced);
                    }

                    break;
                case GossipEffectKind.SendMessage when ShouldSend(ref effect):
                    Network.Send(this, effect.Peer, effect.Message!);
                    break;
                case GossipEffectKind.SendControl when ShouldSend(ref effect):
                    Network.Send(this, effect.Peer, effect.Control!);
                    break;
            }
        }

        effects.Clear();
    }
}
