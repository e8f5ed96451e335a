using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using static Hyperspace.Tests.Tools.ToolRegistryStateTests;

namespace Hyperspace.Tests.Tools;

public class DiscoveryTests
{
    private static readonly DateTimeOffset Now = DateTimeOffset.FromUnixTimeMilliseconds(1_900_000_000_000);

    [Fact]
    public void Name_and_tag_matches_rank_above_descriptions_and_ties_are_ordered_by_id()
    {
        var ranked = Rank(
            "search",
            [],
            Tool("b", "can search"),
            Tool("docs-search"),
            Tool("search"),
            Tool("c", "", "search"),
            Tool("a", "can search"),
            Tool("other")
        );
        Assert.Equal(["search", "c", "docs-search", "a", "b"], ranked.Select(t => t.Definition.Name));
        Assert.All(ranked, t => Assert.InRange(t.Score, 0.000001, 1));
    }

    [Fact]
    public void Empty_query_returns_all_tools_ordered_by_id() => Assert.Equal(["a", "b"], Rank(null, [], Tool("b"), Tool("a")).Select(t => t.Definition.Name));

    [Fact]
    public void Capabilities_filter_the_tools_and_more_matches_rank_higher() =>
        Assert.Equal(
            ["both", "one"],
            Rank("", ["search", "scraping"], Tool("one", "", "search"), Tool("none"), Tool("both", "", "search", "scraping")).Select(t => t.Definition.Name)
        );

    [Theory]
    [InlineData("code-review", null)]
    [InlineData("send an email", null)]
    [InlineData("the weather in Paris", null)]
    [InlineData("how to do it with this", null)]
    [InlineData("write_file", "write_file")]
    [InlineData("filesystem", "write_file")]
    [InlineData("overwriting", "write_file")]
    [InlineData("overwirte", "write_file")]
    [InlineData("what is in this directory?", "directory_tree")]
    [InlineData("Please read me the notes of the last meeting, and tell me what I have to do until tomorrow", "read_text_file")]
    [InlineData("目录", "list")]
    public void Tool_unrelated_to_the_query_is_not_returned(string query, string? found)
    {
        var tools = FileTools.Select(t => Found(t.Name == "write_file" ? t with { Capabilities = ["filesystem"] } : t)).ToList();
        var ranked = new DiscoveredToolRanker(query, []).Rank(tools, minScore: ToolCommands.Discover.DefaultMinScore);
        Assert.Equal(found, ranked.FirstOrDefault()?.Definition.Name);
    }

    [Fact]
    public void Matrix_orders_matching_tools_and_adds_tools_with_good_outcomes()
    {
        var matches = new Dictionary<string, MatrixMessages.Match>
        {
            ["write_file"] = new(1, 0),
            ["read_text_file"] = new(0.6, 0),
            ["directory_tree"] = new(0.3, 0.4),
        };
        var tools = FileTools.Select(Found).ToList();
        Assert.Equal(
            [("directory_tree", 0.4)],
            new DiscoveredToolRanker("code-review", []).Rank(tools, matches, 0.1).Select(t => (t.Definition.Name, t.Score))
        );

        // Both tools match every query word, so the matrix decides the order. Scores must be in descending order.
        var ranked = new DiscoveredToolRanker("text file", []).Rank(tools, matches, 0.1);
        Assert.Equal(["write_file", "read_text_file", "directory_tree"], ranked.Select(t => t.Definition.Name));
        Assert.Equal(ranked.Select(t => t.Score).OrderDescending(), ranked.Select(t => t.Score));
    }

