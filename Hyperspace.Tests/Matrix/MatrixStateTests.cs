using FsCheck;
using FsCheck.Fluent;
using FsCheck.Xunit;
using Google.Protobuf;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Tests.Matrix;

/// <summary>
/// Tests the handling of gossiped deltas and votes. Any order, duplication and partition must produce the same sums and envelopes, even if an author
/// equivocates. The data stored per author must be bounded.
/// </summary>
public sealed class MatrixStateTests
{
    private const string Self = "me";
    private static readonly KeyPair[] Keys = [.. Enumerable.Range(0, 3).Select(i => KeyPair.FromSeed([.. Enumerable.Repeat((byte)(10 + i), 32)]))];
    private static readonly string Provider = KeyPair.FromSeed([.. Enumerable.Repeat((byte)77, 32)]).PeerId.ToString();
    private static readonly OutcomeSums Good = OutcomeSums.Empty.With([7], good: true);
    private static ulong _ticks;

    /// <summary>A gossiped message: either a delta envelope or a vote.</summary>
    private sealed record Statement(SignedEnvelope? Delta, string Author, MatrixVote? Vote);

    [ThoroughProperty(100)]
    public Property Same_deltas_in_any_order_produce_the_same_sums_and_envelopes_regardless_of_votes()
    {
        // Use few outcomes and terms, so that many sums have the same outcome count and many are identical.
        var sums = from capability in Gen.Choose(0, 2) from outcomes in Gen.Choose(1, 3) from good in Gen.Choose(0, 1) select (capability, outcomes, good);
        var said =
            from author in Gen.Choose(0, 1)
            from isVote in Gen.Elements(true, false, false)
            from content in Gen.NonEmptyListOf(sums)
            select (author, isVote, content.Take(3).ToList());
        var histories =
            from all in Gen.ListOf(said)
            from first in Gen.Choose(0, 99999)
            from second in Gen.Choose(0, 99999)
            select (all.ToList(), first, second);
        return Prop.ForAll(Arb.From(histories), history =>
        {
            var all = history.Item1.ConvertAll(s =>
                s.isVote ? Vote(s.author, s.Item3[0].capability, (ulong)s.Item3[0].outcomes, s.Item3[0].good > 0) : Delta(s.author, s.Item3)
            );

            // Finally, each author publishes a delta that covers all its votes. Until then, only some peers may have received the votes.
            var last = Enumerable.Range(0, 2).Select(a => Delta(a, [.. Enumerable.Range(0, 3).Select(c => (c, 4, 1))])).ToList();
            using var one = Replay(all, last, history.first);
            using var other = Replay(all.Where(s => s.Delta is not null).ToList(), last, history.second);
            using var late = Synced(one);
            using var later = Synced(late);
            using var untold = Replay(all, [], history.first);
            using var unvoted = Replay(all.Where(s => s.Delta is not null).ToList(), [], history.second);
            return Same(one, other).And(Same(one, late)).And(Same(one, later)).And(untold.Proofs.Digests.SequenceEqual(unvoted.Proofs.Digests));
        });
    }

    [Property(MaxTest = 100)]
    public Property Conflicting_deltas_with_equal_outcome_counts_converge()
    {
        var sums = from capability in Gen.Choose(0, 2) from good in Gen.Choose(0, 2) select (capability, 2, good);
        var histories =
            from all in Gen.ListOf(Gen.NonEmptyListOf(sums))
            from first in Gen.Choose(0, 99999)
            from second in Gen.Choose(0, 99999)
            select (all.ToList(), first, second);
        return Prop.ForAll(Arb.From(histories), history =>
        {
            var all = history.Item1.ConvertAll(s => Delta(0, [.. s.Take(3)]));
            using var one = Replay(all, [], history.first);
            using var other = Replay(all, [], history.second);
            using var late = Synced(one);
            return Same(one, other).And(Same(one, late));
        });
    }

