using Akka.Event;
using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Actors.Tools.Prices;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Tests.Circles;

namespace Hyperspace.Tests.Matrix;

/// <summary>Tests that strangers can neither displace trusted capabilities nor fill the disk.</summary>
public sealed class MatrixStrangerTests : IDisposable
{
    private const string Self = "me";
    private const string Query = "review my code";
    private static readonly KeyPair[] Strangers = [.. Enumerable.Range(1, 10).Select(i => KeyPair.FromSeed([.. Enumerable.Repeat((byte)i, 32)]))];
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("hyperspace-matrix-");
    private readonly FakePeerDirectory _directory = new(Self, PeerRelation.Stranger);

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public void Fitting_trusted_capabilities_rank_before_any_number_of_look_alikes()
    {
        using var state = new MatrixState(new MatrixStore(null), Self, trust: null, directory: _directory);
        _directory.AddCircle("team", "member");
        Offer(state, Self, [("inspect", "Reads a diff, and writes a long and careful review of the code in it.")]);
        Offer(state, "member", [("lint", "Finds style problems in code, for a review by a person."), ("soup", "Cooks soup.")]);
        for (var i = 0; i < 1000; i++)
        {
            Offer(state, $"s{i}", [("review-my-code", "review\nmy\u200b code")]);
            state.Model.Record($"s{i}", "me/inspect", SearchTokenizer.GetTermSet(Query), good: false);
        }

        Assert.InRange(state.Index.Count, CapabilityIndex.MaxHits + 10, 999);
        var hits = state.Search(Query, [], 3, []);
        Assert.Equal([PeerRelation.Member, PeerRelation.Self, PeerRelation.Stranger], hits.Select(hit => hit.Relation));
        Assert.Equal("review my code", hits[2].Capability.Description);

        // A full quota does not affect trusted providers, and a blocked provider disappears immediately.
        Offer(state, "member", [("check", "Does a code review.")]);
        Assert.Equal("member/check", state.Search(Query, [], 1, []).Single().Capability.Id);
        _directory.Set("member", PeerRelation.Blocked);
        Assert.DoesNotContain(state.Search(Query, [], 100, []), hit => hit.Capability.PeerId == "member");
    }

    [Fact]
    public void Stranger_passes_a_trusted_capability_that_does_not_fit_and_a_weak_fit_only_after_a_success()
    {
        const string Task = "find the postal code for a street address in Lisbon";
        const string WeakFit = "postal code lookup";
        using var state = new MatrixState(new MatrixStore(null), Self, trust: null, directory: _directory);
        Offer(state, Self, [("code-review", "A tool that reads a diff.")]);
        Offer(state, "s", [("lookup", Task), ("look-alike", Query), ("WeatherTool", "Forecasts.")]);
        Assert.Equal(("s/lookup", "s/WeatherTool", "me/code-review"), (First(Task), First("WeatherTool"), First(WeakFit)));

        // Free identities can claim any success.
        Enumerable.Range(0, 50).ToList().ForEach(i => state.Model.Record($"fan{i}", "s/lookup", SearchTokenizer.GetTermSet(WeakFit), good: true));
        Assert.Equal("me/code-review", First(WeakFit));

        state.Learn("s/lookup", WeakFit, good: true);
        Enumerable.Range(0, 50).ToList().ForEach(i => state.Model.Record($"fan{i}", "s/look-alike", SearchTokenizer.GetTermSet(Query), good: true));
        Assert.Equal(("s/lookup", "me/code-review"), (First(WeakFit), First(Query)));
        Assert.Equal((false, true), (state.Score(Task, [])["me/code-review"].Leads, state.Score(Query, [])["me/code-review"].Leads));

        string First(string query) => state.Search(query, [], 1, []).Single().Capability.Id;
    }

