using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Matrix;

/// <summary>Tests that the words of a query reach only the vote's audience, and that a capability's ID stays within the capability's audience.</summary>
[ThoroughClass]
public sealed class MatrixAudienceTests : VirtualTimeTest
{
    private const string Self = "me";
    private static readonly Audience Team = Audience.ForCircle(new string('a', 64));

    [Fact]
    public async Task Default_vote_sends_its_words_to_the_circle_and_only_numbers_to_strangers()
    {
        var alice = await Network.StartAsync("alice");
        var bob = await Network.StartAsync("bob");
        var stranger = await Network.StartAsync("stranger");
        await Network.CreateCircleAsync([alice, bob]);
        await alice.ConnectAsync(stranger);
        await bob.ConnectAsync(stranger);
        foreach (var name in new[] { "one", "two" })
        {
            await stranger.CallAsync(
                "matrix.register",
                new
                {
                    type = "agent",
                    name,
                    description = "Forecasts the tides.",
                    audience = "public",
                }
            );
        }

        foreach (var peer in new[] { alice, bob })
        {
            await Network.PollAsync(() => SearchAsync(peer, "tides"), hits => hits.Count == 2 && hits.All(hit => (string?)hit!["trust"] == "stranger"));
        }

        var last = (string)(await SearchAsync(stranger, "tides"))[1]!["id"]!;
        var vote = await alice.CallAsync(
            "matrix.feedback",
            new
            {
                id = last,
                query = "zanzibar merger",
                vote = 1,
            }
        );
        Assert.Equal((TestNetwork.CircleName, true), ((string?)vote["audience"], (bool)vote["countsPublished"]!));
        await Network.PollAsync(() => SearchAsync(bob, "zanzibar"), hits => hits is [var hit] && (string?)hit!["id"] == last);
        await Network.PollAsync(() => SearchAsync(stranger, "tides"), hits => (string?)hits[0]!["id"] == last);
        Assert.Empty(await SearchAsync(stranger, "zanzibar"));
        Assert.False(stranger.Wiretap.HasReceived("zanzibar") || HasReceivedTerm(stranger, "zanzibar"));

        // A public vote proves that the wiretap detects terms.
        await alice.CallAsync(
            "matrix.feedback",
            new
            {
                id = last,
                query = "lighthouse",
                vote = 1,
                audience = "public",
            }
        );
        await Network.UntilAsync(() => HasReceivedTerm(stranger, "lighthouse"));
        Assert.False(HasReceivedTerm(stranger, "zanzibar"));

        var secret = await alice.CallAsync(
            "matrix.feedback",
            new
            {
                id = last,
                query = "salary",
                vote = 1,
                audience = "private",
            }
        );
        Assert.Equal(("private", false, 3), ((string?)secret["audience"], (bool)secret["countsPublished"]!, (int)secret["outcomes"]!));
    }

    [Theory]
    [InlineData("p/open", "team", true, "team", true)]
    [InlineData("p/open", "team", false, "team", false)]
    [InlineData("p/open", "public", false, "public", true)]
    [InlineData("p/inner", "team", true, "team", false)]
    [InlineData("p/inner", "public", true, "team", false)]
    [InlineData("p/inner", "another", true, "private", false)]
    [InlineData("p/unknown", "public", true, "private", false)]
    [InlineData("me/own", "public", true, "private", false)]
    public void Outcome_stays_within_the_audience_of_its_capability_after_a_restart(string id, string asked, bool counts, string words, bool hasPublicSums)
    {
        using var store = new MatrixStore(null);
        var index = new CapabilityIndex(store);
        index.Put(new Capability("p/open", "tool", "open", "", [], "p"), long.MaxValue);
        index.Put(new Capability("p/inner", "tool", "inner", "", [], "p") { Audience = Team }, long.MaxValue);
        index.Put(new Capability("me/own", "tool", "own", "", [], Self), long.MaxValue);

        var state = new MatrixState(store, Self, trust: null);
        state.Learn(id, "rain", good: true, new OutcomeSharing(Parse(asked), counts));
        Assert.Equal([OutcomeSource.Create(Self, Parse(words))], state.Model.Authors.Where(author => !state.Model.Find(author, id).Terms.IsEmpty));
        Assert.Equal(hasPublicSums, state.Model.Find(Self, id).Outcomes > 0);
    }

    [Theory]
    [InlineData(ShareMode.Outlines, "private", true)]
    [InlineData(ShareMode.None, "private", false)]
    [InlineData(ShareMode.Public, "public", true)]
    public void Share_option_selects_the_recipients_of_a_vote_without_a_circle(ShareMode share, string words, bool counts)
    {
        RequestScope.Begin(ApiCaller.Anonymous);
        Assert.Equal(new OutcomeSharing(Parse(words), counts), MatrixMethods.GetSharing(new Client.Api.MatrixFeedback(1), new FakePeerDirectory(), share));
    }

    [Fact]
    public void Counts_without_words_predict_outcomes_so_that_their_author_can_earn_trust()
    {
        using var state = new MatrixState(new MatrixStore(null), Self, trust: null);
        state.Model.Record("right", "p/sky", [], good: true);
        state.Model.Record("wrong", "p/sky", [], good: false);
        state.Learn("p/sky", "rain", good: true);
        Assert.Equal([new("right", 1, 0), new("wrong", 0, 1)], state.TakePredictions().OrderBy(replay => replay.PeerId, StringComparer.Ordinal));
    }

    private static Audience Parse(string name) =>
        name switch
        {
            "team" => Team,
            "public" => Audience.Public,
            "private" => Audience.Private,
            _ => Audience.ForCircle(new string('b', 64)),
        };

    private static async Task<JsonArray> SearchAsync(TestPeer peer, string query) =>
        (await peer.CallAsync("matrix.search", new JsonObject { ["query"] = query, ["types"] = new JsonArray("agent") })).AsArray();

    private static bool HasReceivedTerm(TestPeer peer, string word) =>
        Encoding.Latin1.GetString(BitConverter.GetBytes(SearchTokenizer.GetTermSet(word).Single())) is var term
        && peer.Wiretap.Read().Any(stream => stream.Content.Contains(term, StringComparison.Ordinal));
}
