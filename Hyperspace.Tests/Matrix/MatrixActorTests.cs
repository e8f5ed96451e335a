using Google.Protobuf;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Tests.Matrix;

/// <summary>Tests that outcomes learned by one peer reach all peers, including late joiners, and survive a restart.</summary>
public class MatrixActorTests
{
    private const string Query = "will it rain tomorrow in Lisbon?";
    private static readonly string Provider = KeyPair.FromSeed([.. Enumerable.Repeat((byte)77, 32)]).PeerId.ToString();
    private static readonly OutcomeSharing Public = new(Audience.Public, PublishesCounts: true);
    private static readonly Capability Paper = Tool("papers", "Finds research papers about rain, physics and more.");
    private static readonly Capability Sky = Tool("sky", "Knows the sky over every city.");

    [Fact]
    public async Task Vote_changes_the_ranking_locally_and_on_other_peers_through_gossip()
    {
        var mesh = new MatrixMesh();
        await using var alice = await mesh.JoinAsync(1);
        await using var bob = await mesh.JoinAsync(2);
        Offer(alice, bob);
        Assert.Equal(Paper.Id, (await alice.SearchAsync(Query))[0].Capability.Id);
        Assert.Equal(new MatrixVoteRecorded(1) { Sharing = Public }, await alice.Ask<object>(PublicVote(Paper.Id, Query, -1)));
        for (ulong i = 1; i <= 3; i++)
        {
            Assert.Equal(new MatrixVoteRecorded(i) { Sharing = Public }, await alice.Ask<object>(PublicVote(Sky.Id, Query, 1)));
        }

        await EventuallyFirst(bob, "will it rain in Porto tomorrow?", Sky.Id);
        var hit = (await alice.SearchAsync(Query))[0];
        Assert.Equal(Sky.Id, hit.Capability.Id);
        Assert.InRange(hit.Score, 0.000001, 1);
        Assert.Contains("on similar queries", hit.Why, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Duplicate_run_counts_once_even_after_a_restart()
    {
        var mesh = new MatrixMesh();
        await using var alice = await mesh.JoinAsync(1);
        var run = new MatrixCommands.Observe(
            "run",
            Query,
            [new CapabilityOutcome(Sky.Id, true), new CapabilityOutcome(Sky.Id, false), new CapabilityOutcome("no capability", true)]
        );
        Assert.Equal("run", (await alice.Ask<RunObserved>(run)).RunId);
        await alice.Ask<RunObserved>(run);
        await alice.Engine.RestartAsync();
        await alice.Ask<RunObserved>(run);
        Assert.Equal(3UL, (await alice.Ask<MatrixVoteRecorded>(PublicVote(Sky.Id, Query, 1))).Outcomes);
    }

    [ThoroughFact]
    public async Task Runs_are_published_as_a_delta_and_a_late_joiner_syncs_the_full_model()
    {
        var mesh = new MatrixMesh();
        await using var alice = await mesh.JoinAsync(1);
        await using var bob = await mesh.JoinAsync(2);
        Offer(alice, bob);
        for (var i = 0; i < 4; i++)
        {
            alice.Tell(new MatrixCommands.Observe($"run {i}", Query, [new CapabilityOutcome(Sky.Id, true)]) { Sharing = Public });
        }

        await EventuallyFirst(bob, Query, Sky.Id);

        // Carol receives no gossip and can only sync the envelopes that Alice signed.
        await using var carol = await mesh.JoinAsync(3, receivesGossip: false, isConnected: true);
        Offer(carol);
        await EventuallyFirst(carol, Query, Sky.Id);
        await carol.Engine.RestartAsync();
        await EventuallyFirst(carol, Query, Sky.Id);
    }

    [Fact]
    public async Task Query_is_redacted_before_a_vote_is_published()
    {
        const string Secret = "jane.doe@example.com";
        var mesh = new MatrixMesh();
        await using var alice = await mesh.JoinAsync(1);
        Offer(alice);
        await alice.Ask<MatrixVoteRecorded>(PublicVote(Sky.Id, $"send the weather to {Secret}", 1));
        var published = await Eventually.PollAsync(
            () => Task.FromResult(mesh.Published.Where(p => p.Topic == Topics.MatrixFeedback).ToList()),
            votes => votes.Count > 0
        );
        var vote = MatrixGossip.ReadVotes(SignedEnvelope.Open(published.Single().Data, DateTimeOffset.UtcNow, out _)!)!.Votes.Single();
        Assert.Equal("send the weather to [redacted:email]", vote.Query);

        // A query that exceeds the limit after redaction is rejected instead of truncated.
        var many = string.Concat(Enumerable.Repeat("a@b.co ", MatrixGossip.MaxQueryLength / 7));
        Assert.Equal(ErrorCodes.InvalidParams, (await alice.Ask<Refusal>(PublicVote(Sky.Id, many, 1))).Code);
    }

    [Fact]
    public async Task Vote_count_continues_after_a_restart()
    {
        var mesh = new MatrixMesh();
        await using var alice = await mesh.JoinAsync(1);
        Offer(alice);
        await alice.Ask<MatrixVoteRecorded>(PublicVote(Sky.Id, Query, 1));
        await alice.Ask<MatrixVoteRecorded>(PublicVote(Sky.Id, Query, 1));
        await alice.Engine.RestartAsync();
        Assert.Equal(Sky.Id, (await alice.SearchAsync(Query))[0].Capability.Id);
        Assert.Equal(new MatrixVoteRecorded(3) { Sharing = Public }, await alice.Ask<object>(PublicVote(Sky.Id, Query, 1)));
    }

    [Fact]
    public async Task Vote_on_a_local_capability_counts_locally_and_is_not_published()
    {
        var mesh = new MatrixMesh();
        await using var alice = await mesh.JoinAsync(1);
        Offer(alice);
        string[] own = [$"{alice.Id}/first", $"{alice.Id}/second"];
        alice.Tell(new MatrixMessages.Offered(alice.Id, [.. own.Select(id => Sky with { Id = id, PeerId = alice.Id })], DateTimeOffset.MaxValue));
        foreach (var (favourite, votes) in new[] { (own[0], 2), (own[1], 8) })
        {
            for (var i = 0; i < votes; i++)
            {
                await alice.Ask<MatrixVoteRecorded>(PublicVote(favourite, Query, 1));
                await alice.Ask<MatrixVoteRecorded>(PublicVote(own.Single(id => id != favourite), Query, -1));
            }

            Assert.Equal(favourite, (await alice.SearchAsync(Query)).First(hit => hit.Capability.PeerId == alice.Id).Capability.Id);
        }

        // Votes are published in order. If this vote is the first to be published, none of the votes on local capabilities was.
        await alice.Ask<MatrixVoteRecorded>(PublicVote(Sky.Id, Query, 1));
        var published = await Eventually.PollAsync(
            () => Task.FromResult(mesh.Published.Where(p => p.Topic == Topics.MatrixFeedback).ToList()),
            votes => votes.Count > 0
        );
        Assert.Equal(Sky.Id, MatrixGossip.ReadVotes(SignedEnvelope.Open(published.Single().Data, DateTimeOffset.UtcNow, out _)!)!.Votes.Single().Capability);
    }

    [Fact]
    public async Task Invalid_search_and_feedback_parameters_are_rejected()
    {
        var mesh = new MatrixMesh();
        await using var alice = await mesh.JoinAsync(1);
        Assert.Equal(ErrorCodes.InvalidParams, (await alice.Ask<Refusal>(new MatrixCommands.Search(" ", [], 10))).Code);
        Assert.Equal(ErrorCodes.InvalidParams, (await alice.Ask<Refusal>(new MatrixCommands.Search("x", ["thing"], 10))).Code);
        Assert.Equal(ErrorCodes.InvalidParams, (await alice.Ask<Refusal>(new MatrixCommands.Search("x", [], 101))).Code);
        Assert.Equal(ErrorCodes.InvalidParams, (await alice.Ask<Refusal>(PublicVote(Sky.Id, Query, 2))).Code);
        Assert.Equal(ErrorCodes.InvalidParams, (await alice.Ask<Refusal>(PublicVote("sky", Query, 1))).Code);
        Assert.Equal(ErrorCodes.InvalidParams, (await alice.Ask<Refusal>(PublicVote(Sky.Id, "?!", 1))).Code);
    }

    [Fact]
    public async Task Offer_replaces_the_previous_offer_and_ignores_capabilities_of_other_peers()
    {
        var mesh = new MatrixMesh();
        await using var alice = await mesh.JoinAsync(1);
        Offer(alice);
        alice.Tell(new MatrixMessages.Offered(Provider, [Paper, Sky with { Id = $"{alice.Id}/sky", PeerId = alice.Id }], DateTimeOffset.MaxValue));
        Assert.Equal([Paper.Id], (await alice.SearchAsync("sky rain papers city")).Select(h => h.Capability.Id));
    }

    [Fact]
    public async Task Delta_from_before_audiences_is_not_merged()
    {
        var mesh = new MatrixMesh();
        await using var alice = await mesh.JoinAsync(1);

        // The actor subscribes when it starts, and the subscription is asynchronous.
        await Eventually.TrueAsync(() => alice.IsSubscribed(Topics.MatrixModel));
        var empty = (await alice.Ask<MatrixMessages.Digest>(new MatrixMessages.GetDigest())).Sha256;
        foreach (var respectsAudiences in new[] { false, true })
        {
            var delta = new MatrixDelta { Sums = { OutcomeSums.Empty.With([7], good: true).ToWire(Sky.Id) }, RespectsAudiences = respectsAudiences };
            var envelope = SignedEnvelope.Seal(alice.Identity.Keys, EnvelopeTypes.MatrixDelta, delta.ToByteArray(), new HybridTime(1, 0));
            alice.OnGossip(Topics.MatrixModel, envelope.Bytes.ToArray());
            var digest = await alice.Ask<MatrixMessages.Digest>(new MatrixMessages.GetDigest());
            Assert.Equal(respectsAudiences, !empty.SequenceEqual(digest.Sha256));
        }
    }

    private static MatrixCommands.Feedback PublicVote(string id, string query, int vote) => new(id, query, vote) { Sharing = Public };

    private static Capability Tool(string name, string description) => new($"{Provider}/{name}", "tool", name, description, ["test"], Provider);

    private static void Offer(params MatrixMesh.Peer[] peers)
    {
        foreach (var peer in peers)
        {
            peer.Tell(new MatrixMessages.Offered(Provider, [Paper, Sky], DateTimeOffset.MaxValue));
        }
    }

    private static Task EventuallyFirst(MatrixMesh.Peer peer, string query, string id) =>
        Eventually.PollAsync(() => peer.SearchAsync(query), hits => hits.Count > 0 && hits[0].Capability.Id == id, what: $"{id} is ranked first");
}