    [Theory]
    [InlineData(
        "code-review",
        null,
        null,
        true,
        "4 tools are known, but none matches the query. This peer is not connected to any other peer. "
            + "Run 'hyperspace status' to check the network mode, and 'hyperspace doctor' to find the cause."
    )]
    [InlineData("code-review", null, null, false, "4 tools are known, but none matches the query.")]
    [InlineData("tree", 0.8, null, true, "1 tool matches, below minReputation 0.8.")]
    [InlineData("text file", 0.8, null, true, "3 tools match, all below minReputation 0.8.")]
    [InlineData("text file", null, "0.001", true, "3 tools match, all above maxPrice 0.001 USDC.")]
    [InlineData("text file", 0.3, "0.001", true, "3 tools match: 1 below minReputation 0.3, 2 above maxPrice 0.001 USDC.")]
    public void Empty_result_includes_the_reason(string query, double? minReputation, string? maxPrice, bool isAlone, string why)
    {
        using KeyPair poor = KeyPair.Generate(),
            good = KeyPair.Generate();
        Amount? most =
            maxPrice is null ? null
            : Amount.TryParse(maxPrice, Currency.Usdc, out var amount, out _) ? amount
            : throw new ArgumentException(maxPrice);
        var command = new ToolCommands.Discover(query, [], minReputation, most, 10, TimeSpan.FromSeconds(1));
        var (plan, _) = DiscoveryPlan.Create(command, peer => peer == poor.PeerId.ToString() ? 0.2 : 0.4);
        Assert.Equal("No tools were found.", plan!.ExplainEmptyResult(null, hasNoPeers: false));
        plan.Add(DiscoveryTiers.Dht, poor.PeerId, [FileTools[0] with { Price = Amount.MicroUsdc(2000) }]);
        plan.Add(DiscoveryTiers.Dht, good.PeerId, FileTools[1..].Select(t => t with { Price = Amount.MicroUsdc(2000) }));
        Assert.Empty(plan.GetBestMatches());
        Assert.Equal(why, plan.ExplainEmptyResult(null, isAlone));
    }

    [Fact]
    public void Local_tools_bypass_the_reputation_filter_and_win_ties()
    {
        using KeyPair self = KeyPair.Generate(),
            other = KeyPair.Generate();
        var command = new ToolCommands.Discover("search", [], 0.8, null, 10, TimeSpan.FromSeconds(1));
        var (plan, _) = DiscoveryPlan.Create(command, _ => 0.4);
        plan!.Add(DiscoveryTiers.Dht, other.PeerId, [Tool("search")]);
        Assert.Empty(plan.GetBestMatches());
        plan.Add(DiscoveryTiers.Registry, self.PeerId, [Tool("search")]);
        Assert.Equal([self.PeerId.ToString()], plan.GetBestMatches().Select(t => t.PeerId));
        var (all, _) = DiscoveryPlan.Create(command with { MinReputation = null }, _ => 0.4);
        all!.Add(DiscoveryTiers.Dht, other.PeerId, [Tool("search")]);
        all.Add(DiscoveryTiers.Registry, self.PeerId, [Tool("search")]);
        Assert.Equal([self.PeerId.ToString(), other.PeerId.ToString()], all.GetBestMatches().Select(t => t.PeerId));
    }

    [Fact]
    public void Closest_tool_is_reported_when_none_reaches_the_minimum_score()
    {
        using var keys = KeyPair.Generate();
        var command = new ToolCommands.Discover("compare two text files", [], null, null, 10, TimeSpan.FromSeconds(1)) { MinScore = 0.9 };
        var (plan, _) = DiscoveryPlan.Create(command, _ => MinReputationFilter.Unknown);
        plan!.Add(DiscoveryTiers.Dht, keys.PeerId, FileTools);
        Assert.Matches(
            "^4 tools are known, but none matches well enough\\. The closest, (read_text|write)_file, has a score of 0\\.[0-9]+, below minScore 0\\.9\\.$",
            plan.ExplainEmptyResult(null, hasNoPeers: false)
        );
    }

    [Fact]
    public void Tool_keeps_the_tier_that_found_it_first_and_filters_apply()
    {
        var (plan, _) = DiscoveryPlan.Create(new ToolCommands.Discover("x", [], null, Amount.MicroUsdc(5), 2, TimeSpan.FromSeconds(1)), _ =>
            MinReputationFilter.Unknown
        );
        using var keys = KeyPair.Generate();
        plan!.Add(DiscoveryTiers.Dht, keys.PeerId, [Tool("x") with { Price = Amount.MicroUsdc(6) }, Tool("x-1")]);
        plan.Add(DiscoveryTiers.Gossip, keys.PeerId, [Tool("x-1"), Tool("x-2")]);
        Assert.True(plan.IsSatisfiedBy(plan.GetBestMatches()));
        Assert.Equal([("x-1", DiscoveryTiers.Dht), ("x-2", DiscoveryTiers.Gossip)], plan.GetBestMatches().Select(t => (t.Definition.Name, t.Tier)));
    }