    [Fact]
    public void Delta_overrides_votes_with_the_same_outcome_count()
    {
        var (one, other) = (New(), New());
        one.ApplyVote(AuthorOf(0), Vote(0, 0, 1, good: true).Vote!, mayValidate: () => false);
        other.ApplyVote(AuthorOf(0), Vote(0, 0, 1, good: false).Vote!, mayValidate: () => false);
        foreach (var good in new[] { 0, 1 })
        {
            var delta = Delta(good, [(0, 1, 1)]);
            Apply(one, delta);
            Apply(other, delta);
        }

        Assert.Equal(1UL, one.Model.Find(AuthorOf(0), CapabilityOf(0)).Good);
        Assert.True(AreEqual(one, other));
    }

    [ThoroughFact]
    public void Envelopes_beyond_the_capability_limit_are_not_stored_in_any_order()
    {
        var deltas = Enumerable
            .Range(0, (MatrixModel.MaxCapabilities / 64) + 3)
            .Select(i => Sealed(0, [.. Enumerable.Range(i * 64, 64).Select(c => ($"{Provider}/{c:D5}", Good))]))
            .ToList();
        var (ascending, descending) = (New(), New());
        foreach (var vote in Enumerable.Range(0, 10))
        {
            descending.ApplyVote(
                AuthorOf(0),
                new MatrixVote
                {
                    Capability = $"{Provider}/! {vote}",
                    Ordinal = 1,
                    Query = "rain",
                    Vote = 1,
                },
                mayValidate: () => false
            );
        }

        deltas.ForEach(d => Apply(ascending, d));
        Enumerable.Reverse(deltas).ToList().ForEach(d => Apply(descending, d));
        Assert.Equal(MatrixModel.MaxCapabilities, descending.Model.GetSums(AuthorOf(0)).Count);
        Assert.Equal(MatrixModel.MaxCapabilities / 64, descending.Proofs.GetKeys(AuthorOf(0)).Count);
        Assert.Equal(MatrixModel.MaxCapabilities / 64, Count(descending, "envelopes"));
        Assert.Equal(MatrixModel.MaxCapabilities, Count(descending, "proofs"));
        Assert.True(AreEqual(ascending, descending));
        Assert.All(deltas.TakeLast(3), d =>
            Assert.True(ascending.Rejected.Contains(MatrixProofs.GetKey(d.Delta!)) && descending.Rejected.Contains(MatrixProofs.GetKey(d.Delta!)))
        );

        // A vote cannot evict sums that are backed by a signed envelope.
        Assert.Equal(
            VoteResult.Refused,
            descending.ApplyVote(
                AuthorOf(0),
                new MatrixVote
                {
                    Capability = $"{Provider}/!",
                    Ordinal = 1,
                    Query = "rain",
                    Vote = 1,
                },
                mayValidate: () => false
            )
        );
    }

