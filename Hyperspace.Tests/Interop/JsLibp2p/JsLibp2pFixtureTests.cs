namespace Hyperspace.Tests.Interop.JsLibp2p;

/// <summary>Tests the harness itself: js-libp2p 2 and 3 both start and can communicate with each other.</summary>
[Collection(JsLibp2pCollection.Name)]
[Nightly]
public class JsLibp2pFixtureTests(JsLibp2pFixture js)
{
    [ThoroughFact]
    public async Task Both_js_versions_connect_and_echo_to_each_other()
    {
        await using var older = await js.StartAsync(2);
        await using var newer = await js.StartAsync(3);
        Assert.Equal(newer.PeerId, await older.DialAsync(newer.Addresses[0]));
        var data = new byte[300_000];
        Random.Shared.NextBytes(data);
        Assert.Equal(data, await older.EchoAsync(newer.PeerId, data));
        Assert.Equal(data, await newer.EchoAsync(older.PeerId, data));
    }

    [ThoroughFact]
    public async Task Failed_command_throws_with_the_command_name()
    {
        await using var peer = await js.StartAsync(3);
        var failure = await Assert.ThrowsAsync<InvalidOperationException>(() => peer.CallAsync("dial", new { ma = "/ip4/127.0.0.1/tcp/1" }));
        Assert.Contains("dial", failure.Message, StringComparison.Ordinal);
    }
}
