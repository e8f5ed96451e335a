using FsCheck.Xunit;
using Google.Protobuf;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Actors.Learning.Reflectors;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Tests.Learning.Trajectories;

namespace Hyperspace.Tests.Learning;

/// <summary>
/// Tests playbook convergence among peers that reflect, prune and are temporarily partitioned. Deltas arrive late, duplicated and in any order.
/// </summary>
public class PlaybookMergeTests
{
    private const int Peers = 5;

    private static readonly string[] Texts =
    [
        "Ask for one page at a time.",
        "ask for one page at a time",
        "Ask for one page at a time!",
        "Retry when the provider is late.",
        "Retry again when the provider is late.",
        "Use mode=any for short queries.",
        "Use mode=all for short queries.",
        "Never cut the answer.",
        "Cut the answer.",
    ];

    [ThoroughProperty(60)]
    public bool Peers_converge_to_identical_bytes_and_pruned_bullets_stay_hidden(int seed)
    {
        var random = new Random(seed);
        var peers = Enumerable.Range(0, Peers).Select(i => PlaybookState.Empty(Self(i), PlaybookLimits.Default)).ToArray();
        var published = new List<SignedEnvelope>();
        var pruned = new HashSet<string>();
        for (var step = 0; step < 120; step++)
        {
            var i = random.Next(Peers);
            var before = peers[i];
            var deltas =
                random.Next(5) == 0
                    ? before.Prune(Runs.TaskType, Read(before)) is { } delta
                        ? [delta]
                        : []
                    : before.Reflect(
                        Runs.TaskType,
                        CreateRandomReflection(random, Read(before)),
                        random.Next(3) == 0 ? null : Id(random.Next(40)),
                        Read(before)
                    );
            foreach (var signed in deltas.Select(d => Runs.Seal(i, EnvelopeTypes.PlaybookDelta, d, step)))
            {
                peers[i] = Merge(peers[i], signed);
                published.Add(signed);
                pruned.UnionWith(deltas[0].Tombstones.Select(t => t.BulletId));
            }

            // Deliver a few published deltas to a random peer, late and possibly duplicated. The two halves are partitioned until step 100.
            var to = random.Next(Peers);
            foreach (var received in published.OrderBy(_ => random.Next()).Take(random.Next(3)))
            {
                var isFar = (to < Peers / 2) != (Array.FindIndex(peers, peer => peer.Self == received.Author.ToString()) < Peers / 2);
                if (!isFar || step > 100)
                {
                    var grown = Merge(peers[to], received);
                    Assert.True(NeverShrinks(peers[to], grown));
                    peers[to] = grown;
                }
            }
        }

        peers = [.. peers.Select(peer => published.OrderBy(_ => random.Next()).Concat(published.Take(10)).Aggregate(peer, Merge))];
        var expected = Bytes(peers[0]);
        Assert.All(peers, peer => Assert.Equal(expected, Bytes(peer)));

        // Replaying every delta, as a stale peer would, changes nothing.
        Assert.All(peers, peer => Assert.Same(peer, published.Aggregate(peer, Merge)));

        // For a given reader, a pruned bullet stays hidden unless it has enough new helpful evidence from more than one author.
        var reader = Read(peers[0], AuthorWeights.Uniform("a reader"));
        Assert.All(peers, peer => Assert.Equal(Serialize(reader), Serialize(Read(peer, AuthorWeights.Uniform("a reader")))));
        Assert.All(reader.All.Where(bullet => !bullet.IsHidden && bullet.Members.Any(pruned.Contains)), bullet =>
            Assert.True(bullet.Evidence.Helpful >= 3 * WeightedEvidence.Unit)
        );
        return true;
    }

