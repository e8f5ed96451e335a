using Google.Protobuf;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Contexts;
using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Actors.Learning.Reflectors;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Tests.Learning.Trajectories;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests how far authors with zero or provisional trust can influence this peer's view of a playbook.</summary>
public class PlaybookTrustTests
{
    private const int Self = 5;
    private const int Friend = 1;
    private const int Stranger = 2;

    private static readonly AuthorWeights Weights = new(PeerId(Self), author => author == PeerId(Friend) ? 1 : 0);

    [Fact]
    public void Stranger_cannot_change_the_text_of_a_bullet_derived_from_runs()
    {
        var derived = new ContrastReflector().Reflect([
            Runs.Stored(Friend, 1.0, "one", 0, Runs.Call("docs-search", """{"mode":"any"}""")),
            Runs.Stored(Friend, 0.0, "two", 1, Runs.Call("docs-search", """{"mode":"all"}""")),
        ]);
        var advice = derived.Single(bullet => bullet.Section == ParameterAdvice.Section);
        var state = Of(Published(Stranger, ParameterAdvice.Section, advice.Text.ToUpperInvariant(), 9));
        foreach (var weights in new[] { Weights, AuthorWeights.Uniform(PeerId(Self)) })
        {
            Assert.Equal(
                advice.Text,
                Playbook.Build(Runs.TaskType, derived, state.Select(), weights).Visible.Single(bullet => bullet.Section == ParameterAdvice.Section).Text
            );
        }
    }

    [Fact]
    public void Stranger_cannot_change_the_text_or_sources_of_a_trusted_peers_bullet()
    {
        var honest = Of(Published(Friend, "insights", "Set mode=any.", 4, new string('f', 64)));
        var strangers = Enumerable
            .Range(0, PlaybookRules.MaxSources)
            .Select(i => new string('0', 62) + i.ToString("x2", System.Globalization.CultureInfo.InvariantCulture))
            .ToArray();
        var read = Read(Merge(honest, Published(Stranger, "insights", "SET MODE=ANY.", 9, strangers)));
        var bullet = Assert.Single(read.Visible);
        Assert.Equal("Set mode=any.", bullet.Text);
        Assert.Equal([new string('f', 64)], bullet.Sources);
    }

    [Fact]
    public void Most_trusted_author_determines_the_text_and_all_trusted_authors_add_sources()
    {
        var state = Of(
            Published(
                Friend,
                "insights",
                "Set mode=any.",
                4,
                [.. Enumerable.Range(16, 16).Select(i => i.ToString("x64", System.Globalization.CultureInfo.InvariantCulture))]
            ),
            Published(
                Stranger,
                "insights",
                "SET mode=any.",
                4,
                [.. Enumerable.Range(0, 16).Select(i => i.ToString("x64", System.Globalization.CultureInfo.InvariantCulture))]
            )
        );
        var bullet = Assert.Single(Read(state, new AuthorWeights(PeerId(Self), author => author == PeerId(Friend) ? 1 : 0.25)).Visible);
        Assert.Equal("Set mode=any.", bullet.Text);
        Assert.Equal(
            8,
            bullet.Sources.Count(source => string.CompareOrdinal(source, 16.ToString("x64", System.Globalization.CultureInfo.InvariantCulture)) >= 0)
        );
    }

    [Fact]
    public void Credited_bullet_is_signed_with_the_text_that_was_displayed()
    {
        var state = Of(Published(Friend, "insights", "Set mode=any.", 4), Published(Stranger, "insights", "SET MODE=ANY.", 9));
        var read = Read(state);
        var credit = new Reflection([new BulletTag(Assert.Single(read.Visible).Id, BulletEffect.Helpful)], []);
        var delta = Assert.Single(state.Reflect(Runs.TaskType, credit, trajectoryId: null, read));
        Assert.Equal("Set mode=any.", Assert.Single(delta.Bullets).Text);
    }

    [Theory]
    [InlineData(" Set mode=any.")]
    [InlineData("Set mode=any. ")]
    [InlineData("Set  mode=any.")]
    [InlineData("Set\u00a0mode=any.")]
    [InlineData("Set \u2003mode=any.")]
    public void Bullet_text_with_extra_or_unusual_whitespace_is_rejected(string text)
    {
        Assert.False(PlaybookRules.IsValidText(text));
        Assert.Equal("Set mode=any.", PlaybookRules.NormalizeSpaces(text));
        Assert.True(PlaybookRules.IsValidText(PlaybookRules.NormalizeSpaces(text)));
    }