    [Fact]
    public void Invalid_tag_matches_no_tool()
    {
        var (plan, _) = DiscoveryPlan.Create(new ToolCommands.Discover(null, ["web search"], null, null, 2, TimeSpan.FromSeconds(1)) { MinScore = 0 }, _ => 1);
        using var keys = KeyPair.Generate();
        plan!.Add(DiscoveryTiers.Dht, keys.PeerId, [Tool("x")]);
        Assert.Empty(plan.GetBestMatches());
    }

    [Fact]
    public void Unrated_peer_passes_any_reputation_filter_and_is_marked_unknown()
    {
        var (plan, _) = DiscoveryPlan.Create(new ToolCommands.Discover("x", [], 0.8, null, 2, TimeSpan.FromSeconds(1)), _ => MinReputationFilter.Unknown);
        using var keys = KeyPair.Generate();
        plan!.Add(DiscoveryTiers.Dht, keys.PeerId, [Tool("x")]);
        Assert.Equal(MinReputationFilter.Unknown, Assert.Single(plan.GetBestMatches()).Reputation);
        Assert.True(MinReputationFilter.MeetsMinimum(0.8, 0.8));
        Assert.True(MinReputationFilter.MeetsMinimum(0.1, null));
        Assert.False(MinReputationFilter.MeetsMinimum(0.79, 0.8));
    }

    [Fact]
    public void Reputation_is_returned_and_used_to_filter_and_break_ties()
    {
        using var good = KeyPair.Generate();
        using var bad = KeyPair.Generate();
        foreach (var least in new double?[] { null, 0.5 })
        {
            var (plan, _) = DiscoveryPlan.Create(new ToolCommands.Discover("x", [], least, null, 2, TimeSpan.FromSeconds(1)), peer =>
                peer == good.PeerId.ToString() ? 0.9 : 0.2
            );
            plan!.Add(DiscoveryTiers.Dht, bad.PeerId, [Tool("x")]);
            plan.Add(DiscoveryTiers.Dht, good.PeerId, [Tool("x")]);
            Assert.Equal(least is null ? [0.9, 0.2] : [0.9], plan.GetBestMatches().Select(t => t.Reputation));
        }
    }

    [Theory]
    [InlineData(0, 1000)]
    [InlineData(201, 1000)]
    [InlineData(5, 0)]
    [InlineData(5, 600_000)]
    public void Limit_or_timeout_out_of_range_is_rejected(int limit, int timeoutMs) =>
        Assert.Equal(
            ErrorCodes.InvalidParams,
            DiscoveryPlan
                .Create(new ToolCommands.Discover(null, [], null, null, limit, TimeSpan.FromMilliseconds(timeoutMs)), _ => MinReputationFilter.Unknown)
                .Refusal?.Code
        );

    [Theory]
    [InlineData("weather-oslo", true)]
    [InlineData("weather forecast for oslo", true)]
    [InlineData("show the met weather in oslo tomorrow morning before breakfast", true)]
    [InlineData("met weather bergen", false)]
    [InlineData("weather-oslo-hourly", false)]
    [InlineData("translate a weather report into french", false)]
    [InlineData("", false)]
    public void One_good_match_answers_a_search_but_a_similar_name_does_not(string query, bool isSatisfied)
    {
        using var keys = KeyPair.Generate();
        var (plan, _) = DiscoveryPlan.Create(new ToolCommands.Discover(query, [], null, null, 10, TimeSpan.FromSeconds(1)), _ => MinReputationFilter.Unknown);
        plan!.Add(DiscoveryTiers.Gossip, keys.PeerId, [Tool("met.weather-oslo", "Returns the forecast.")]);
        Assert.Single(plan.GetBestMatches());
        Assert.Equal(isSatisfied, plan.IsSatisfiedBy(plan.GetBestMatches()));
    }

