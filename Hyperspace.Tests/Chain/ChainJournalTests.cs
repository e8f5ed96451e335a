using Hyperspace.Actors.Chain;

namespace Hyperspace.Tests.Chain;

public class ChainJournalTests
{
    private static readonly DateTimeOffset At = new(2026, 1, 2, 3, 4, 5, TimeSpan.Zero);
    private static readonly byte[] Address = [.. Enumerable.Repeat((byte)0x11, 20)];
    private static readonly byte[] Hash = [.. Enumerable.Repeat((byte)0x22, 32)];

    private static readonly Dictionary<string, IChainEvent> Records = new()
    {
        ["chain-submitted:1"] = new ChainEvents.Submitted("close-1", 8453, Address, new byte[] { 1, 2 }, At),
        ["chain-signed:1"] = new ChainEvents.Signed("close-1", Address, 7, 30_000_000_000, 0, 90_000, new byte[] { 2, 3 }, Hash, At),
        ["chain-executed:1"] = new ChainEvents.Executed("close-1", Hash, true, 100, Hash, 61_000, 61_000_000_000_000, At),
        ["chain-rejected:1"] = new ChainEvents.Rejected("close-1", "NotPayee", At),
    };

    // Do not change these bytes: events in existing journals must stay readable.
    [Theory]
    [InlineData("chain-submitted:1", "0a07636c6f73652d311085421a14111111111111111111111111111111111111111122020102288081dcb5b9b592ef08")]
    [InlineData(
        "chain-signed:1",
        "0a07636c6f73652d31121411111111111111111111111111111111111111111807220506fc23ac003090bf053a02020342202222222222222222222222222222222222222222222222222222222222222222488081dcb5b9b592ef08"
    )]
    [InlineData(
        "chain-executed:1",
        "0a07636c6f73652d3112202222222222222222222222222222222222222222222222222222222222222222180120642a20222222222222222222222222222222222222222222222222222222222222222230c8dc033a06377aab54d000408081dcb5b9b592ef08"
    )]
    [InlineData("chain-rejected:1", "0a07636c6f73652d3112084e6f745061796565188081dcb5b9b592ef08")]
    public void Each_event_serializes_to_fixed_bytes_and_round_trips(string manifest, string hex)
    {
        var record = Records[manifest];
        Assert.Equal(manifest, ChainJournal.Format.GetManifest(record));
        Assert.Equal(hex, Convert.ToHexStringLower(ChainJournal.Format.ToBytes(record)));
        Assert.Equal(hex, Convert.ToHexStringLower(ChainJournal.Format.ToBytes(ChainJournal.Format.FromBytes(manifest, Convert.FromHexString(hex)))));
    }

    [Fact]
    public void Every_event_type_is_mapped_in_the_format_and_covered_by_a_sample()
    {
        var events = typeof(ChainEvents)
            .GetNestedTypes(System.Reflection.BindingFlags.NonPublic)
            .Where(type => type.IsAssignableTo(typeof(IChainEvent)))
            .ToHashSet();
        Assert.Equal(events, Records.Values.Select(record => record.GetType()).ToHashSet());
        Assert.Equal(events, ChainJournal.Format.Types.ToHashSet());
        Assert.Equal(Records.Keys.ToHashSet(), ChainJournal.Format.Manifests.ToHashSet());
    }
}