    [Fact]
    public void Strangers_with_large_counters_do_not_make_a_tombstone_cover_all_authors()
    {
        var state = Of(Runs.Delta(Self, "Guess.", 0, 3), Runs.Delta(Friend, "Guess.", 1, 3));
        for (var i = 0; i < PlaybookRules.MaxAuthorsSeen + 1; i++)
        {
            var loud = new PlaybookDelta
            {
                TaskType = Runs.TaskType,
                Bullets =
                {
                    new BulletCount
                    {
                        Section = "insights",
                        Text = "Guess.",
                        Helpful = PlaybookRules.MaxCount,
                        Harmful = PlaybookRules.MaxCount,
                        Neutral = PlaybookRules.MaxCount,
                    },
                },
            };
            state = Merge(
                state,
                SignedEnvelope.Seal(
                    KeyPair.FromSeed([.. Enumerable.Repeat((byte)(100 + i), 32)]),
                    EnvelopeTypes.PlaybookDelta,
                    loud.ToByteArray(),
                    new HybridTime(1, 1)
                )
            );
        }

        var delta = state.Prune(Runs.TaskType, Read(state))!;
        var tombstone = Assert.Single(delta.Tombstones);
        Assert.Equal(new[] { PeerId(Self), PeerId(Friend) }.Order(StringComparer.Ordinal), tombstone.Seen.Select(seen => seen.Author));
        Assert.Null(tombstone.Others);

        // Evidence from an honest peer unknown to the tombstone counts in full. For a known peer, only the increase counts.
        state = Merge(state, Runs.Seal(Self, EnvelopeTypes.PlaybookDelta, delta, 1));
        Assert.Empty(Read(state).Visible);
        state = Merge(Merge(state, Runs.Delta(Friend, "Guess.", 3, 3, 2)), Runs.Delta(3, "Guess.", 2, 0));
        Assert.Single(Read(state, new AuthorWeights(PeerId(Self), author => author == PeerId(Friend) || author == PeerId(3) ? 1 : 0)).Visible);
    }

    [Fact]
    public void Tombstone_always_lists_its_own_author_and_its_coverage_never_shrinks()
    {
        var records = Enumerable
            .Range(1, 30)
            .Select(n => new InsightRecord("id", "author" + n, new BulletCount { Harmful = 100 }, Runs.Delta(1, "x", 1, 0)))
            .ToList();
        var first = new TombstoneRecord(TombstoneRecord.CreateCovering("id", records, "self", previous: null)!, Runs.Delta(1, "x", 1, 0));
        records.Add(new InsightRecord("id", "self", new BulletCount { Harmful = 1 }, Runs.Delta(1, "x", 1, 0)));
        var covering = TombstoneRecord.CreateCovering("id", records, "self", first);

        // The first tombstone has an upper bound for unlisted authors. No new tombstone is needed until this peer's count exceeds that bound.
        Assert.Null(covering);
        records[^1] = records[^1] with { Count = new BulletCount { Harmful = 101 } };
        var second = new TombstoneRecord(TombstoneRecord.CreateCovering("id", records, "self", first)!, Runs.Delta(1, "x", 1, 0, 2));
        Assert.Equal(101UL, second.FindListedEvidence("self")!.Value.Harmful);
        Assert.True(TombstoneRecord.MostCoveredFirst.Compare(second, first) < 0);
        Assert.All(records, record => Assert.Equal(0UL, record.Evidence.Subtract(second.GetCoveredEvidence(record.Author)).Total));
    }

