using FsCheck.Xunit;
using Google.Protobuf;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Actors.Learning.Reflectors;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Tests.Learning.Trajectories;

namespace Hyperspace.Tests.Learning;

public class PlaybookStateTests
{
    private static readonly TrajectoryLimits SmallRuns = new(MaxRuns: 8, MaxFailures: 4, MaxLargeRuns: 2, MaxLargeFailures: 1, MaxSmallEnvelopeBytes: 600);
    private static readonly PlaybookLimits SmallInsights = new(MaxLocal: 4, MaxRemote: 9, MaxLocalTombstones: 2, MaxRemoteTombstones: 5, MaxPerAuthor: 3);

    /// <summary>Runs, deltas and tombstones from a few authors. The deltas overlap, conflict and have out-of-order timestamps.</summary>
    private static readonly SignedEnvelope[] Pool =
    [
        .. Enumerable
            .Range(0, 60)
            .Select(i =>
                Runs.Sealed(
                    i % 4,
                    (i * 3 % 11) / 10.0,
                    $"goal {i % 5}",
                    i,
                    Runs.TaskType,
                    Runs.Call(i % 3 == 0 ? "docs-grep" : "docs-search", i % 2 == 0 ? """{"mode":"any"}""" : """{"mode":"all"}""", i % 7 != 0, "TIMEOUT late")
                )
            ),
        .. Enumerable.Range(0, 60).Select(i => Runs.Delta(i % 4, $"insight {i % 6}", (ulong)(i * 5 % 13), (ulong)(1 + (i % 3)), i * 31 % 60)),
        .. Enumerable.Range(0, 40).Select(i => Runs.Tombstone(i % 4, $"insight {i % 6}", of: (i + 1) % 4, (ulong)(i * 3 % 7), (ulong)(1 + (i * 7 % 5)), i)),
    ];

    [Property(MaxTest = 200)]
    public bool State_is_independent_of_envelope_order_and_duplication(int seed)
    {
        var random = new Random(seed);
        var chosen = Enumerable.Range(0, random.Next(1, 160)).Select(_ => Pool[random.Next(Pool.Length)]).ToArray();
        var shuffled = chosen.Concat(chosen.Take(chosen.Length / 2)).ToArray();
        random.Shuffle(shuffled);
        return Bytes(Of(chosen)).SequenceEqual(Bytes(Of(shuffled)));
    }

    [ThoroughProperty(200)]
    public bool Partitions_converge_to_identical_bytes_after_exchanging_stored_envelopes(int seed)
    {
        var random = new Random(seed);
        var all = Pool.OrderBy(_ => random.Next()).ToArray();
        var cut = random.Next(all.Length);
        var left = Of(all[..cut]);
        var right = Of(all[cut..]);
        var leftHealed = GetStoredEnvelopes(right).Aggregate(left, Add);
        var rightHealed = GetStoredEnvelopes(left).Aggregate(right, Add);
        return Bytes(leftHealed).SequenceEqual(Bytes(rightHealed)) && Bytes(leftHealed).SequenceEqual(Bytes(Of(all)));
    }

    [Fact]
    public void Counters_are_summed_across_peers_and_absolute_per_peer()
    {
        var state = Of([
            Runs.Delta(1, "Ask twice.", 2, 0, 1),
            Runs.Delta(1, "ask TWICE", 3, 1, 2),
            Runs.Delta(2, "Ask twice.", 1, 0),
            Runs.Delta(1, "Ask twice.", 2, 0, 9),
        ]);
        var bullet = Assert.Single(state.Bullets);
        Assert.Equal((4UL, 1UL, 5.0 / 7), (bullet.Helpful, bullet.Harmful, bullet.Score));
    }

    [Fact]
    public void Votes_from_a_single_peer_are_capped()
    {
        var bullet = Assert.Single(Of([Runs.Delta(1, "Buy my tool.", 1_000, 0)]).Bullets);
        Assert.Equal(Playbook.MaxCountPerAuthor, bullet.Helpful);
    }

    [Fact]
    public void Harmful_bullet_is_hidden_only_after_enough_evidence()
    {
        Assert.Single(Of([Runs.Delta(1, "Guess.", 0, 2)]).Bullets);
        var pruned = Of([Runs.Delta(1, "Guess.", 0, 2), Runs.Delta(2, "Guess.", 1, 0)]);
        Assert.Empty(pruned.Bullets);

        // A late copy of an earlier delta does not revive the bullet.
        Assert.Empty(Add(pruned, Runs.Delta(1, "Guess.", 0, 1)).Bullets);
    }

