using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Identify;

namespace Hyperspace.Tests.Libp2p.Switch;

public class IdentifyOrderTests
{
    [Fact]
    public async Task Message_that_was_overtaken_does_not_replace_the_protocols()
    {
        await using var alice = await TestSwitch.StartAsync();
        await using var bob = await TestSwitch.StartAsync();
        await alice.Switch.DialAsync(bob.Address);
        await bob.UntilIdentifiedAsync(alice.PeerId);

        await using var push = await alice.Switch.OpenStreamAsync(bob.PeerId, [IdentifyService.PushProtocol]);
        await push.WriteMessageAsync(new IdentifyMessage([], ["/old"], null, "test", 1).Encode(alice.Keys), CancellationToken.None);
        await push.ReadToEndAsync();

        Assert.Contains(TestSwitch.Echo, bob.Switch.Find(alice.PeerId)!.Protocols);
    }

    [Fact]
    public async Task Change_is_pushed_to_a_peer_whose_own_identify_response_is_pending()
    {
        await using var alice = await TestSwitch.StartAsync();
        await using var bob = await TestSwitch.StartAsync();
        bob.Switch.Handle(IdentifyService.Protocol, (_, stop) => Task.Delay(Timeout.Infinite, stop));
        await alice.Switch.DialAsync(bob.Address);
        await bob.UntilIdentifiedAsync(alice.PeerId);

        alice.Switch.Handle("/new", TestSwitch.EchoAsync);
        await Eventually.TrueAsync(() => bob.Switch.Find(alice.PeerId)!.Protocols.Contains("/new"));
    }
}