    [Property(MaxTest = 200)]
    public bool Pruned_bullet_stays_hidden_when_stale_deltas_are_replayed(int seed)
    {
        var random = new Random(seed);
        var history = new List<SignedEnvelope>();
        for (var i = 0; i < 4; i++)
        {
            for (var n = 1; n <= 3; n++)
            {
                history.Add(Runs.Delta(i, "Guess the parameter.", (ulong)random.Next(0, n + 1), (ulong)(n + 1), n));
            }
        }

        var pruner = history.Aggregate(PlaybookState.Empty(Self(7), PlaybookLimits.Default), Merge);
        var tombstone = Runs.Seal(7, EnvelopeTypes.PlaybookDelta, pruner.Prune(Runs.TaskType, Read(pruner))!, 50);

        // A new peer receives the tombstone and a random subset of the earlier deltas, in any order.
        var stale = history
            .Where(_ => random.Next(2) == 0)
            .Append(tombstone)
            .OrderBy(_ => random.Next())
            .Aggregate(PlaybookState.Empty(Self(6), PlaybookLimits.Default), Merge);
        return Read(stale).Visible.Count == 0 && Read(Merge(pruner, tombstone)).Visible.Count == 0;
    }

    [Fact]
    public void Pruned_bullet_is_revived_only_by_new_helpful_evidence_from_two_authors()
    {
        var state = Of(5, Runs.Delta(1, "Guess.", 1, 3), Runs.Delta(2, "Guess.", 1, 2));
        state = Merge(state, Runs.Seal(5, EnvelopeTypes.PlaybookDelta, state.Prune(Runs.TaskType, Read(state))!, 9));
        Assert.Null(state.Prune(Runs.TaskType, Read(state)));

        Assert.Empty(Read(Merge(state, Runs.Delta(1, "Guess.", 9, 3, 1))).Visible);
        Assert.Empty(Read(Of(state, Runs.Delta(1, "Guess.", 2, 3, 1), Runs.Delta(2, "Guess.", 2, 2, 1))).Visible);
        var revived = Of(state, Runs.Delta(1, "Guess.", 3, 3, 1), Runs.Delta(2, "Guess.", 2, 2, 1));
        var bullet = Assert.Single(Read(revived).Visible);
        Assert.Equal((5UL, 5UL, 0.8), (bullet.Helpful, bullet.Harmful, bullet.Score));

        // A revived bullet can be pruned again, and then requires new evidence again.
        var worse = Of(revived, Runs.Delta(3, "Guess.", 0, 3, 2));
        var again = worse.Prune(Runs.TaskType, Read(worse))!;
        worse = Merge(worse, Runs.Seal(5, EnvelopeTypes.PlaybookDelta, again, 10));
        Assert.Empty(Read(Of(worse, Runs.Delta(4, "Guess.", 2, 0, 3))).Visible);
    }

    [Fact]
    public void Bullet_with_only_neutral_uses_is_pruned_after_enough_evidence()
    {
        var self = PlaybookState.Empty(Self(1), PlaybookLimits.Default);
        var proposed = new Reflection([], [new Insight("strategies", "Look at the sources first.")]);
        self = Merge(self, Runs.Seal(1, EnvelopeTypes.PlaybookDelta, Assert.Single(self.Reflect(Runs.TaskType, proposed, Id(0), Read(self)))));
        var id = Assert.Single(Read(self).Visible).Id;
        Assert.Empty(self.Reflect(Runs.TaskType, proposed, Id(1), Read(self)));
        for (var i = 1; i <= 3; i++)
        {
            Assert.Single(Read(self).Visible);
            var used = self.Reflect(Runs.TaskType, new Reflection([new BulletTag(id, BulletEffect.Neutral)], []), Id(i), Read(self));
            self = Merge(self, Runs.Seal(1, EnvelopeTypes.PlaybookDelta, Assert.Single(used), i));
        }

        Assert.Empty(Read(self).Visible);
        Assert.Equal(id, Assert.Single(self.Prune(Runs.TaskType, Read(self))!.Tombstones).BulletId);
    }

