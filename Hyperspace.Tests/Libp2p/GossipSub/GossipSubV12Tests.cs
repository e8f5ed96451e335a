using Hyperspace.Libp2p.GossipSub;

namespace Hyperspace.Tests.Libp2p.GossipSub;

/// <summary>Tests IDONTWANT (GossipSub v1.2).</summary>
public class GossipSubV12Tests : RouterFixture
{
    private const int Large = 512;

    [Theory]
    [InlineData(Large - 1, false)]
    [InlineData(Large, true)]
    public void Large_message_triggers_an_immediate_IDONTWANT_to_the_mesh_except_sender_and_author(int size, bool isSent)
    {
        Use(Parameters, topic => topic == Topic);
        AddSubscribers(4, version: GossipSubVersion.V12);
        AddSubscribers(1, from: 5, version: GossipSubVersion.V11);
        Subscribe();
        var message = GossipKeys.Message(2, Topic, 1, new byte[size]);
        var effects = Message(1, message);

        // Validation has not completed yet.
        Assert.Single(effects, e => e.Kind == GossipEffectKind.Validate);
        var dontWants = effects.Where(e => e.Control?.IDontWant is not null).ToList();
        Assert.Equal(
            isSent ? [Peer(3), Peer(4)] : [],
            dontWants.Select(e => e.Peer).Order(Comparer<Hyperspace.Libp2p.PeerId>.Create((a, b) => Number(a) - Number(b)))
        );
        Assert.All(dontWants, e => Assert.Equal(message.Id.ToArray(), Assert.Single(e.Control!.IDontWant!).ToArray()));
        Assert.DoesNotContain(Message(3, message), e => e.Control?.IDontWant is not null);
    }

    [Fact]
    public void Message_is_not_forwarded_or_served_to_a_peer_that_sent_IDONTWANT_during_validation()
    {
        Use(Parameters, topic => topic == Topic);
        AddSubscribers(3, version: GossipSubVersion.V12);
        Subscribe();
        var message = GossipKeys.Message(9, Topic, 1, new byte[Large]);
        var asked = Assert.Single(Message(1, message), e => e.Kind == GossipEffectKind.Validate);
        Receive(2, new GossipRpc { IDontWant = [message.Id] });
        var effects = Do((r, e) => r.OnValidated(asked.Peer, message, Hyperspace.Libp2p.PubSub.Validation.Accept, Now, e));
        Assert.Equal([Peer(3)], effects.Where(e => e.Kind == GossipEffectKind.SendMessage).Select(e => e.Peer));
        Assert.Empty(Receive(2, new GossipRpc { IWant = [message.Id] }));
    }

    [Fact]
    public void IDONTWANT_suppresses_only_the_listed_message_of_a_multi_message_RPC()
    {
        AddSubscribers(2, version: GossipSubVersion.V12);
        Subscribe();
        var (first, second) = (GossipKeys.Message(9, Topic, 1), GossipKeys.Message(9, Topic, 2));
        Receive(2, new GossipRpc { IDontWant = [first.Id] });
        var effects = Receive(1, new GossipRpc { Messages = [first, second] });
        Assert.Equal([second], effects.Where(e => e.Kind == GossipEffectKind.SendMessage).Select(e => e.Message));
    }

    [Fact]
    public void IDONTWANT_expires_after_three_heartbeats()
    {
        AddSubscribers(2, version: GossipSubVersion.V12);
        Subscribe();
        var messages = Enumerable.Range(0, 2).Select(i => GossipKeys.Message(9, Topic, (ulong)i)).ToArray();
        Receive(1, new GossipRpc { IDontWant = [.. messages.Select(m => m.Id)] });
        Heartbeat(2);
        Assert.DoesNotContain(Message(2, messages[0]), e => e.Kind == GossipEffectKind.SendMessage);
        Heartbeat();
        Assert.Contains(Message(2, messages[1]), e => e.Kind == GossipEffectKind.SendMessage && e.Peer == Peer(1));
    }

    private static int Number(Hyperspace.Libp2p.PeerId peer) => Enumerable.Range(0, 10).First(i => Peer(i) == peer);
}
