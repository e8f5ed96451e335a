using Google.Protobuf;
using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Records;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Tests.Identity;
using Hyperspace.Tests.Indexing;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Replication;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Matrix;

/// <summary>Tests that one peer's outcomes reach the peers that search for the capability, and survive a restart.</summary>
[ThoroughClass]
public class MatrixActorTests : VirtualTimeTest
{
    private const string Query = "will it rain tomorrow in Lisbon?";
    private const string BothQuery = "research papers about rain and the sky";
    private static readonly string Provider = KeyPair.FromSeed([.. Enumerable.Repeat((byte)77, 32)]).PeerId.ToString();
    private static readonly OutcomeSharing Public = new(Audience.Public, PublishesCounts: true);
    private static readonly Capability Paper = Tool("papers", "Finds research papers about rain, physics and more.");
    private static readonly Capability Sky = Tool("sky", "Knows the sky over every city.");

    private readonly SwitchableTrafficBudget _traffic = new();

    private InMemoryIndex Index => field ??= new(Network.Time, MatrixRecords.Kind.Types[0]);

    [Fact]
    public async Task Vote_changes_the_ranking_locally_and_on_a_peer_that_stores_the_sums()
    {
        var peers = await Network.StartCircleAsync(2);
        var (alice, bob) = (peers[0], peers[1]);
        Offer(alice, bob);
        Assert.Equal(Paper.Id, (await alice.SearchAsync(Query))[0].Capability.Id);
        Assert.Equal(new MatrixVoteRecorded(1) { Sharing = Public }, await alice.AskMatrixAsync<object>(PublicVote(Paper.Id, Query, -1)));
        for (ulong i = 1; i <= 3; i++)
        {
            Assert.Equal(new MatrixVoteRecorded(i) { Sharing = Public }, await alice.AskMatrixAsync<object>(PublicVote(Sky.Id, Query, 1)));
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
        var alice = await StartAsync();
        var good = new Outcome(OutcomeKind.Tool, Sky.Id, OutcomeResult.Succeeded, Audience.Private) { Situation = Query, Occasion = "run" };
        var run = new MatrixCommands.Observe([good, good with { Result = OutcomeResult.Failed }, good with { Subject = "no capability" }]);
        Assert.Equal("run", (await alice.AskMatrixAsync<RunObserved>(run)).RunId);
        await alice.AskMatrixAsync<RunObserved>(run);
        await alice.RestartAsync();
        await alice.AskMatrixAsync<RunObserved>(run);
        Assert.Equal(3UL, (await alice.AskMatrixAsync<MatrixVoteRecorded>(PublicVote(Sky.Id, Query, 1))).Outcomes);
    }

    [Fact]
    public async Task Search_does_not_wait_for_the_sums_of_its_candidates_and_fetches_them_once()
    {
        PublishSums(Sky.Id, good: true);
        PublishSums(Paper.Id, good: false);
        var alice = await StartAsync();
        Offer(alice);
        await alice.TrustAsync(GoldenKeys.CreateIdentity(0).PeerId.ToString());
        var available = new TaskCompletionSource();
        Index.Available = available.Task;

        Assert.Equal(Paper.Id, (await alice.SearchAsync(BothQuery))[0].Capability.Id);
        available.SetResult();

        await EventuallyFirst(alice, BothQuery, Sky.Id);
        Assert.Equal(new[] { Paper.Id, Sky.Id }.Select(MatrixRecords.GetKey).Order(), Assert.Single(Index.Queries).Keys.Order());
        Index.Available = new TaskCompletionSource().Task;
        await alice.RestartAsync();
        Assert.Equal(Sky.Id, (await alice.SearchAsync(BothQuery))[0].Capability.Id);
    }

    [Fact]
    public async Task Sums_are_not_fetched_for_circle_capabilities_or_beyond_the_traffic_budget()
    {
        var alice = await StartAsync();
        alice.TellMatrix(
            new MatrixMessages.Offered(Provider, [Paper, Sky with { Audience = Audience.ForCircle(new string('a', 32)) }], DateTimeOffset.MaxValue)
        );
        foreach (var isExhausted in new[] { true, false })
        {
            _traffic.IsExhausted = isExhausted;
            alice.TellMatrix(new MatrixMessages.Fetch([Paper.Id, Sky.Id]));
            await alice.AskMatrixAsync<MatrixMessages.Digest>(new MatrixMessages.GetDigest());
            Assert.Equal(isExhausted ? [] : [MatrixRecords.GetKey(Paper.Id)], Index.Queries.SelectMany(query => query.Keys));
        }
    }

    [Fact]
    public async Task Query_is_redacted_before_its_terms_are_published()
    {
        const string Secret = "jane.doe@example.com";
        var alice = await StartAsync();
        Offer(alice);
        await alice.AskMatrixAsync<MatrixVoteRecorded>(PublicVote(Sky.Id, $"send the weather to {Secret}", 1));
        var published = await WaitForSumsAsync();
        Assert.Equal(SearchTokenizer.GetTermSet("send the weather to [redacted:email]"), published.Sums.Terms.ToArray());

        // A query that exceeds the limit after redaction is rejected instead of truncated.
        var many = string.Concat(Enumerable.Repeat("a@b.co ", MatrixRecords.MaxQueryLength / 7));
        Assert.Equal(ErrorCodes.InvalidParams, (await alice.AskMatrixAsync<Refusal>(PublicVote(Sky.Id, many, 1))).Code);
    }

    [Fact]
    public async Task Vote_count_continues_after_a_restart()
    {
        var alice = await StartAsync();
        Offer(alice);
        await alice.AskMatrixAsync<MatrixVoteRecorded>(PublicVote(Sky.Id, Query, 1));
        await alice.AskMatrixAsync<MatrixVoteRecorded>(PublicVote(Sky.Id, Query, 1));
        await alice.RestartAsync();
        Assert.Equal(Sky.Id, (await alice.SearchAsync(Query))[0].Capability.Id);
        Assert.Equal(new MatrixVoteRecorded(3) { Sharing = Public }, await alice.AskMatrixAsync<object>(PublicVote(Sky.Id, Query, 1)));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Sums_whose_record_could_not_be_stored_are_published_later(bool restarts)
    {
        var alice = await StartAsync();
        Offer(alice);
        alice.Disk.Fail(file: Actors.Network.Records.RecordStore.FileName);
        await alice.AskMatrixAsync<MatrixVoteRecorded>(PublicVote(Sky.Id, Query, 1));
        await Network.PassAsync(TimeSpan.FromSeconds(5));
        Assert.Empty(Index.Published);

        alice.Disk.Repair();
        await (restarts ? alice.RestartAsync() : Task.CompletedTask);
        await Network.PassAsync(TimeSpan.FromSeconds(restarts ? 5 : 150));

        // At a start, the republication of stored records can include the new record. The real index ignores the second copy.
        Assert.Single(Index.Published.DistinctBy(record => record.Id));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(2)]
    public async Task Restart_publishes_the_latest_sums_immediately_and_older_sums_one_by_one(int older)
    {
        var alice = await StartAsync();
        alice.Options = alice.Options with { Learning = alice.Options.Learning with { RefreshInterval = TimeSpan.FromMinutes(1) } };
        List<Capability> tools = [.. Enumerable.Range(0, ExchangeLimits.RepublishedSubjects + 2).Select(i => Tool($"tool{i}", "Forecasts rain."))];
        alice.TellMatrix(new MatrixMessages.Offered(Provider, tools, DateTimeOffset.MaxValue));
        foreach (var tool in tools)
        {
            await alice.AskMatrixAsync<MatrixVoteRecorded>(PublicVote(tool.Id, Query, 1));
            await Network.PassAsync(TimeSpan.FromSeconds(tools.IndexOf(tool) < older ? 61 : 0));
        }

        await alice.KillAsync();
        Index.Published.Clear();
        await alice.StartAsync();
        for (var waiting = older; waiting >= 0; waiting--)
        {
            await Network.PassAsync(TimeSpan.FromSeconds(45));
            Assert.Equal(tools.Skip(waiting).Select(tool => tool.Id).Order(), Index.Published.Select(r => MatrixRecords.Read(r)!.Value.Capability).Order());
        }
    }

    [Fact]
    public async Task Vote_on_a_local_capability_counts_locally_and_is_not_published()
    {
        var alice = await StartAsync();
        Offer(alice);
        string[] own = [$"{alice.Id}/first", $"{alice.Id}/second"];
        alice.TellMatrix(new MatrixMessages.Offered(alice.Id, [.. own.Select(id => Sky with { Id = id, PeerId = alice.Id })], DateTimeOffset.MaxValue));
        foreach (var (favourite, votes) in new[] { (own[0], 2), (own[1], 8) })
        {
            for (var i = 0; i < votes; i++)
            {
                await alice.AskMatrixAsync<MatrixVoteRecorded>(PublicVote(favourite, Query, 1));
                await alice.AskMatrixAsync<MatrixVoteRecorded>(PublicVote(own.Single(id => id != favourite), Query, -1));
            }

            Assert.Equal(favourite, (await alice.SearchAsync(Query)).First(hit => hit.Capability.PeerId == alice.Id).Capability.Id);
        }

        // Sums are published in order. If these are the first, none of the votes on local capabilities was published.
        await alice.AskMatrixAsync<MatrixVoteRecorded>(PublicVote(Sky.Id, Query, 1));
        Assert.Equal(Sky.Id, (await WaitForSumsAsync()).Capability);
    }

    [Fact]
    public async Task Invalid_search_and_feedback_parameters_are_rejected()
    {
        var alice = await StartAsync();
        Assert.Equal(ErrorCodes.InvalidParams, (await alice.AskMatrixAsync<Refusal>(new MatrixCommands.Search(" ", [], 10))).Code);
        Assert.Equal(ErrorCodes.InvalidParams, (await alice.AskMatrixAsync<Refusal>(new MatrixCommands.Search("x", ["thing"], 10))).Code);
        Assert.Equal(ErrorCodes.InvalidParams, (await alice.AskMatrixAsync<Refusal>(new MatrixCommands.Search("x", [], 101))).Code);
        Assert.Equal(ErrorCodes.InvalidParams, (await alice.AskMatrixAsync<Refusal>(PublicVote(Sky.Id, Query, 2))).Code);
        Assert.Equal(ErrorCodes.InvalidParams, (await alice.AskMatrixAsync<Refusal>(PublicVote("sky", Query, 1))).Code);
        Assert.Equal(ErrorCodes.InvalidParams, (await alice.AskMatrixAsync<Refusal>(PublicVote(Sky.Id, "?!", 1))).Code);
    }

    [Fact]
    public async Task Offer_replaces_the_previous_offer_and_ignores_capabilities_of_other_peers()
    {
        var alice = await StartAsync();
        Offer(alice);
        alice.TellMatrix(new MatrixMessages.Offered(Provider, [Paper, Sky with { Id = $"{alice.Id}/sky", PeerId = alice.Id }], DateTimeOffset.MaxValue));
        Assert.Equal([Paper.Id], (await alice.SearchAsync("sky rain papers city")).Select(h => h.Capability.Id));
    }

    // The tests inspect and stall the peer's requests to the index.
    private Task<TestPeer> StartAsync() =>
        Network.StartNeighborAsync("alice", configureServices: services => services.AddSingleton<IIndex>(Index).AddSingleton<ITrafficBudget>(_traffic));

    private async Task<(string Capability, OutcomeSums Sums)> WaitForSumsAsync()
    {
        await Network.UntilAsync(() => !Index.Published.IsEmpty);
        return MatrixRecords.Read(Index.Published.First())!.Value;
    }

    private void PublishSums(string capability, bool good)
    {
        var sums = Enumerable.Range(0, 4).Aggregate(OutcomeSums.Empty, (sum, _) => sum.With(SearchTokenizer.GetTermSet(BothQuery), good));
        var author = GoldenKeys.CreateIdentity(0);
        var delta = new Contracts.Wire.MatrixDelta { Sums = { sums.ToWire(capability) } };
        Index.Publish(SignedEnvelope.Seal(author.Keys, EnvelopeTypes.MatrixDelta, delta.ToByteArray(), new HybridClock(Network.Time).Next()));
    }

    private static MatrixCommands.Feedback PublicVote(string id, string query, int vote) => new(id, query, vote) { Sharing = Public };

    private static Capability Tool(string name, string description) => new($"{Provider}/{name}", "tool", name, description, ["test"], Provider);

    private static void Offer(params TestPeer[] peers)
    {
        foreach (var peer in peers)
        {
            peer.TellMatrix(new MatrixMessages.Offered(Provider, [Paper, Sky], DateTimeOffset.MaxValue));
        }
    }

    private Task EventuallyFirst(TestPeer peer, string query, string id) =>
        Network.PollAsync(() => peer.SearchAsync(query), hits => hits.Count > 0 && hits[0].Capability.Id == id, what: $"{id} is ranked first");
}