    [Fact]
    public void Proofs_survive_a_restart_even_when_later_votes_were_applied()
    {
        var folder = Directory.CreateTempSubdirectory("matrix").FullName;
        try
        {
            var said = new[] { Delta(0, [(0, 2, 0)]), Delta(0, [(0, 2, 1)]) };
            Array.Sort(said, (a, b) => MatrixGossip.ReadDelta(a.Delta!)![0].Sums.CompareTo(MatrixGossip.ReadDelta(b.Delta!)![0].Sums));
            var (less, greater) = (said[0], said[1]);
            using (var state = new MatrixState(MatrixStore.Open(folder, out _), Self, trust: null))
            {
                Apply(state, greater);
                state.ApplyVote(AuthorOf(0), Vote(0, 0, 3, good: true).Vote!, mayValidate: () => false);
                state.Store.Write("INSERT INTO proofs VALUES ('gone', 'gone/tool', 1, 5)");
                state.Store.Write("INSERT INTO envelopes VALUES (5, 'gone', x'00')");
                state.Store.Commit();
            }

            using var again = new MatrixState(MatrixStore.Open(folder, out _), Self, trust: null);
            Assert.Equal(3UL, again.Model.Find(AuthorOf(0), CapabilityOf(0)).Outcomes);
            Assert.Equal(2UL, again.Proofs.GetProvenOutcomeCount(AuthorOf(0), CapabilityOf(0)));
            Assert.Equal(1, Count(again, "envelopes"));
            Assert.Equal(0UL, again.Proofs.GetDigest("gone"));
            Apply(again, less);
            Assert.Equal([MatrixProofs.GetKey(greater.Delta!)], again.Proofs.GetKeys(AuthorOf(0)));
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }

    [Fact]
    public void Only_envelopes_referenced_by_a_proof_are_served()
    {
        using var state = New();
        var delta = Delta(0, [(0, 1, 1)]);
        Apply(state, delta);
        state.Store.Write("INSERT INTO envelopes VALUES (5, 'gone', x'00')");
        Assert.Equal(delta.Delta!.Bytes.ToArray(), Assert.Single(state.GetEnvelopes([5, 6, MatrixProofs.GetKey(delta.Delta)], 1000)));
        Assert.Empty(state.GetEnvelopes([MatrixProofs.GetKey(delta.Delta)], 0));
    }

    private static MatrixState New() => new(MatrixStore.Open(null, out _), Self, trust: null);

    private static string AuthorOf(int author) => Keys[author].PeerId.ToString();

    private static string CapabilityOf(int capability) => $"{Provider}/{capability}";

    private static Statement Vote(int author, int capability, ulong ordinal, bool good) =>
        new(
            null,
            AuthorOf(author),
            new MatrixVote
            {
                Capability = CapabilityOf(capability),
                Ordinal = ordinal,
                Query = "rain",
                Vote = good ? 1 : -1,
            }
        );

    private static Statement Delta(int author, List<(int Capability, int Outcomes, int Good)> content) =>
        Sealed(
            author,
            content.ConvertAll(c =>
            {
                var sums = OutcomeSums.Empty;
                for (var i = 0; i < c.Outcomes; i++)
                {
                    sums = sums.With([3], i < c.Good);
                }

                return (CapabilityOf(c.Capability), sums);
            })
        );

    private static Statement Sealed(int author, List<(string Capability, OutcomeSums Sums)> content)
    {
        var payload = new MatrixDelta { Sums = { content.Select(c => c.Sums.ToWire(c.Capability)) } };
        var time = new HybridTime(1_000_000 + Interlocked.Increment(ref _ticks), 0);
        return new Statement(SignedEnvelope.Seal(Keys[author], EnvelopeTypes.MatrixDelta, payload.ToByteArray(), time), AuthorOf(author), null);
    }

    private static void Apply(MatrixState state, Statement said)
    {
        if (said.Delta is { } envelope)
        {
            state.Merge(envelope, MatrixGossip.ReadDelta(envelope)!);
        }
        else
        {
            state.ApplyVote(said.Author, said.Vote!, mayValidate: () => false);
        }
    }

    private static MatrixState Replay(List<Statement> said, List<Statement> lastly, int seed)
    {
        var random = new Random(seed);
        var state = New();
        var received = said.Concat(said.Where(_ => random.Next(3) == 0)).ToArray();
        random.Shuffle(received);
        foreach (var one in received.Concat(lastly))
        {
            Apply(state, one);
        }

        return state;
    }

    // Creates the state of a new peer that has synced all envelopes.
    private static MatrixState Synced(MatrixState from)
    {
        var state = New();
        foreach (var bytes in from.GetEnvelopes(from.Proofs.Digests.SelectMany(a => from.Proofs.GetKeys(a.Author)).Order(), int.MaxValue))
        {
            var envelope = SignedEnvelope.Open(bytes, DateTimeOffset.UtcNow, out _)!;
            state.Merge(envelope, MatrixGossip.ReadDelta(envelope)!);
        }

        return state;
    }

    private static Property Same(MatrixState one, MatrixState other) => AreEqual(one, other).ToProperty();

    private static bool AreEqual(MatrixState one, MatrixState other) =>
        one.Model.ToCanonicalBytes().SequenceEqual(other.Model.ToCanonicalBytes())
        && one.Proofs.Digests.SequenceEqual(other.Proofs.Digests)
        && one.Proofs.Digests.All(a =>
            one.Proofs.GetKeys(a.Author).Order().SequenceEqual(other.Proofs.GetKeys(a.Author).Order())
            && one.Proofs.GetKeys(a.Author).All(k => one.Store.FindEnvelope(k) is not null)
        );

    private static int Count(MatrixState state, string table)
    {
        using var reader = state.Store.Read($"SELECT count(*) FROM {table}");
        reader.Read();
        return reader.GetInt32(0);
    }
}
