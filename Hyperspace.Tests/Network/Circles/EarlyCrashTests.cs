using Hyperspace.Actors.Network.Transport;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Circles;

/// <summary>Tests that members save each other's addresses promptly while the network mode is off.</summary>
public sealed class EarlyCrashTests : VirtualTimeTest
{
    [Fact]
    public async Task Addresses_are_on_disk_seconds_after_joining()
    {
        TestPeer[] members = [await Network.StartAsync("admin"), await Network.StartAsync("member")];
        await Network.CreateCircleAsync(members);
        await Network.PassAsync(TimeSpan.FromSeconds(3));

        var saved = await Task.WhenAll(members.Select(peer => File.ReadAllTextAsync(Path.Combine(peer.DataDirectory, PeersFile.FileName))));
        Assert.Equal([members[1].Address, members[0].Address], saved.Select(text => text.Trim()));
    }
}
