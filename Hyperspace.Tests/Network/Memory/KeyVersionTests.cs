using System.Text.Json;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Memory;

/// <summary>Tests that the latest write of a note's key wins.</summary>
public sealed class KeyVersionTests : VirtualTimeTest
{
    private const string Key = "harbour";

    [Theory]
    [InlineData(false, "frozen", "frozen")]
    [InlineData(true, "exported", "open")]
    public async Task Write_beats_an_absent_members_earlier_update_unless_it_is_an_older_import(bool isImport, string text, string expected)
    {
        var peers = await Network.StartCircleAsync(2);
        await StoreAsync(peers[0], "frozen");
        await UntilAsync(peers, "frozen");
        Network.Partition(peers[0]);
        await Network.PassAsync(TimeSpan.FromSeconds(1));
        var exportedAt = Network.Time.GetUtcNow();
        await Network.PassAsync(TimeSpan.FromSeconds(1));
        await StoreAsync(peers[1], "open");
        await Network.PassAsync(TimeSpan.FromSeconds(1));

        await StoreAsync(peers[0], text, at: isImport ? exportedAt : null);

        Network.Heal();
        await UntilAsync(peers, expected);
    }

    [Theory]
    [InlineData("private", true)]
    [InlineData("private", false)]
    [InlineData(TestNetwork.CircleName, true)]
    [InlineData(TestNetwork.CircleName, false)]
    public async Task Update_or_deletion_holds_after_the_clock_is_set_back(string audience, bool isUpdate)
    {
        var peers = await Network.StartCircleAsync(2);
        var (author, writtenAt) = (peers[0], Network.Time.GetUtcNow());
        var readers = audience == "private" ? [author] : peers;
        await StoreAsync(author, "frozen", audience);
        await UntilAsync(readers, "frozen");
        await RestartAsync(TimeSpan.FromHours(-1));

        await (isUpdate ? (Task)StoreAsync(author, "open", audience) : author.CallAsync(new MemoryForget(Key: Key)));

        string[] expected = isUpdate ? ["open"] : [];
        await UntilAsync([author], expected);
        await RestartAsync(TimeSpan.Zero);
        if (isUpdate)
        {
            await StoreAsync(author, "frozen", audience, at: writtenAt);
        }

        await UntilAsync(readers, expected);

        async Task RestartAsync(TimeSpan skew)
        {
            await author.StopAsync();
            author.Clock.Skew = skew;
            await author.StartAsync();
        }
    }

    [Fact]
    public async Task Import_that_repeats_a_text_at_a_later_date_beats_an_import_in_between()
    {
        var peers = await Network.StartCircleAsync(2);
        var now = Network.Time.GetUtcNow();
        await StoreAsync(peers[0], "frozen", at: now.AddDays(-3));
        await UntilAsync(peers, "frozen");
        Network.Partition(peers[0]);
        await StoreAsync(peers[1], "open", at: now.AddDays(-2));

        await StoreAsync(peers[0], "frozen", at: now.AddDays(-1));

        Network.Heal();
        await UntilAsync(peers, "frozen");
    }

    [Fact]
    public async Task Repeated_import_keeps_the_note()
    {
        var peers = await Network.StartCircleAsync(2);
        var at = Network.Time.GetUtcNow().AddDays(-1);
        var id = await StoreAsync(peers[0], "frozen", at: at);
        await UntilAsync(peers, "frozen");

        Assert.Equal(id, await StoreAsync(peers[1], "frozen", at: at));
    }

    private static async Task<string?> StoreAsync(TestPeer peer, string text, string audience = TestNetwork.CircleName, DateTimeOffset? at = null) =>
        (await peer.CallAsync(new MemoryStore(JsonSerializer.SerializeToElement(text), At: at) { Key = Key, Audience = audience })).Id;

    private Task<string[]> UntilAsync(IEnumerable<TestPeer> readers, params string[] texts) =>
        Network.PollAsync(
            () => Task.WhenAll(readers.Select(async peer => string.Join(",", (await peer.CallAsync(new MemoryList())).Select(note => note.Content)))),
            all => all.All(read => read == string.Join(",", texts)),
            TimeSpan.FromMinutes(5)
        );
}
