using FsCheck.Xunit;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Actors.Learning.Reflectors;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Learning.Trajectories;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests that a peer continues to learn after it reaches the limit of stored local insights.</summary>
public class LocalInsightEvictionTests
{
    private const int Self = 1;
    private const int Limit = 8;

    private int _serial;

    [Fact]
    public void New_proposal_is_stored_and_can_earn_credit_when_all_stored_insights_are_pruned()
    {
        var state = Enumerable.Range(0, Limit + 2).Aggregate(Empty(), (s, i) => Pruned(s, $"Guess {i}."));
        Assert.Equal(Limit + 2, state.Tombstones.Count);
        Assert.Equal(Limit, state.Records.Count);

        state = Learn(state, "Ask for one page.", null);
        Assert.NotNull(state.FindLocalRecord(IdOf("Ask for one page.")));
        state = Credit(state, "Ask for one page.", BulletEffect.Helpful);
        state = Credit(state, "Ask for one page.", BulletEffect.Helpful);
        Assert.Equal(2UL, state.FindLocalRecord(IdOf("Ask for one page."))!.Count.Helpful);
        Assert.Equal(["Ask for one page."], Read(state).Visible.Select(bullet => bullet.Text));
    }

    [Fact]
    public void Newest_insight_is_stored_even_when_all_stored_insights_are_proven()
    {
        var state = Enumerable
            .Range(0, Limit)
            .Aggregate(Empty(), (s, i) => Learn(Learn(s, $"Advice {i}.", BulletEffect.Helpful), $"Advice {i}.", BulletEffect.Helpful));
        state = Learn(state, "A first thought.", null);
        state = Credit(state, "A first thought.", BulletEffect.Helpful);
        Assert.Equal(1UL, state.FindLocalRecord(IdOf("A first thought."))!.Count.Helpful);

        // Unconfirmed insights evict each other and leave proven advice in place.
        state = Enumerable.Range(0, 20).Aggregate(state, (s, i) => Learn(s, $"Thought {i}.", null));
        Assert.NotNull(state.FindLocalRecord(IdOf("Thought 19.")));
        Assert.Equal(Limit - (Limit / 4), state.Records.Count(record => record.Evidence.Helpful == 2));
        Assert.Equal(Limit, state.Records.Count);
    }

    [Fact]
    public void Pruned_bullet_with_evicted_counters_resumes_counting_from_its_tombstone()
    {
        var state = Pruned(Empty(), "Guess.");
        state = Enumerable.Range(0, Limit).Aggregate(state, (s, i) => Learn(s, $"Advice {i}.", BulletEffect.Helpful));
        Assert.Null(state.FindLocalRecord(IdOf("Guess.")));

        Assert.Null(Update(state, "Guess.", null));
        for (var i = 1; i <= 3; i++)
        {
            Assert.DoesNotContain(Read(state).Visible, bullet => bullet.Text == "Guess.");
            state = Learn(state, "Guess.", BulletEffect.Helpful);
        }

        Assert.Contains(Read(state).Visible, bullet => bullet.Text == "Guess.");
    }

    [Property(MaxTest = 100)]
    public bool Retained_insights_are_independent_of_merge_order(int seed)
    {
        var random = new Random(seed);
        var deltas = Enumerable.Range(0, 40).Select(i => Runs.Delta(Self, $"Advice {random.Next(16)}.", (ulong)i / 4, (ulong)random.Next(2), i)).ToArray();
        var tombstones = Enumerable.Range(0, 4).Select(i => Runs.Tombstone(Self, $"Advice {i}.", Self, 20, 5, 100 + i)).ToArray();
        var expected = Kept(deltas);
        random.Shuffle(deltas);
        return expected.SequenceEqual(Kept(deltas));

        List<string> Kept(IEnumerable<SignedEnvelope> envelopes) =>
            [.. tombstones.Concat(envelopes).Aggregate(Empty(), Merge).Records.Select(record => record.BulletId + record.Envelope.Id)];
    }

    private static PlaybookState Empty() => PlaybookState.Empty(Runs.Author(Self).PeerId.ToString(), new PlaybookLimits(MaxLocal: Limit, MaxRemote: 4));

    private PlaybookState Pruned(PlaybookState state, string text)
    {
        for (var i = 0; i < 3; i++)
        {
            state = Learn(state, text, BulletEffect.Harmful);
        }

        return SignAndMerge(state, state.Prune(Runs.TaskType, Read(state))!);
    }

    private PlaybookState Learn(PlaybookState state, string text, BulletEffect? effect) => SignAndMerge(state, Update(state, text, effect)!);

    private PlaybookState Credit(PlaybookState state, string text, BulletEffect effect) =>
        SignAndMerge(state, Assert.Single(state.Reflect(Runs.TaskType, new Reflection([new BulletTag(IdOf(text), effect)], []), null, Read(state))));

    private PlaybookState SignAndMerge(PlaybookState state, PlaybookDelta delta) =>
        Merge(state, Runs.Seal(Self, EnvelopeTypes.PlaybookDelta, delta, ++_serial));

    private static PlaybookDelta? Update(PlaybookState state, string text, BulletEffect? effect) =>
        state.Update(Runs.TaskType, new BulletCount { Section = PlaybookSections.Insights, Text = text }, effect, null, Read(state), Audience.Public);

    private static PlaybookState Merge(PlaybookState state, SignedEnvelope envelope) => state.Merge(envelope, Runs.TaskType, out _);

    private static Playbook Read(PlaybookState state) => Playbook.Build(Runs.TaskType, [], state.Select(), AuthorWeights.Uniform(state.Self));

    private static string IdOf(string text) => PlaybookRules.ComputeBulletId(Runs.TaskType, PlaybookSections.Insights, text);
}