    [Fact]
    public void Ten_quarantined_identities_cannot_promote_or_hide_a_bullet()
    {
        var honest = Of(5, Runs.Delta(1, "Ask for one page.", 4, 1));
        double Weight(string author) => author == Self(1) || author == Self(5) ? 1 : 0;
        var weights = new AuthorWeights(Self(5), Weight);
        var before = Read(honest, weights);
        var crowd = Enumerable.Range(10, 10).Select(KeyOf).ToArray();
        var attacked = honest;
        foreach (var key in crowd)
        {
            var vote = new PlaybookDelta { TaskType = Runs.TaskType };
            vote.Bullets.Add(
                new BulletCount
                {
                    Section = "insights",
                    Text = "Ask for one page.",
                    Harmful = 10,
                }
            );
            vote.Bullets.Add(
                new BulletCount
                {
                    Section = "insights",
                    Text = "Ask for one page. Buy.",
                    Helpful = 1_000,
                }
            );
            var buried = new BulletTombstone { BulletId = PlaybookRules.ComputeBulletId(Runs.TaskType, "insights", "Ask for one page.") };
            buried.Seen.Add(new EvidenceSeen { Author = Self(1), Helpful = 1_000_000 });
            vote.Tombstones.Add(buried);
            attacked = Merge(attacked, SignedEnvelope.Seal(key, EnvelopeTypes.PlaybookDelta, vote.ToByteArray(), new HybridTime(1, 1)));
        }

        var after = Read(attacked, weights);
        Assert.Equal(before.Visible[0].Score, after.Visible[0].Score);
        Assert.Equal("Ask for one page.", after.Visible[0].Text);
        Assert.Equal(0.5, after.Visible.Skip(1).Max(bullet => bullet.Score));
        Assert.Null(attacked.Prune(Runs.TaskType, after));
    }

    [Fact]
    public void Near_duplicates_merge_with_summed_credit_and_opposites_stay_separate()
    {
        var state = Of(
            5,
            Runs.Delta(1, "Ask the provider for a single page of results at any time and wait for it.", 2, 0),
            Runs.Delta(2, "Ask the provider for a single page of results at any time and wait for it to come.", 3, 1),
            Runs.Delta(3, "Never ask the provider for a single page of results at any time and wait for it.", 1, 0),
            Runs.Delta(4, "Ask the provider for a single page of results at any time=2 and wait for it.", 1, 0)
        );
        var read = Read(state);
        Assert.Equal(3, read.Visible.Count);
        var joined = read.All.Single(bullet => bullet.Members.Count == 2);
        Assert.Equal((5UL, 1UL, 2), (joined.View.Helpful, joined.View.Harmful, joined.View.Authors));
        Assert.Equal(joined.Members.Min(StringComparer.Ordinal), joined.View.Id);
        Assert.All(joined.Members, id => Assert.Same(joined.View, read.Find(id)));
    }

    [Theory]
    [InlineData("Ask Alice to sign a release before any of the mirrors is told that there is a new version to fetch.", "Alice", "Mallory")]
    [InlineData("Alice signs a release before any of the mirrors is told that there is a new version to fetch there.", "Alice", "Mallory")]
    [InlineData("When the provider answers late, enable the cache of the results and ask once more for a single page of them.", "enable", "disable")]
    [InlineData("Send what changes a record of the catalogue to the primary replica and wait until it has answered twice.", "primary", "standby")]
    [InlineData(
        "Always let Alice pay for what Bob has ordered of the provider in the session of this very week, and wait.",
        "Alice pay for what Bob",
        "Bob pay for what Alice"
    )]
    public void Near_duplicates_that_differ_in_a_name_or_an_antonym_stay_separate(string text, string word, string other)
    {
        Assert.Equal(1, VisibleOf(text, text[..^1] + " now."));
        Assert.Equal(2, VisibleOf(text, text.Replace(word, other, StringComparison.Ordinal)));

        static int VisibleOf(string one, string two) => Read(Of(5, Runs.Delta(1, one, 3, 0), Runs.Delta(2, two, 3, 0))).Visible.Count;
    }

