using Google.Protobuf;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Contexts;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Learning.Trajectories.Curation;

public class ExemplarCreditTests
{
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
        double Q(params ExemplarCreditRecord[] records) => new ExemplarScorer("self", records.ToLookup(record => record.TrajectoryId), _ => 1).Score(run);
        Assert.Equal(ExemplarScorer.Prior, Q());
        Assert.Equal((2 + 1) / 5.0, Q(Of(1, run.Id, 1, 1)), 9);
        Assert.Equal((2 + 16) / 36.0, Q(Of(1, run.Id, 20, 15), Of(2, run.Id, 12, 1)), 9);
        Assert.True(Q(Of(1, run.Id, 30, 0)) < 0.1);
    }

    [Fact]
    public void Credits_are_weighted_by_trust_capped_and_ignored_for_the_authors_own_runs()
    {
        var run = Runs.Stored(7, 1.0, "goal");
        double Q(Func<string, double> weightOf, params ExemplarCreditRecord[] records) =>
            new ExemplarScorer("self", records.ToLookup(record => record.TrajectoryId), weightOf).Score(run);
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
}
