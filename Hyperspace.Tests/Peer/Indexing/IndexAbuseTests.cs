using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Contracts.Circles;
using Hyperspace.Libp2p.Kademlia;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Libp2p.Switch;

namespace Hyperspace.Tests.Indexing;

public class IndexAbuseTests
{
    private static readonly DateTimeOffset Now = DateTimeOffset.UnixEpoch.AddYears(56);

    [Theory]
    [InlineData(1_000_000, 0)]
    [InlineData(0, 1)]
    public void Block_that_used_up_its_allowance_is_rejected_until_it_refills(int bytes, int seconds)
    {
        var (allowances, served) = (new CallerAllowances(), 0);
        for (; served < 1000 && allowances.Admits("attacker", Now); served++)
        {
            allowances.Charge("attacker", bytes, TimeSpan.FromSeconds(seconds), Now);
        }

        Assert.Equal(IndexLimits.CallerBytesPerDay / 1_000_000, served);
        Assert.True(allowances.Admits("honest", Now));
        Assert.True(allowances.Admits("attacker", Now.AddMinutes(1)));
    }

    [Fact]
    public void Many_other_callers_do_not_reset_a_spent_allowance()
    {
        var allowances = new CallerAllowances();
        allowances.Charge("attacker", IndexLimits.CallerBytesPerDay, TimeSpan.Zero, Now);
        for (var i = 0; i < IndexLimits.MaxTrackedCallers + 10; i++)
        {
            allowances.Charge(i, 100, TimeSpan.Zero, Now);
        }

        Assert.False(allowances.Admits("attacker", Now));
    }

    [Fact]
    public async Task Circle_member_that_is_not_a_server_is_not_listed_to_strangers()
    {
        await using var local = await TestSwitch.StartAsync();
        await using var dht = new KademliaService(local.Switch);
        using var member = KeyPair.Generate();
        using var stranger = KeyPair.Generate();
        var directory = new FakePeerDirectory(others: PeerRelation.Stranger);
        directory.AddCircle("team", member.PeerId.ToString());
        var routing = new DhtIndexRouting(dht, local.Switch, directory, isEnabled: true);

        Assert.Null(routing.Encode(new IndexContact(member.PeerId, IsServer: false), stranger.PeerId));
        Assert.NotNull(routing.Encode(new IndexContact(member.PeerId, IsServer: true), stranger.PeerId));
        Assert.NotNull(routing.Encode(new IndexContact(stranger.PeerId, IsServer: false), member.PeerId));
    }
}
