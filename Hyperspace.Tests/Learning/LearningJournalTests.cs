using System.Collections.Frozen;
using Google.Protobuf;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning;
using Hyperspace.Actors.Learning.Contexts;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Learning.Trajectories;

namespace Hyperspace.Tests.Learning;

/// <summary>Pins the serialized format of the learning journal. Existing journals must always remain readable.</summary>
public class LearningJournalTests
{
    private static readonly ByteString Exemplar = ByteString.CopyFrom(Enumerable.Repeat((byte)0xe1, 32).ToArray());
    private static readonly ByteString Envelope = ByteString.CopyFrom(Runs.Seal(1, EnvelopeTypes.ExemplarCredits, Credits()).Bytes.Span);

    private static readonly ContextHanded Handed = new()
    {
        ContextId = "ctx_1",
        SessionId = "ses_1",
        BulletIds = { "b1", "b2" },
        Exemplars = { Exemplar },
        Version = 2,
        Stable = true,
    };

    private static readonly FrozenDictionary<string, (IMessage Record, string Hex)> Frozen = new Dictionary<string, (IMessage Record, string Hex)>
    {
        ["context-handed:1"] = (
            Handed,
            "0a056374785f3112057365735f311a0262311a0262322220e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e128023001"
        ),
        ["run-ended:1"] = (
            new RunEnded
            {
                TrajectoryId = Exemplar,
                ContextIds = { "ctx_1", "ctx_2" },
                Outcome = Outcome.Failure,
            },
            "0a20e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e112056374785f3112056374785f321802"
        ),
        ["exemplars-counted:1"] = (
            new ExemplarsCounted { Own = 20, Growing = { Exemplar } },
            "08141220e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1"
        ),
        ["contexts:1"] = (
            new ContextSnapshot
            {
                Open = { Handed },
                Closed = { "ctx_0" },
                Handed = 7,
                Counters =
                {
                    new ExemplarCounter
                    {
                        TrajectoryId = Exemplar,
                        Retrieved = 5,
                        Succeeded = 4,
                    },
                },
                OwnExemplars = 20,
                Version = 2,
                Stable = { Exemplar },
                Aside = { Exemplar },
                StableRuns = 4,
                StableSuccesses = 3,
                GrowingRuns = 12,
                GrowingSuccesses = 11,
            },
            "0a3c0a056374785f3112057365735f311a0262311a0262322220e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e12802300112056374785f30180722260a20e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e110051804301438024220e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e14a20e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e150045803600c680b"
        ),
        ["task-type-remembered:1"] = (new TaskTypeRemembered { TaskType = "docs-lookup" }, "0a0b646f63732d6c6f6f6b7570"),
    }.ToFrozenDictionary(StringComparer.Ordinal);

    public static TheoryData<string> Manifests => [.. LearningJournal.Format.Manifests];

    [Theory]
    [MemberData(nameof(Manifests))]
    public void Journal_record_matches_its_frozen_bytes(string manifest)
    {
        Assert.True(Frozen.TryGetValue(manifest, out var frozen), $"No frozen bytes exist for manifest {manifest}. Add them to this test.");
        Assert.Equal(manifest, LearningJournal.Format.GetManifest(frozen.Record));
        Assert.Equal(frozen.Hex, Convert.ToHexStringLower(LearningJournal.Format.ToBytes(frozen.Record)));
        Assert.Equal(frozen.Record, LearningJournal.Format.FromBytes(manifest, Convert.FromHexString(frozen.Hex)));
    }

    [Fact]
    public void Every_frozen_manifest_is_still_supported() => Assert.Subset(LearningJournal.Format.Manifests.ToHashSet(), Frozen.Keys.ToHashSet());

    [Fact]
    public void Credits_in_a_stored_envelope_are_read_as_signed()
    {
        var record = Assert.Single(ExemplarCreditRecord.Read(SignedEnvelope.OpenAsSigned(Envelope.Memory, out _)!, Runs.TaskType, out _)!);
        Assert.Equal(
            (Convert.ToHexStringLower(Exemplar.Span), Runs.Author(1).PeerId.ToString(), 5UL, 4UL),
            (record.TrajectoryId, record.Author, record.Retrieved, record.Succeeded)
        );
    }

    [Fact]
    public void Frozen_snapshot_restores_the_context_state()
    {
        var state = ContextState.FromSnapshot((ContextSnapshot)Frozen["contexts:1"].Record, Runs.TaskType);
        Assert.Equal((7L, 20L, 2), (state.IssuedCount, state.Versions.LocalExemplarCount, state.Versions.Version));
        Assert.Null(state.ValidateContextId("ctx_1"));
        Assert.Contains("already used for another run", state.ValidateContextId("ctx_0")!.Message, StringComparison.Ordinal);
        Assert.Equal((new SegmentTally(4, 3), new SegmentTally(12, 11)), (state.Versions.StableTally, state.Versions.GrowingTally));
        Assert.Equal(Frozen["contexts:1"].Record, state.ToSnapshot());
    }

    private static ExemplarCredits Credits() =>
        new()
        {
            TaskType = Runs.TaskType,
            Credits =
            {
                new ExemplarCredit
                {
                    TrajectoryId = Exemplar,
                    Retrieved = 5,
                    Succeeded = 4,
                },
            },
        };
}
