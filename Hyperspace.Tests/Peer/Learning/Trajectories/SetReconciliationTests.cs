using FsCheck;
using FsCheck.Xunit;
using Google.Protobuf;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Learning.Trajectories;

public class SetReconciliationTests
{
    [Property(MaxTest = 100)]
    public bool Union_of_two_sets_equals_the_set_of_all_their_ids(int seed)
    {
        var random = new Random(seed);
        var ids = Enumerable.Range(0, random.Next(40)).Select(_ => Enumerable.Repeat((byte)random.Next(30), IdSet.IdBytes).ToArray()).ToList();
        var cut = random.Next(ids.Count + 1);
        var (together, all) = (IdSet.Create(ids[..cut]).Union(IdSet.Create(ids[cut..])), IdSet.Create(ids));
        return together.Count == all.Count && together.Describe([]).Fingerprint == all.Describe([]).Fingerprint;
    }

    [ThoroughProperty(200)]
    public bool Reconciliation_fetches_exactly_the_missing_ids(int seed, PositiveInt pageSize)
    {
        var random = new Random(seed);
        var common = Ids(random, random.Next(600));
        var mine = common.Concat(Ids(random, random.Next(200))).ToList();
        var theirs = common.Concat(Ids(random, random.Next(1_000))).ToList();
        var (got, _) = Pull(mine, theirs, pageSize.Get);
        var (back, _) = Pull(theirs, mine, pageSize.Get);
        var union = Hex(mine.Concat(theirs));
        return Hex(mine.Concat(got)).SequenceEqual(union)
            && Hex(theirs.Concat(back)).SequenceEqual(union)
            && got.Count == Hex(theirs).Except(Hex(mine)).Count();
    }

    [Property(MaxTest = 50)]
    public bool Ids_with_a_long_common_prefix_are_distinguished(int seed)
    {
        var random = new Random(seed);
        var theirs = Ids(random, 400);
        theirs.ForEach(id => id.AsSpan(0, random.Next(28, 31)).Clear());
        return Hex(Pull([], theirs, 50).Got).SequenceEqual(Hex(theirs));
    }

    [Fact]
    public void Few_differences_in_a_large_set_transfer_few_bytes()
    {
        var all = Ids(new Random(1), 20_000);
        var (got, bytes) = Pull(all[10..], all, 1_000);
        Assert.Equal(10, got.Count);
        Assert.InRange(bytes, 1, 100_000);
        Assert.InRange(Pull(all, all, 1_000).Bytes, 1, 10_000);
    }

    [Fact]
    public void Reply_that_does_not_match_the_request_aborts_reconciliation()
    {
        foreach (
            var reply in (SetSyncReply[])
                [
                    new(),
                    new() { LookedFor = 1 },
                    new() { Ranges = { new IdRange(), new IdRange() } },
                    new() { Ranges = { new IdRange() }, Envelopes = { ByteString.Empty } },
                ]
        )
        {
            var comparison = new SetReconciliation(Runs.TaskType, IdSet.Create([]));
            comparison.NextRequest();
            comparison.Process(reply);
            Assert.NotNull(comparison.Failure);
            Assert.Null(comparison.NextRequest());
        }
    }

    [Theory]
    [InlineData(1, 1_000, null)]
    [InlineData(3, 0, "the peer's ids are split into too many ranges")]
    public void Reconciliation_terminates_when_a_neighbor_reports_unbounded_ids(int depth, int expectedWanted, string? failure)
    {
        var random = new Random(1);
        var comparison = new SetReconciliation(Runs.TaskType, IdSet.Create([]), maxRequestedIds: 1_000);
        var (requests, wanted) = (0, 0);
        while (comparison.NextRequest() is { } request)
        {
            Assert.InRange(++requests, 1, 10_000);
            wanted += request.Want.Count;
            var reply = new SetSyncReply { LookedFor = (uint)request.Want.Count };
            reply.Ranges.AddRange(request.Prefixes.Select(prefix => prefix.Length < depth ? Endless(random) : Listed(random, prefix)));
            comparison.Process(reply);
        }

        Assert.Equal((expectedWanted, failure), (wanted, comparison.Failure));
    }

    [Fact]
    public void Request_with_a_duplicate_prefix_is_invalid()
    {
        Assert.True(SetReconciliation.IsValid(Of([], [1])));
        Assert.False(SetReconciliation.IsValid(Of([], [])));
        Assert.False(SetReconciliation.IsValid(Of([1, 2], [3], [1, 2])));

        static SetSyncRequest Of(params byte[][] prefixes) => new() { Set = Runs.TaskType, Prefixes = { prefixes.Select(ByteString.CopyFrom) } };
    }

    private static IdRange Endless(Random random)
    {
        var range = new IdRange { Count = 1_000_000, Fingerprint = ByteString.CopyFrom(new byte[16]) };
        range.Buckets.AddRange(
            Enumerable
                .Range(0, 256)
                .Select(i => new IdBucket
                {
                    Byte = (uint)i,
                    Count = (uint)random.Next(1, 1_000),
                    Fingerprint = ByteString.CopyFrom(new byte[16]),
                })
        );
        return range;
    }

    private static IdRange Listed(Random random, ByteString prefix)
    {
        var range = new IdRange { Count = 1_000_000, Fingerprint = ByteString.CopyFrom(new byte[16]) };
        foreach (var id in Ids(random, 100))
        {
            prefix.Span.CopyTo(id);
            range.Ids.Add(ByteString.CopyFrom(id));
        }

        return range;
    }

    private static (List<byte[]> Got, int Bytes) Pull(IEnumerable<byte[]> mine, IEnumerable<byte[]> theirs, int pageSize)
    {
        var ids = IdSet.Create(theirs);
        var comparison = new SetReconciliation(Runs.TaskType, IdSet.Create(mine));
        var got = new List<byte[]>();
        var bytes = 0;
        while (comparison.NextRequest() is { } request)
        {
            Assert.True(SetReconciliation.IsValid(request));
            var reply = new SetSyncReply { LookedFor = (uint)Math.Min(pageSize, request.Want.Count) };
            SetReconciliation.AddRanges(ids, request, reply);
            while (reply.Ranges.Count > pageSize)
            {
                reply.Ranges.RemoveAt(reply.Ranges.Count - 1);
            }

            got.AddRange(request.Want.Take((int)reply.LookedFor).Select(id => id.ToByteArray()));
            bytes += request.CalculateSize() + reply.CalculateSize();
            comparison.Process(reply);
        }

        Assert.Null(comparison.Failure);
        return (got, bytes);
    }

    private static List<byte[]> Ids(Random random, int count) =>
        [
            .. Enumerable
                .Range(0, count)
                .Select(_ =>
                {
                    var id = new byte[IdSet.IdBytes];
                    random.NextBytes(id);
                    return id;
                }),
        ];

    private static IEnumerable<string> Hex(IEnumerable<byte[]> ids) => ids.Select(Convert.ToHexStringLower).Distinct().Order(StringComparer.Ordinal);
}
