using System.Collections.Frozen;
using Google.Protobuf;
using Hyperspace.Actors.Learning;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Learning.Trajectories;

namespace Hyperspace.Tests.Learning;

/// <summary>Pins the serialized format of the learning journal. Existing journals must always remain readable.</summary>
public class LearningJournalTests
{
    private static readonly ContextHanded Handed = new()
    {
        ContextId = "ctx_1",
        SessionId = "ses_1",
        Exemplars = { ["e1"] = "private" },
    };

    private static readonly FrozenDictionary<string, (IMessage Record, string Hex)> Frozen = new Dictionary<string, (IMessage Record, string Hex)>
    {
        ["context-handed:1"] = (Handed, "0a056374785f3112057365735f31420d0a026531120770726976617465"),
        ["run-ended:1"] = (new RunEnded { ContextIds = { "ctx_1", "ctx_2" } }, "12056374785f3112056374785f32"),
        ["contexts:1"] = (
            new ContextSnapshot { Open = { Handed }, Closed = { "ctx_0" } },
            "0a1d0a056374785f3112057365735f31420d0a02653112077072697661746512056374785f30"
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
}