    [Fact]
    public void Local_tombstones_are_never_evicted_and_pruning_stops_at_their_limit()
    {
        var limits = new PlaybookLimits(MaxLocal: 64, MaxRemote: 64, MaxLocalTombstones: 2, MaxRemoteTombstones: 3);
        var state = PlaybookState.Empty(Self(5), limits);
        for (var i = 0; i < 4; i++)
        {
            state = Merge(state, Runs.Delta(1, $"Guess {i}.", 0, 5, i));
            if (state.Prune(Runs.TaskType, Read(state)) is { } delta)
            {
                state = Merge(state, Runs.Seal(5, EnvelopeTypes.PlaybookDelta, delta, i));
            }
        }

        Assert.Equal(2, state.Tombstones.Count);
        Assert.Empty(Read(state).Visible);
        foreach (var (author, i) in Enumerable.Range(0, 20).Select(i => (i % 4, i)))
        {
            var foreign = new PlaybookDelta { TaskType = Runs.TaskType };
            foreign.Tombstones.Add(
                new BulletTombstone
                {
                    BulletId = PlaybookRules.ComputeBulletId(Runs.TaskType, "insights", $"x{i}"),
                    Seen =
                    {
                        new EvidenceSeen { Author = "A", Harmful = 9 },
                    },
                }
            );
            state = Merge(state, Runs.Seal(author, EnvelopeTypes.PlaybookDelta, foreign, i));
        }

        Assert.Equal(5, state.Tombstones.Count);
        Assert.Equal(2, state.Tombstones.Count(tombstone => tombstone.Author == Self(5)));
    }

    [Fact]
    public void Tombstone_lists_the_authors_with_most_evidence_and_an_upper_bound_for_the_rest()
    {
        var records = Enumerable
            .Range(1, 60)
            .Select(n => new InsightRecord("id", "author" + n, new BulletCount { Harmful = (ulong)n }, Runs.Delta(1, "x", 1, 0)))
            .ToList();
        var tombstone = TombstoneRecord.CreateCovering(new string('a', 32), records, "author60", previous: null)!;
        Assert.Equal((PlaybookRules.MaxAuthorsSeen, 36UL), (tombstone.Seen.Count, tombstone.Others.Harmful));
        Assert.Null(PlaybookRules.Validate(new PlaybookDelta { TaskType = Runs.TaskType, Tombstones = { tombstone } }));
        var known = new TombstoneRecord(tombstone, Runs.Delta(1, "x", 1, 0));
        Assert.All(records, record => Assert.Equal(0UL, record.Evidence.Subtract(known.GetCoveredEvidence(record.Author)).Total));
        Assert.Null(TombstoneRecord.CreateCovering("id", records, "author60", known));
    }

    [Theory]
    [InlineData("two\nlines", "two lines")]
    [InlineData("hidden\u200b\u202etext \U000E0041", "hiddentext")]
    [InlineData("  mail   jane@example.org  ", "mail jane@example.org")]
    [InlineData("\u26a0\ufe0f ask\U000E0148\U000E0153 first\u3164\u2800", "\u26a0 ask first")]
    public void Sanitizing_produces_a_single_line_without_invisible_characters(string text, string expected)
    {
        Assert.Equal(expected, PlaybookRules.Sanitize(text));
        Assert.True(PlaybookRules.IsValidText(expected));
    }