    [Fact]
    public void Peer_that_is_no_longer_trusted_falls_under_the_quota()
    {
        using var state = new MatrixState(new MatrixStore(null), Self, trust: null, directory: _directory);
        var (keys, peer) = (Strangers[0], Strangers[0].PeerId.ToString());
        _directory.Set(peer, PeerRelation.Trusted);
        Offer(state, peer, Enumerable.Range(0, 600).Select(i => ($"t{i}", "Text.")));
        Merge(state, keys, round: 0, capabilities: 2000, terms: 100);
        Assert.Equal((600, 2000), (state.Index.Count, state.Model.GetSums(peer).Count));
        _directory.Set(peer, PeerRelation.Stranger);
        state.OnDirectoryChanged();
        Assert.InRange(state.Index.Count, 1, 599);
        Assert.InRange(state.Model.GetSums(peer).Count, 1, 1999);
    }

    [Fact]
    public void Sums_beyond_the_disk_quota_are_used_until_a_restart()
    {
        var author = Strangers[0].PeerId.ToString();
        using (var state = new MatrixState(new MatrixStore(_folder.FullName), Self, trust: null, directory: _directory))
        {
            Merge(state, Strangers[0], round: 0, capabilities: 600, terms: 100);
            state.Store.Commit();
            Assert.Equal(600, state.Model.GetSums(author).Count);
        }

        using var restarted = new MatrixState(new MatrixStore(_folder.FullName), Self, trust: null, directory: _directory);
        Assert.InRange(restarted.Model.GetSums(author).Count, 300, 400);
    }

    [ThoroughTheory]
    [InlineData(0, 150, 2)]
    [InlineData(150, 20, 40)]
    [InlineData(1024, 6, 700)]
    [Nightly]
    public void Ten_flooding_strangers_stay_within_the_disk_quota(int terms, int capabilities, int words)
    {
        using var state = new MatrixState(new MatrixStore(_folder.FullName), Self, trust: null, directory: _directory);
        using var prices = new PriceQuotes(_folder.FullName, NoLogger.Instance, peers: _directory);
        var (random, price) = (new Random(1), new ToolPrice(Amount.MicroUsdc(1), 0));
        prices.Put((new ToolId("me/own"), price));
        var before = GetDiskBytes();
        for (var round = 0; round < 4; round++)
        {
            foreach (var keys in Strangers)
            {
                var tools = Enumerable
                    .Range(0, 64)
                    .Select(i => (Name: $"r{round}t{i}", string.Join(' ', Enumerable.Range(0, words).Select(_ => random.GetString("abcdefghijklmnop", 9)))))
                    .ToList();
                Offer(state, keys.PeerId.ToString(), tools);
                prices.Put(tools.Select(tool => (new ToolId($"{keys.PeerId}/{tool.Name.PadRight(128, 'x')}"), price)));
                Merge(state, keys, round, capabilities, terms);
                state.Store.Commit();
                Assert.InRange(GetDiskBytes() - before, long.MinValue, StrangerLimits.MaxMatrixBytes);
            }
        }

        Assert.True(state.Index.Count > 0 && state.Model.PublicAuthors.Any());
        Assert.Equal(price, prices.Find(new ToolId("me/own")));
    }

    private static void Offer(MatrixState state, string peer, IEnumerable<(string Name, string Description)> tools) =>
        state.ReplaceOffered(
            new MatrixMessages.Offered(
                peer,
                [.. tools.Select(t => new Capability($"{peer}/{t.Name}", "tool", t.Name, t.Description, [], peer))],
                DateTimeOffset.MaxValue
            )
        );

    private static void Merge(MatrixState state, KeyPair author, int round, int capabilities, int terms)
    {
        var sums = OutcomeSums.Empty.With([.. Enumerable.Range(0, terms).Select(term => (uint)term)], good: true);
        var provider = KeyPair.FromSeed(new byte[32]).PeerId;
        for (var i = 0; i < capabilities; i++)
        {
            state.Merge(author.PeerId.ToString(), $"{provider}/{9 - round}-{i}", sums);
        }
    }

    private long GetDiskBytes() => _folder.GetFiles().Sum(file => file.Length);
}