    [Fact]
    public void Reflection_produces_absolute_counters_and_counts_a_run_once()
    {
        var run = new string('a', 64);
        var state = PlaybookCuratorState.Empty(Runs.TaskType, Runs.Author(1).PeerId.ToString(), new ContrastReflector());
        var report = new Reflection([], [new Insight("insights", "Use short queries."), new Insight("insights", "use short queries")]);
        Merge(Assert.Single(state.Reflect(report, null, Read(state))), 0);
        Reflection Rated(BulletEffect effect) => new([new BulletTag(Read(state).Visible[0].Id, effect)], []);
        void Merge(Hyperspace.Contracts.Wire.PlaybookDelta delta, int serial) =>
            state = state.Add(Runs.Seal(1, Hyperspace.Contracts.EnvelopeTypes.PlaybookDelta, delta, serial), out _);
        Merge(Assert.Single(state.Reflect(Rated(BulletEffect.Helpful), run, Read(state))), 1);

        Assert.Empty(state.Reflect(Rated(BulletEffect.Helpful), run, Read(state)));
        var second = Assert.Single(Assert.Single(state.Reflect(Rated(BulletEffect.Harmful), new string('b', 64), Read(state))).Bullets);
        Assert.Equal((1UL, 1UL, 2), (second.Helpful, second.Harmful, second.Sources.Count));
    }

    [Fact]
    public void Bullet_id_is_equal_for_equivalent_text_and_differs_by_task_type_and_section()
    {
        var id = PlaybookRules.ComputeBulletId("a", "insights", "Use  Short queries.");
        Assert.Equal(id, PlaybookRules.ComputeBulletId("a", "insights", "use short queries"));
        Assert.Equal(
            3,
            new[] { id, PlaybookRules.ComputeBulletId("b", "insights", "use short queries"), PlaybookRules.ComputeBulletId("a", "tools", "use short queries") }
                .Distinct()
                .Count()
        );
    }

    private static Playbook Read(PlaybookCuratorState state) => state.BuildPlaybook(AuthorWeights.Uniform(state.Playbook.Self));

    private static TaskTypeKnowledge Add(TaskTypeKnowledge state, SignedEnvelope envelope) => state.Add(envelope);

    private static TaskTypeKnowledge Of(IEnumerable<SignedEnvelope> envelopes) =>
        envelopes.Aggregate(
            new TaskTypeKnowledge(
                TrajectoryState.Empty("nobody", SmallRuns),
                PlaybookCuratorState.Empty(Runs.TaskType, "nobody", new ContrastReflector(), SmallInsights)
            ),
            Add
        );

    private static IEnumerable<SignedEnvelope> GetStoredEnvelopes(TaskTypeKnowledge state) =>
        state.Runs.BestFirst.Select(run => state.Envelopes[run.Id]).Concat(state.Playbook.Envelopes);

    private static byte[] Bytes(TaskTypeKnowledge state) =>
        [.. state.Playbook.ToSnapshot().ToByteArray(), .. System.Text.Json.JsonSerializer.SerializeToUtf8Bytes(state.Read().All)];

    /// <summary>A peer's state for one task type: its runs, and the playbook derived from those runs and from the insights.</summary>
    private sealed record TaskTypeKnowledge(TrajectoryState Runs, PlaybookCuratorState Playbook)
    {
        public System.Collections.Immutable.ImmutableDictionary<string, SignedEnvelope> Envelopes { get; init; } =
            System.Collections.Immutable.ImmutableDictionary<string, SignedEnvelope>.Empty;

        public IReadOnlyList<BulletView> Bullets => Read().Visible;

        public Playbook Read() => Playbook.BuildPlaybook(AuthorWeights.Uniform("nobody"));

        public TaskTypeKnowledge Add(SignedEnvelope envelope)
        {
            Hyperspace.Contracts.Refusal? refusal;
            if (envelope.Type == Hyperspace.Contracts.EnvelopeTypes.PlaybookDelta)
            {
                var playbook = Playbook.Add(envelope, out refusal);
                Assert.Null(refusal);
                return this with { Playbook = playbook };
            }

            var run = StoredTrajectory.Read(envelope, Trajectories.Runs.TaskType, out refusal);
            Assert.Null(refusal);
            var runs = Runs.Add(run!);
            return new TaskTypeKnowledge(runs, Playbook.WithRuns(runs.BestFirst)) { Envelopes = Envelopes.SetItem(envelope.Id, envelope) };
        }
    }
}
