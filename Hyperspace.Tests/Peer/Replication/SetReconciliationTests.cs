using FsCheck;
using FsCheck.Xunit;
using Google.Protobuf;
using Hyperspace.Actors.Network.Circles.Sync;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Identity;

namespace Hyperspace.Tests.Replication;

public class SetReconciliationTests
{
    private const ulong Start = 1_800_000_000_000;

    [Property]
    public void Caller_finds_exactly_the_missing_records_whatever_their_dates_and_the_message_size(int seed)
    {
        var random = new Random(seed);
        var (dates, callerShare, calleeShare) = (random.GetItems([1, 50, int.MaxValue], 1)[0], random.NextDouble() * 1.2, random.NextDouble() * 1.2);
        var all = CreateRecords(random, random.Next(1_000), _ => (ulong)random.Next(dates) << 16);
        var caller = all.FindAll(_ => random.NextDouble() < callerShare);
        var callee = all.FindAll(_ => random.NextDouble() < calleeShare);

        var result = Reconcile(caller, callee, maxBytes: random.GetItems([1, 700, SyncLimits.MaxRangesBytes], 1)[0]);

        Assert.True(result.Missing.SetEquals(callee.Except(caller).Select(record => record.Id)));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(20_000)]
    public void Equal_sets_need_one_round_trip_of_20_bytes(int count)
    {
        var records = CreateRecords(new Random(1), count, i => Start + (ulong)i);

        var result = Reconcile(records, records, SyncLimits.MaxRangesBytes);

        Assert.Equal((1, 20), (result.RoundTrips, result.Bytes));
    }

    [Theory]
    [InlineData(20_000, 0, 1)]
    [InlineData(200_000, 77_777, 1)]
    [InlineData(20_000, 19_000, 1_000)]
    [InlineData(200_000, 199_000, 1_000)]
    public void Cost_follows_the_difference_and_not_the_history(int count, int firstMissing, int missing)
    {
        var callee = CreateRecords(new Random(2), count, i => Start + (1_000 * (ulong)i));

        var result = Reconcile([.. callee[..firstMissing], .. callee[(firstMissing + missing)..]], callee, SyncLimits.MaxRangesBytes);

        Assert.Equal(missing, result.Missing.Count);
        Assert.InRange(result.RoundTrips, 1, 4);
        Assert.InRange(result.Bytes, 0, 3_000 + (48 * missing));
    }

    [Property]
    public void Set_after_changes_equals_a_set_that_was_built_afresh(int seed)
    {
        var random = new Random(seed);
        var all = CreateRecords(random, random.Next(40), _ => (ulong)random.Next(3));
        var before = all.FindAll(_ => random.Next(2) == 0);
        var changes = all.Where(_ => random.Next(2) == 0).ToDictionary(record => record, _ => random.Next(2) == 0);
        var sorted = new SortedDictionary<SetItem, bool>();
        changes.ToList().ForEach(change => sorted[change.Key.Item] = change.Value);

        var actual = ToSet(before).With(sorted);

        var expected = ToSet(all.FindAll(record => changes.GetValueOrDefault(record, before.Contains(record))));
        Assert.Equal(expected.GetIdList(0, expected.Count), actual.GetIdList(0, actual.Count));
    }

    [Property(MaxTest = 1_000)]
    public void Any_valid_message_gets_a_valid_answer_of_bounded_size(byte[] bounds, int seed, PositiveInt maxBytes)
    {
        var random = new Random(seed);
        var set = ToSet(CreateRecords(random, 200, _ => (ulong)random.Next(256) << 48));
        var ascending = bounds.Distinct().Order().Select(bound => ByteString.CopyFrom(1, bound)).Append(ByteString.Empty);
        SetRange[] modes = [new(), new() { Fingerprint = ByteString.Empty }, new() { IdList = ByteString.Empty }];
        var message = new SetRanges { Ranges = { ascending.Select(bound => new SetRange(modes[random.Next(3)]) { UpperBound = bound }) } };

        SetRanges[] answers = [SetReconciliation.Respond(set, message, maxBytes.Get), SetReconciliation.Continue(set, message, maxBytes.Get)];

        Assert.True(SetReconciliation.IsValid(message));
        Assert.All(answers, answer => Assert.True(SetReconciliation.IsValid(answer) && answer.CalculateSize() < (4 * maxBytes.Get) + 1_500));
    }

