using Hyperspace.Actors.Micropayments.Chain;

namespace Hyperspace.Tests.Chain;

public class ChainJournalTests
{
    private static readonly DateTimeOffset At = new(2026, 1, 2, 3, 4, 5, TimeSpan.Zero);
    private static readonly byte[] Address = [.. Enumerable.Repeat((byte)0x11, 20)];
    private static readonly byte[] Hash = [.. Enumerable.Repeat((byte)0x22, 32)];

    private static readonly Dictionary<string, ChainEvent> Records = new()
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
            .Where(type => type.IsAssignableTo(typeof(ChainEvent)))
            .ToHashSet();
        Assert.Equal(events, Records.Values.Select(record => record.GetType()).ToHashSet());
        Assert.Equal(events.Append(typeof(ChainState)).ToHashSet(), ChainJournal.Format.Types.ToHashSet());
        Assert.Equal(Records.Keys.Append("chain-snapshot:1").ToHashSet(), ChainJournal.Format.Manifests.ToHashSet());
    }

    [Theory]
    [InlineData("chain-submitted:1")]
    [InlineData("chain-submitted:1", "chain-signed:1")]
    [InlineData("chain-submitted:1", "chain-signed:1", "chain-executed:1")]
    [InlineData("chain-submitted:1", "chain-rejected:1")]
    public void Snapshot_keeps_the_intents_and_nonces(params string[] manifests)
    {
        var state = manifests.Select(manifest => Records[manifest]).Aggregate(new ChainState(), (before, evt) => before.Apply(evt));
        var read = RoundTrip(state);
        var (intent, readIntent) = (state.Find("close-1")!, read.Find("close-1")!);
        Assert.Equal(intent.ToView(), readIntent.ToView());
        Assert.Equal(intent.ContentHash.ToArray(), readIntent.ContentHash.ToArray());
        Assert.Equal(intent.Signed.Select(signed => signed.Raw.ToArray()), readIntent.Signed.Select(signed => signed.Raw.ToArray()));
        Assert.Equal(state.Open, read.Open);
        Assert.Equal(state.NextNonces, read.NextNonces);
    }

    [Fact]
    public void Oldest_final_intent_is_evicted_but_claims_never_evict_a_top_up()
    {
        var (claim, topUp) = (EscrowCalls.Settle(Hash, 1, new byte[65]), EscrowCalls.TopUp(Hash, 1));
        var state = RoundTrip(Finish(Finish(new ChainState(), "top-up", topUp), "first", claim));
        var numbers = Enumerable.Range(0, ChainLimits.MaxFinalTransactions).ToList();
        state = numbers.Aggregate(state, (before, i) => Finish(before, $"claim-{i}", claim));
        Assert.Equal((true, false, true), (state.Find("top-up") is not null, state.Find("first") is not null, state.Find("claim-0") is not null));
        state = numbers.Aggregate(state, (before, i) => Finish(before, $"top-up-{i}", topUp));
        Assert.Null(state.Find("top-up"));
        Assert.Equal(2 * ChainLimits.MaxFinalTransactions, state.Intents.Count);

        static ChainState Finish(ChainState state, string id, byte[] data) =>
            state.Apply(new ChainEvents.Submitted(id, 1, Address, data, At)).Apply(new ChainEvents.Executed(id, Hash, true, 1, Hash, 1, 1, At));
    }

    private static ChainState RoundTrip(ChainState state) => (ChainState)ChainJournal.Format.FromBytes("chain-snapshot:1", ChainJournal.Format.ToBytes(state));
}
