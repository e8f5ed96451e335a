using Google.Protobuf;
using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Tests.Matrix;

/// <summary>Tests the validation of public sums. A valid signature alone is not sufficient.</summary>
public sealed class MatrixRecordsTests
{
    private static readonly DateTimeOffset Now = DateTimeOffset.FromUnixTimeMilliseconds(1_800_000_000_000);
    private static readonly KeyPair Author = KeyPair.FromSeed([.. Enumerable.Repeat((byte)1, 32)]);
    private static readonly string Other = KeyPair.FromSeed([.. Enumerable.Repeat((byte)2, 32)]).PeerId.ToString();

    [Fact]
    public void Valid_sums_are_placed_at_their_capability_and_large_claims_gain_no_priority()
    {
        var placement = Place(Delta(Sums(s => Fill(s, OutcomeSums.MaxTerms))))!;
        Assert.Equal((MatrixRecords.GetKey($"{Other}/deploy"), $"{Other}/deploy", 5.0), (placement.Key, placement.Slot, placement.Priority));
        Assert.Equal(MatrixExchangeLimits.MaxPriorityOutcomes, Place(Delta(Sums(s => s.Outcomes = OutcomeSums.MaxOutcomes)))!.Priority);
    }

    [Fact]
    public void Largest_sums_fit_in_a_record()
    {
        var sums = Sums(s => (s.Capability, s.Outcomes, s.Good) = ($"{Other}/".PadRight(MatrixModel.MaxCapabilityIdLength, 'x'), 1 << 30, 1 << 29));
        Fill(sums, OutcomeSums.MaxTerms, count: 1 << 29);
        Assert.InRange(Delta(sums).Bytes.Length, 1, MatrixRecords.Kind.Types[0].MaxRecordBytes);
    }

    [Fact]
    public void Malformed_and_combined_records_are_rejected()
    {
        Assert.Null(Place(Seal(EnvelopeTypes.MatrixDelta, [0xff, 0xff])));
        Assert.Null(Place(Delta()));
        Assert.Null(Place(Seal(EnvelopeTypes.Trajectory, Delta(Sums()).Payload.ToArray())));
        Assert.Null(Place(Delta(Sums(), Sums(s => s.Capability = $"{Other}/skill/deploy"))));
    }

    [Theory]
    [InlineData("an own capability")]
    [InlineData("an own skill")]
    [InlineData("no capability")]
    [InlineData("a capability of no peer")]
    [InlineData("a capability of four parts")]
    [InlineData("no outcome")]
    [InlineData("outcomes beyond all")]
    [InlineData("more good than all")]
    [InlineData("terms unsorted")]
    [InlineData("a term twice")]
    [InlineData("1,025 terms")]
    [InlineData("a good count too few")]
    [InlineData("a bad count too many")]
    [InlineData("a term without counts")]
    [InlineData("a term more often good than all")]
    [InlineData("a term more often bad than all")]
    public void Invalid_sums_are_rejected(string what)
    {
        var bad = Sums(s =>
        {
            s.Capability = CapabilityOf(what) ?? s.Capability;
            switch (what)
            {
                case "no outcome":
                    (s.Outcomes, s.Good) = (0, 0);
                    s.Terms.Clear();
                    s.GoodCounts.Clear();
                    s.BadCounts.Clear();
                    break;
                case "outcomes beyond all":
                    s.Outcomes = OutcomeSums.MaxOutcomes + 1;
                    break;
                case "more good than all":
                    s.Good = s.Outcomes + 1;
                    break;
                case "terms unsorted":
                    (s.Terms[0], s.Terms[1]) = (s.Terms[1], s.Terms[0]);
                    break;
                case "a term twice":
                    s.Terms[1] = s.Terms[0];
                    break;
                case "1,025 terms":
                    Fill(s, OutcomeSums.MaxTerms + 1);
                    break;
                case "a good count too few":
                    s.GoodCounts.RemoveAt(1);
                    break;
                case "a bad count too many":
                    s.BadCounts.Add(1);
                    break;
                case "a term without counts":
                    (s.GoodCounts[0], s.BadCounts[0]) = (0, 0);
                    break;
                case "a term more often good than all":
                    s.GoodCounts[0] = (uint)s.Good + 1;
                    break;
                case "a term more often bad than all":
                    s.BadCounts[0] = (uint)(s.Outcomes - s.Good) + 1;
                    break;
            }
        });
        Assert.Null(Place(Delta(bad)));
    }

    private static string? CapabilityOf(string what) =>
        what switch
        {
            "an own capability" => $"{Author.PeerId}/deploy",
            "an own skill" => $"{Author.PeerId}/skill/deploy",
            "no capability" => "deploy",
            "a capability of no peer" => "nobody/deploy",
            "a capability of four parts" => $"{Other}/skill/deploy/more",
            _ => null,
        };

    private static IndexPlacement? Place(SignedEnvelope envelope) => MatrixRecords.Kind.Place(envelope, Now)?.Placement;

    // Creates sums for five outcomes, three of them successful.
    private static MatrixSums Sums(Action<MatrixSums>? change = null)
    {
        var sums = new MatrixSums
        {
            Capability = $"{Other}/deploy",
            Outcomes = 5,
            Good = 3,
            Terms = { 1, 2 },
            GoodCounts = { 3, 1 },
            BadCounts = { 2, 0 },
        };
        change?.Invoke(sums);
        return sums;
    }

    private static void Fill(MatrixSums sums, int terms, uint count = 1)
    {
        sums.Terms.Clear();
        sums.GoodCounts.Clear();
        sums.BadCounts.Clear();
        sums.Terms.AddRange(Enumerable.Range(1, terms).Select(i => (uint)i));
        sums.GoodCounts.AddRange(Enumerable.Repeat(count, terms));
        sums.BadCounts.AddRange(Enumerable.Repeat(count, terms));
    }

    private static SignedEnvelope Delta(params MatrixSums[] sums) => Seal(EnvelopeTypes.MatrixDelta, new MatrixDelta { Sums = { sums } }.ToByteArray());

    private static SignedEnvelope Seal(string type, byte[] payload) =>
        SignedEnvelope.Seal(Author, type, payload, new HybridTime((ulong)Now.ToUnixTimeMilliseconds(), 0));
}
