namespace Hyperspace.Tests.Libp2p.Switch;

public class WriteLastTests
{
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(3_000_000)] // larger than one stream window
    public async Task WriteLastAsync_sends_the_data_and_closes_the_write_side(int length)
    {
        await using var alice = await TestSwitch.StartAsync();
        await using var bob = await TestSwitch.StartAsync();
        var data = new byte[length];
        new Random(length).NextBytes(data);
        var after = new TaskCompletionSource<Exception?>();
        bob.Switch.Handle("/last", async (stream, token) =>
        {
            await stream.WriteLastAsync(data, token);
            after.SetResult(await Record.ExceptionAsync(() => stream.WriteAsync(new byte[1], token).AsTask()));
        });
        await alice.Switch.DialAsync(bob.Address);
        await using var stream = await alice.Switch.OpenStreamAsync(bob.PeerId, ["/last"]);
        using var timeout = new CancellationTokenSource(TestSwitch.Timeout);
        Assert.Equal(data, await stream.ReadToEndAsync(timeout.Token));
        Assert.IsAssignableFrom<IOException>(await after.Task.WaitAsync(TestSwitch.Timeout));
    }
}