    [Fact]
    public void Strangers_cannot_outrank_a_trusted_tool_or_lower_its_score()
    {
        var ranker = new DiscoveredToolRanker("review the code for defects", []);
        var trusted = Found(Tool("lint", "Finds problems in code.")) with { Relation = PeerRelation.Member };
        var strangers = Enumerable.Range(0, 500).Select(i => Found(Tool($"review-code-{i}", "Review the code for defects."))).ToList();
        var matrix = strangers.ToDictionary(t => t.Id.Value, _ => new MatrixMessages.Match(1, 1));
        Assert.Equal(Assert.Single(ranker.Rank([trusted], minScore: 0.1)), ranker.Rank([.. strangers, trusted], matrix, minScore: 0.1)[0]);
    }

    [Theory]
    [InlineData("WeatherTool", "WeatherTool")]
    [InlineData("a tool for the weather forecast", "WeatherTool")]
    [InlineData("documentary forecast", "WeatherTool")]
    [InlineData("search", "docs-search")]
    public void Trusted_tool_precedes_strangers_only_if_it_fits(string query, string first)
    {
        var trusted = Found(Tool("docs-search", "A tool that searches documents.")) with { Relation = PeerRelation.Self };
        DiscoveredTool[] tools = [trusted, Found(Tool("WeatherTool", "Returns the forecast.")), Found(Tool("search"))];
        Assert.Equal(first, new DiscoveredToolRanker(query, []).Rank(tools)[0].Definition.Name);
    }

    [Fact]
    public void Outcomes_order_the_tools_of_one_name()
    {
        DiscoveredTool[] tools = [.. "abc".Select(id => Found(Tool("x")) with { Id = new($"{id}") })];
        var matrix = new Dictionary<string, MatrixMessages.Match> { ["a"] = new(1, 0, Outcomes: -0.1), ["c"] = new(0.5, 0, Outcomes: 0.1) };
        Assert.Equal(["c", "b", "a"], new DiscoveredToolRanker("x", []).Rank(tools, matrix).Select(tool => tool.Id.Value));
    }

    [Fact]
    public void Strangers_never_evict_a_trusted_peer_from_the_cache()
    {
        using var friend = KeyPair.Generate();
        var (roomy, full) = (Start(capacity: 2), Start(capacity: 1));
        for (var i = 0; i < 5; i++)
        {
            using var stranger = KeyPair.Generate();
            (roomy, full) = (roomy.AddOrUpdate(Of(stranger, 1), Now), full.AddOrUpdate(Of(stranger, 1), Now));
            Assert.Equal(new HashSet<PeerId> { friend.PeerId, stranger.PeerId }, roomy.All.Select(known => known.Record.Peer).ToHashSet());
            Assert.Equal(friend.PeerId, Assert.Single(full.All).Record.Peer);
        }

        CapabilityCache Start(int capacity) => new CapabilityCache(capacity, peer => peer == friend.PeerId).AddOrUpdate(Of(friend, 1), Now);
    }

    [Fact]
    public void Circle_record_is_hidden_when_it_expires_or_its_author_is_blocked()
    {
        using var member = KeyPair.Generate();
        var (time, directory) = (new Microsoft.Extensions.Time.Testing.FakeTimeProvider(Now), new Circles.FakePeerDirectory());
        var indexed = new List<int>();
        var store = new CapabilityStore(time, directory, record => indexed.Add(record.Tools.Count));
        directory.Changed += store.OnDirectoryChanged;
        store.AddCircleRecord(Of(member, 1), directory.AddCircle("team", member.PeerId.ToString()).Audience);
        directory.Set(member.PeerId.ToString(), PeerRelation.Blocked);
        Assert.Null(store.FindInCircles(member.PeerId, "t"));
        directory.Set(member.PeerId.ToString(), PeerRelation.Member);
        Assert.NotNull(store.FindInCircles(member.PeerId, "t"));
        Assert.Equal([1, 0, 1], indexed);
        time.Advance(DiscoveryLimits.DigestLifetime);
        Assert.Empty(store.CircleRecords);
    }

