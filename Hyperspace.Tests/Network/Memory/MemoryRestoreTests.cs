using System.Text.Json.Nodes;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Memory;

/// <summary>Tests that a peer that loses its notes but retains its identity can restore the notes from their replicas.</summary>
[ThoroughClass]
public class MemoryRestoreTests : VirtualTimeTest
{
    [ThoroughFact]
    public async Task Notes_are_restored_from_replicas_and_private_notes_require_their_key()
    {
        var peers = await Network.StartCircleAsync(4);
        var author = peers[3];
        await author.StoreAsync("The cellar key hangs behind the clock.");
        await author.StoreAsync("The market is on Fridays.", "public");
        var key = (await author.CallAsync("memory.export", new { withKey = true }))!["key"]!.GetValue<string>();

        await author.LoseMemoryAsync();
        await author.StartAsync();
        await Network.UntilConnectedAsync();
        Assert.Empty(await author.RecallAsync("cellar key"));

        // Without the key, only the public note can be read. Members return it unasked.
        await Network.PollAsync(() => author.RecallAsync("market"), found => found is ["The market is on Fridays."]);
        Assert.Equal(0, (await author.CallAsync("memory.restore"))!["restored"]!.GetValue<int>());
        Assert.Equal(1, (await author.CallAsync("memory.restore", new { key }))!["restored"]!.GetValue<int>());
        Assert.Equal(["The cellar key hangs behind the clock."], await author.RecallAsync("cellar key"));
        Assert.Equal(2, (await author.CallAsync("memory.export"))!["notes"]!.AsArray().Count);

        var refused = await Assert.ThrowsAnyAsync<Exception>(() => author.CallAsync("memory.restore", new { key = new string('0', 64) }));
        Assert.Contains("private notes encrypted with a different key", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Notes_are_restored_from_strangers_on_request()
    {
        var author = (await Network.StartStrangersAsync(3))[0];
        await author.StoreAsync("The market is on Fridays.", "public");
        await author.LoseMemoryAsync();
        await author.StartAsync();
        await Network.UntilConnectedAsync();

        Assert.Equal(1, (await author.CallAsync("memory.restore"))!["restored"]!.GetValue<int>());
        Assert.Equal(["The market is on Fridays."], await author.RecallAsync("market"));
    }
}
