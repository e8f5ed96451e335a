using FsCheck.Xunit;
using Google.Protobuf;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Contexts;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Learning.Trajectories.Curation;

public class ExemplarCreditStateTests
{
    private static readonly CreditLimits Small = new(MaxLocal: 3, MaxPerAuthor: 4, MaxRemote: 9);

    /// <summary>Credit records with varied authors, exemplars and counters, chosen to reach every limit.</summary>
    private static readonly ExemplarCreditRecord[] Pool =
    [
        .. Enumerable
            .Range(0, 150)
            .Select(i => Of(author: i % 5, Id(i / 5 % 7), retrieved: (ulong)((i * 7 % 13) + 1), succeeded: (ulong)(i * 3 % ((i * 7 % 13) + 1)), serial: i)),
    ];

    [Property(MaxTest = 300)]
    public bool Counters_are_independent_of_record_order_and_duplication(int seed)
    {
        var random = new Random(seed);
        var chosen = Enumerable.Range(0, 60).Select(_ => Pool[random.Next(Pool.Length)]).ToArray();
        var shuffled = chosen.Concat(chosen.Take(20)).ToArray();
        random.Shuffle(shuffled);
        return Merged(chosen).Records.SequenceEqual(Merged(shuffled).Records);
    }

    [Property(MaxTest = 200)]
    public bool Merging_two_halves_equals_merging_all_records(int seed)
    {
        var random = new Random(seed);
        var all = Pool.OrderBy(_ => random.Next()).Take(80).ToArray();
        var (left, right) = (Merged(all[..40]), Merged(all[40..]));
        return right.Records.Aggregate(left, (state, record) => state.Merge(record)).Records.SequenceEqual(Merged(all).Records);
    }

    [Property(MaxTest = 100)]
    public bool Limits_are_never_exceeded_and_other_authors_cannot_evict_local_records(int seed)
    {
        var random = new Random(seed);
        var self = Runs.Author(0).PeerId.ToString();
        var state = ExemplarCreditState.Empty(self, Small);
        var own = 0;
        foreach (var record in Pool.OrderBy(_ => random.Next()))
        {
            state = state.Merge(record);
            var kept = state.Records.ToLookup(r => r.Author == self);
            if (
                kept[true].Count() > Small.MaxLocal
                || kept[true].Count() < own
                || kept[false].Count() > Small.MaxRemote
                || kept[false].GroupBy(r => r.Author).Any(author => author.Count() > Small.MaxPerAuthor)
            )
            {
                return false;
            }

            own = kept[true].Count();
        }

        return own == Small.MaxLocal;
    }

    [Fact]
    public void Counters_of_an_author_never_decrease()
    {
        var state = Merged([Of(1, Id(1), 5, 2), Of(1, Id(1), 3, 3, serial: 1), Of(2, Id(1), 1, 0)]);
        Assert.Equal([(1UL, 0UL), (5UL, 2UL)], state.GetRecords(Id(1)).Select(r => (r.Retrieved, r.Succeeded)).Order());
        Assert.Same(state, state.Merge(Of(1, Id(1), 4, 4, serial: 2)));
    }

    [Fact]
    public void Invalid_credits_are_rejected()
    {
        string? Refused(Action<ExemplarCredits> change, string type = EnvelopeTypes.ExemplarCredits)
        {
            var credits = ExemplarCreditRecord.ToWire(Runs.TaskType, [new(Id(1), new ExemplarTally(2, 1))]);
            change(credits);
            Assert.Null(ExemplarCreditRecord.Read(Runs.Seal(1, type, credits), Runs.TaskType, out var refusal));
            return refusal?.Code;
        }

        Assert.Equal(ErrorCodes.BadEnvelope, Refused(c => c.TaskType = "other"));
        Assert.Equal(ErrorCodes.BadEnvelope, Refused(_ => { }, EnvelopeTypes.Trajectory));
        Assert.Equal(ErrorCodes.InvalidParams, Refused(c => c.Credits.Clear()));
        Assert.Equal(ErrorCodes.InvalidParams, Refused(c => c.Credits[0].TrajectoryId = ByteString.CopyFrom(1, 2)));
        Assert.Equal(ErrorCodes.InvalidParams, Refused(c => c.Credits[0].Succeeded = 3));
        Assert.Equal(ErrorCodes.InvalidParams, Refused(c => c.Credits[0].Retrieved = 0));
        Assert.Equal(ErrorCodes.InvalidParams, Refused(c => c.Credits[0].Retrieved = ulong.MaxValue));
        Assert.Equal(ErrorCodes.InvalidParams, Refused(c => c.Credits.AddRange(Enumerable.Repeat(c.Credits[0], 32))));
        Assert.Equal(ErrorCodes.TooLarge, Refused(c => c.Credits.AddRange(Enumerable.Repeat(c.Credits[0], 200))));
        Assert.Null(
            ExemplarCreditRecord.Read(
                SignedEnvelope.Seal(Runs.Author(1), EnvelopeTypes.ExemplarCredits, new byte[] { 0xff }, new HybridTime(1, 1)),
                Runs.TaskType,
                out _
            )
        );
    }

    [Fact]
    public void Q_value_is_the_success_rate_smoothed_toward_the_prior()
    {
        var run = Runs.Stored(7, 1.0, "goal");
        double Q(params ExemplarCreditRecord[] records) => new ExemplarScorer("self", Merged(records), _ => 1).Score(run);
        Assert.Equal(ExemplarScorer.Prior, Q());
        Assert.Equal((2 + 1) / 5.0, Q(Of(1, run.Id, 1, 1)), 9);
        Assert.Equal((2 + 16) / 36.0, Q(Of(1, run.Id, 20, 15), Of(2, run.Id, 12, 1)), 9);
        Assert.True(Q(Of(1, run.Id, 30, 0)) < 0.1);
    }

    [Fact]
    public void Credits_are_weighted_by_trust_capped_and_ignored_for_the_authors_own_runs()
    {
        var run = Runs.Stored(7, 1.0, "goal");
        double Q(Func<string, double> weightOf, params ExemplarCreditRecord[] records) => new ExemplarScorer("self", Merged(records), weightOf).Score(run);
        Assert.Equal(ExemplarScorer.Prior, Q(_ => 0, Of(1, run.Id, 30, 0)));
        Assert.Equal(ExemplarScorer.Prior, Q(_ => 1, Of(7, run.Id, 30, 30)));
        Assert.Equal(Q(_ => 1, Of(1, run.Id, 32, 0)), Q(_ => 1, Of(1, run.Id, 1_000_000, 0)));
        Assert.InRange(Q(_ => 0.1, Of(1, run.Id, 32, 0)), Q(_ => 1, Of(1, run.Id, 32, 0)), ExemplarScorer.Prior);
    }

    private static string Id(int i) => Convert.ToHexStringLower([.. Enumerable.Repeat((byte)i, 32)]);

    private static ExemplarCreditRecord Of(int author, string id, ulong retrieved, ulong succeeded, int serial = 0) =>
        ExemplarCreditRecord.Read(
            Runs.Seal(
                author,
                EnvelopeTypes.ExemplarCredits,
                ExemplarCreditRecord.ToWire(Runs.TaskType, [new(id, new ExemplarTally(retrieved, succeeded))]),
                serial
            ),
            Runs.TaskType,
            out _
        )![0];

    private static ExemplarCreditState Merged(IEnumerable<ExemplarCreditRecord> records) =>
        records.Aggregate(ExemplarCreditState.Empty(Runs.Author(0).PeerId.ToString(), Small), (state, record) => state.Merge(record));
}