    [Theory]
    [InlineData("02", "01")]
    [InlineData("01", "0100")]
    [InlineData("", "01")]
    [InlineData("", "")]
    [InlineData("01", "0200000000000000000000000000000000000000000000000000000000000000000000000000000000")]
    public void Ranges_that_overlap_or_have_too_long_a_bound_are_invalid(string first, string second)
    {
        var message = new SetRanges { Ranges = { new[] { first, second }.Select(bound => new SetRange { UpperBound = FromHex(bound) }) } };

        Assert.False(SetReconciliation.IsValid(message));
    }

    [Fact]
    public void Responses_match_the_published_vectors()
    {
        var vectors = GoldenKeys.Vectors["reconciliation"]!;
        var set = ToSet([.. vectors["items"]!.AsArray().Select(item => new Record((ulong)item!["wallMs"]!, FromHex($"{item["id"]}"), $"{item["type"]}"))]);

        Assert.Equal(FromHex($"{vectors["fingerprint"]}"), set.GetFingerprint(0, set.Count));
        Assert.All(vectors["exchanges"]!.AsArray(), exchange =>
        {
            var response = SetReconciliation.Respond(set, SetRanges.Parser.ParseFrom(FromHex($"{exchange!["request"]}")), SyncLimits.MaxRangesBytes);
            Assert.Equal($"{exchange["response"]}", Convert.ToHexStringLower(response.ToByteArray()));
        });
    }

    [Fact]
    public void Skipped_ids_retain_the_latest_and_forget_the_oldest()
    {
        var (skipped, records) = (new SkippedIds(minCount: 10), CreateRecords(new Random(3), 35, _ => 0));

        records.ForEach(record => skipped.Add(record.Id.Span, default));

        Assert.Equal(records[20..], records.FindAll(record => skipped.Contains(record.Id.Span)));
    }

    private static ByteString FromHex(string hex) => ByteString.CopyFrom(Convert.FromHexString(hex));

    private static ItemSet ToSet(List<Record> records) => ItemSet.Create(records.Select(record => record.Item));

    private static List<Record> CreateRecords(Random random, int count, Func<int, ulong> getTime) =>
        [.. Enumerable.Range(0, count).Select(i => new Record(getTime(i), CreateId(random)))];

    private static ByteString CreateId(Random random)
    {
        var id = new byte[SetItem.IdBytes];
        random.NextBytes(id);
        return ByteString.CopyFrom(id);
    }

    // The caller fetches nothing, as if it skipped every record, so the reconciliation must end although the sets still differ.
    private static (HashSet<ByteString> Missing, int RoundTrips, int Bytes) Reconcile(List<Record> callerRecords, List<Record> calleeRecords, int maxBytes)
    {
        var (caller, callee) = (ToSet(callerRecords), ToSet(calleeRecords));
        var (missing, roundTrips, bytes) = (new HashSet<ByteString>(), 0, 0);
        for (var request = SetReconciliation.Initiate(caller); request.Ranges.Count > 0; roundTrips++)
        {
            var response = SetReconciliation.Respond(callee, request, maxBytes);
            Assert.True(SetReconciliation.IsValid(request) && SetReconciliation.IsValid(response) && roundTrips < 4_096);
            missing.UnionWith(SetReconciliation.FindMissing(caller, response));
            bytes += request.CalculateSize() + response.CalculateSize();
            request = SetReconciliation.Continue(caller, response, maxBytes);
        }

        return (missing, roundTrips, bytes);
    }

    private sealed record Record(ulong WallMs, ByteString Id, string Type = "test")
    {
        public SetItem Item => SetItem.Create(Type, WallMs, Id.Span);
    }
}