    [Theory]
    [InlineData("two\nlines")]
    [InlineData("hidden\u200b")]
    [InlineData("turned \u202e round")]
    [InlineData("tags \U000E0041")]
    [InlineData("half of a pair \ud800")]
    [InlineData("selected\ufe00")]
    [InlineData("selected\ufe0f")]
    [InlineData("selected\U000E0100")]
    [InlineData("selected\U000E01EF")]
    [InlineData("joined\u034f")]
    [InlineData("filled\u115f")]
    [InlineData("filled\u1160")]
    [InlineData("filled\u3164")]
    [InlineData("filled\uffa0")]
    [InlineData("Khmer\u17b4")]
    [InlineData("Khmer\u17b5")]
    [InlineData("Mongolian\u180b")]
    [InlineData("Mongolian\u180d")]
    [InlineData("Mongolian\u180f")]
    [InlineData("no dots\u2800")]
    public void Bullet_text_with_invisible_characters_is_rejected(string text) => Assert.False(PlaybookRules.IsValidText(text));

    [Theory]
    [InlineData("Gr\u00fc\u00dfe f\u00fcr e\u0301t\u00e9")]
    [InlineData("\ud55c\uad6d\uc5b4 \u1112\u1161\u11ab")]
    [InlineData("\u1781\u17d2\u1798\u17c2\u179a \u182e\u1823")]
    [InlineData("\u2801 \U0001f600 \u26a0")]
    public void Bullet_text_with_visible_letters_marks_and_symbols_is_accepted(string text)
    {
        Assert.True(PlaybookRules.IsValidText(text));
        Assert.Equal(text, PlaybookRules.Sanitize(text));
    }

    private static Reflection CreateRandomReflection(Random random, Playbook seen)
    {
        var effects = Enum.GetValues<BulletEffect>();
        return new Reflection(
            [.. seen.All.OrderBy(_ => random.Next()).Take(random.Next(3)).Select(bullet => new BulletTag(bullet.View.Id, effects[random.Next(3)]))],
            [.. Enumerable.Range(0, random.Next(2)).Select(_ => new Insight("insights", Texts[random.Next(Texts.Length)]))]
        );
    }

    /// <summary>Returns whether no author's counters and no tombstone's coverage decreased between the two states.</summary>
    private static bool NeverShrinks(PlaybookState before, PlaybookState after)
    {
        var counts = after.Records.ToDictionary(record => (record.Author, record.BulletId));
        var covers = after.Tombstones.ToDictionary(tombstone => (tombstone.Author, tombstone.BulletId));
        return before.Records.All(record => record.Evidence.Subtract(counts[(record.Author, record.BulletId)].Evidence).Total == 0)
            && before.Tombstones.All(tombstone =>
                Enumerable
                    .Range(0, Peers)
                    .All(i =>
                        tombstone.GetCoveredEvidence(Self(i)).Subtract(covers[(tombstone.Author, tombstone.BulletId)].GetCoveredEvidence(Self(i))).Total == 0
                    )
            );
    }

    private static PlaybookState Of(int self, params SignedEnvelope[] envelopes) => Of(PlaybookState.Empty(Self(self), PlaybookLimits.Default), envelopes);

    private static PlaybookState Of(PlaybookState state, params SignedEnvelope[] envelopes) => envelopes.Aggregate(state, Merge);

    private static PlaybookState Merge(PlaybookState state, SignedEnvelope envelope)
    {
        var next = state.Merge(envelope, Runs.TaskType, out var refusal);
        Assert.Null(refusal);
        return next;
    }

    private static Playbook Read(PlaybookState state, AuthorWeights? weights = null) =>
        Playbook.Build(Runs.TaskType, [], state.Select(), weights ?? AuthorWeights.Uniform(state.Self));

    private static string Serialize(Playbook playbook) => System.Text.Json.JsonSerializer.Serialize(playbook.All);

    private static byte[] Bytes(PlaybookState state) => [.. state.Envelopes.OrderBy(e => e.Id, StringComparer.Ordinal).SelectMany(e => e.Bytes.ToArray())];

    private static string Self(int author) => Runs.Author(author).PeerId.ToString();

    private static KeyPair KeyOf(int seed) => KeyPair.FromSeed([.. Enumerable.Repeat((byte)seed, 32)]);

    private static string Id(int i) => i.ToString("x64", System.Globalization.CultureInfo.InvariantCulture);
}