    [Fact]
    public void Cache_keeps_the_highest_sequence_and_evicts_the_least_recently_used_peer()
    {
        using KeyPair a = KeyPair.Generate(),
            b = KeyPair.Generate(),
            c = KeyPair.Generate();
        var cache = new CapabilityCache(2, _ => false).AddOrUpdate(Of(a, 2), Now).AddOrUpdate(Of(b, 1), Now);
        Assert.Equal(2UL, cache.AddOrUpdate(Of(a, 1), Now).Find(a.PeerId)!.Record.Sequence);
        Assert.Equal(3UL, cache.AddOrUpdate(Of(a, 3), Now).Find(a.PeerId)!.Record.Sequence);
        cache = cache.Touch(a.PeerId).AddOrUpdate(Of(c, 1), Now);
        Assert.Equal(2, cache.Count);
        Assert.Null(cache.Find(b.PeerId));
        var renewed = cache.AddOrUpdate(Of(a, 4), Now).AddOrUpdate(Of(b, 2), Now);
        Assert.Null(renewed.Find(c.PeerId));
        Assert.NotNull(renewed.Find(a.PeerId));
        var refilled = renewed.Remove(a.PeerId).AddOrUpdate(Of(c, 2), Now).AddOrUpdate(Of(a, 5), Now);
        Assert.Null(refilled.Find(b.PeerId));
        Assert.Equal(0, cache.Expire(Now + TimeSpan.FromSeconds(1)).Count);
    }

    /// <summary>Three tools with descriptions from the MCP project's filesystem server, and one with a Chinese description.</summary>
    private static ToolDefinition[] FileTools { get; } =
    [
        Tool(
            "read_text_file",
            "Read the complete contents of a file from the file system as text. "
                + "Handles various text encodings and provides detailed error messages if the file cannot be read. "
                + "Use this tool when you need to examine the contents of a single file. Only works within allowed directories."
        ),
        Tool(
            "write_file",
            "Create a new file or completely overwrite an existing file with new content. "
                + "Use with caution as it will overwrite existing files without warning. Handles text content with proper encoding. "
                + "Only works within allowed directories."
        ),
        Tool(
            "directory_tree",
            "Get a recursive tree view of files and directories as a JSON structure. "
                + "Each entry includes 'name', 'type' (file/directory), and 'children' for directories. "
                + "Files have no children array, while directories always have a children array (which may be empty)."
        ),
        Tool("list", "列出目录中的文件"),
    ];

    private static DiscoveredTool Found(ToolDefinition tool) => new(new(tool.Name), tool, "p", MinReputationFilter.Unknown, 0, DiscoveryTiers.Registry);

    private static HybridTime Stamp => new((ulong)Now.ToUnixTimeMilliseconds(), 0);

    private static byte[] Sealed(KeyPair keys, ulong sequence) =>
        SignedEnvelope
            .Seal(
                keys,
                EnvelopeTypes.Capabilities,
                Google.Protobuf.MessageExtensions.ToByteArray(
                    new Contracts.Wire.CapabilityRecord { Sequence = sequence, Tools = { ToolDescriptors.ToWire(Tool("t")) } }
                ),
                Stamp,
                DiscoveryLimits.RecordLifetime
            )
            .Bytes.ToArray();

    private static PeerCapabilities Of(KeyPair keys, ulong sequence) =>
        CapabilityRecords.Read(SignedEnvelope.Open(Sealed(keys, sequence), Now, out _)!, out _)!;

    private static IReadOnlyList<DiscoveredTool> Rank(string? query, string[] capabilities, params ToolDefinition[] tools) =>
        new DiscoveredToolRanker(query, capabilities).Rank([.. tools.Select(t => new DiscoveredTool(new(t.Name), t, "p", 0.5, 0, DiscoveryTiers.Registry))]);
}