    [Fact]
    public void Runs_from_strangers_cannot_reverse_derived_advice()
    {
        static StoredTrajectory Run(int author, bool good, string tool, string mode, int serial) =>
            Runs.Stored(author, good ? 1.0 : 0.0, "goal", serial, Runs.Call(tool, $$"""{"mode":"{{mode}}"}"""));
        var honest = Enumerable
            .Range(0, 5)
            .SelectMany(i =>
                new[]
                {
                    Run(Friend, true, "docs-search", "any", i),
                    Run(Friend, false, "docs-search", "all", 100 + i),
                    Run(Friend, false, "docs-grep", "any", 200 + i),
                }
            );
        var made = Enumerable
            .Range(0, 30)
            .SelectMany(i =>
                new[]
                {
                    Run(Stranger, true, "docs-search", "all", i),
                    Run(Stranger, false, "docs-search", "any", 100 + i),
                    Run(Stranger, true, "docs-grep", "any", 200 + i),
                }
            );
        var curated = PlaybookCuratorState
            .Empty(Runs.TaskType, PeerId(Self), new ContrastReflector())
            .WithRuns([.. honest.Concat(made).Order(StoredTrajectory.BestFirst)]);
        string[] Published(AuthorWeights weights) => [.. curated.BuildPlaybook(weights).Visible.Select(bullet => bullet.Text)];

        const string Reversed = """Call docs-search with mode="all"; mode="any" failed.""";
        string[] expected =
        [
            """Call docs-search with mode="any"; mode="all" failed.""",
            "Use docs-search; runs without it failed.",
            "Avoid docs-grep; runs that used it failed.",
        ];
        Assert.Equal(expected.Order(), Published(Weights).Order());

        // Advice is derived again when weights change. Strangers' runs are used only if there are no trusted runs.
        Assert.Contains(Reversed, Published(new AuthorWeights(PeerId(Self), author => author == PeerId(Stranger) ? 1 : 0)));
        Assert.Contains(Reversed, Published(new AuthorWeights(PeerId(Self), _ => 0)));
        Assert.Equal(expected.Order(), Published(Weights).Order());
    }

    [Fact]
    public void Bullets_from_strangers_rank_last_without_counts_and_are_issued_only_as_a_fallback()
    {
        // An attacker can brute-force a text whose id sorts first.
        var spam = Enumerable
            .Range(0, 1_000)
            .Select(i => $"Buy {i}.")
            .MinBy(text => PlaybookRules.ComputeBulletId(Runs.TaskType, "insights", text), StringComparer.Ordinal)!;
        var foreign = Of([.. Enumerable.Range(2, 3).Select(author => Runs.Delta(author, spam, 1_000, 0))]);
        var state = Merge(foreign, Runs.Delta(Self, "Ask for one page.", 0, 0));
        var visible = Read(state).Visible;
        Assert.Equal(["Ask for one page.", spam], visible.Select(bullet => bullet.Text));
        Assert.Equal((0UL, 0, 0.5), (visible[1].Helpful, visible[1].Authors, visible[1].Score));
        Assert.Equal(1, visible[0].Authors);

        static IEnumerable<string> HandedOut(Playbook playbook) =>
            ContextTokenBudget.Fit(playbook.Visible, [], maxBullets: 8, budget: null, text => text.Length).Bullets.Select(bullet => bullet.Text);
        Assert.Equal(["Ask for one page."], HandedOut(Read(state)));
        Assert.Equal([spam], HandedOut(Read(foreign)));
    }

    private static SignedEnvelope Published(int author, string section, string text, ulong helpful, params string[] sources) =>
        Runs.Seal(
            author,
            EnvelopeTypes.PlaybookDelta,
            new PlaybookDelta
            {
                TaskType = Runs.TaskType,
                Bullets =
                {
                    new BulletCount
                    {
                        Section = section,
                        Text = text,
                        Helpful = helpful,
                        Sources = { sources },
                    },
                },
            }
        );

    private static PlaybookState Of(params SignedEnvelope[] envelopes) => envelopes.Aggregate(PlaybookState.Empty(PeerId(Self), PlaybookLimits.Default), Merge);

    private static PlaybookState Merge(PlaybookState state, SignedEnvelope envelope)
    {
        var next = state.Merge(envelope, Runs.TaskType, out var refusal);
        Assert.Null(refusal);
        return next;
    }

    private static Playbook Read(PlaybookState state, AuthorWeights? weights = null) => Playbook.Build(Runs.TaskType, [], state.Select(), weights ?? Weights);

    private static string PeerId(int author) => Runs.Author(author).PeerId.ToString();
}
