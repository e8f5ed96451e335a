using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Contracts.Matrix;

namespace Hyperspace.Tests.Matrix;

/// <summary>Tests the index of capability descriptions: keyword search, fuzzy search, expiry and persistence.</summary>
public sealed class CapabilityIndexTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("hyperspace-test-").FullName;

    [Fact]
    public void Keyword_search_matches_names_descriptions_and_tags()
    {
        using var store = new MatrixStore(null);
        var index = CreateIndex(store);
        Assert.Equal("p/airQualityForecast", index.SearchLexical("what is the quality of the air")[0].Capability);
        Assert.Equal("p/cook", index.SearchLexical("recipes for soups")[0].Capability);
        Assert.Equal("p/skill/negotiate", index.SearchLexical("bargaining")[0].Capability);
        Assert.Empty(index.SearchLexical("xylophone"));
        Assert.Empty(index.SearchLexical("\" OR * NEAR( the"));
    }

    [Fact]
    public void Common_word_adds_hits_when_rare_words_match_few_and_otherwise_only_affects_ranking()
    {
        using var store = new MatrixStore(null);
        var index = new CapabilityIndex(store);
        for (var i = 0; i < 6600; i++)
        {
            // 3 descriptions contain "kindly", about 300 "quick" and 1,650 "translate". Only one has both "quick" and "translate", and none has both
            // "kindly" and "translate".
            index.Put(
                CreateCapability(
                    $"p/{i}",
                    $"n{i}",
                    (i % 2200 == 1 ? "kindly " : "") + (i % 22 == 3 || i == 4 ? "quick " : "") + (i % 4 == 0 ? "translate" : "cook")
                ),
                100
            );
        }

        var kind = index.SearchLexical("kindly translate");
        Assert.Equal(["p/1", "p/2201", "p/4401"], kind.Take(3).Select(h => h.Capability).Order(StringComparer.Ordinal));
        Assert.Equal(CapabilityIndex.MaxHits, kind.Count);
        Assert.All(kind.Skip(3), hit => Assert.Contains("translate", index.Find(hit.Capability)!.Description, StringComparison.Ordinal));

        var quick = index.SearchLexical("a quick translation, translate!");
        Assert.Equal("p/4", quick[0].Capability);
        Assert.All(quick, hit => Assert.Contains("quick", index.Find(hit.Capability)!.Description, StringComparison.Ordinal));

        // A word that most descriptions contain adds hits only if no other word matches.
        Assert.DoesNotContain(index.SearchLexical("kindly cook translate").Skip(3), hit => index.Find(hit.Capability)!.Description == "cook");
        Assert.Equal(CapabilityIndex.MaxHits, index.SearchLexical("cook").Count);
    }

    [Fact]
    public void Fuzzy_search_matches_a_misspelled_word()
    {
        using var store = new MatrixStore(null);
        var index = CreateIndex(store);
        Assert.Equal("p/skill/negotiate", index.SearchLexical("negotation")[0].Capability);
        Assert.Empty(index.SearchLexical(""));
    }

    [Fact]
    public void Index_survives_a_restart_without_removed_replaced_or_expired_entries()
    {
        using (var store = new MatrixStore(_directory))
        {
            var index = CreateIndex(store);
            index.Put(CreateCapability("p/cook", "cook", "Bakes bread now.") with { Tags = ["kitchen"] }, 100);
            index.Remove("p/airQualityForecast");
            index.Put(CreateCapability("p/late", "late", "Expires soon."), 5);
            index.Expire(50);
            store.Commit();
        }

        using var again = new MatrixStore(_directory);
        var loaded = new CapabilityIndex(again);
        Assert.Equal(2, loaded.Count);
        Assert.Equal("p/cook", loaded.SearchLexical("bread")[0].Capability);
        Assert.Equal("p/cook", loaded.SearchLexical("breads")[0].Capability);
        Assert.Equal(["kitchen"], loaded.Find("p/cook")!.Tags);
        Assert.Empty(loaded.SearchLexical("soup"));
        Assert.Empty(loaded.SearchLexical("quality"));
        Assert.Empty(loaded.SearchLexical("expires"));
        loaded.Put(CreateCapability("p/new", "new", "Takes a free place."), 100);
        Assert.Equal(3, loaded.Count);
    }

    [Fact]
    public void Renewed_capability_outlives_its_first_expiry_even_after_a_restart()
    {
        const long Minute = 60_000;
        var cook = CreateCapability("p/cook", "cook", "Bakes bread.");
        using (var store = new MatrixStore(_directory))
        {
            var index = new CapabilityIndex(store);
            index.Put(cook, 30 * Minute);
            store.Commit();
            index.Put(cook, 31 * Minute);
            Assert.False(store.IsDirty);
            index.Expire(30 * Minute + 1);
            Assert.True(index.Contains(cook.Id));
            index.Put(cook, 36 * Minute);
            Assert.True(store.IsDirty);
            store.Commit();
        }

        using var again = new MatrixStore(_directory);
        var loaded = new CapabilityIndex(again);
        loaded.Expire(35 * Minute);
        Assert.True(loaded.Contains(cook.Id));
        loaded.Expire(37 * Minute);
        Assert.False(loaded.Contains(cook.Id));
    }

    [Fact]
    public void Few_providers_cannot_fill_the_index_and_local_capabilities_are_always_admitted()
    {
        using var store = new MatrixStore(null);
        var index = new CapabilityIndex(store, "me", capacity: 8);
        Assert.All(Ids("mallory", 4).Concat(Ids("trudy", 4)), id => Assert.True(Put(id)));
        Assert.False(Put("mallory/z"));
        Assert.Equal([true, true, false, false], Ids("bob", 4).Select(Put));
        Assert.Equal(8, index.Count);
        Assert.Equal((3, 3, 2), (index.GetIdsByPeer("mallory").Count, index.GetIdsByPeer("trudy").Count, index.GetIdsByPeer("bob").Count));

        // Evicted capabilities are offered again with each record, but are not readmitted.
        Assert.Equal([true, true, true, false], Ids("mallory", 4).Select(Put));
        Assert.All(Ids("me", 6), id => Assert.True(Put(id)));
        Assert.Equal(Ids("me", 6), index.GetIdsByPeer("me"));
        Assert.Equal(8, index.Count);
        index.Remove("me/0");
        Assert.True(Put("bob/9"));

        // After a restart, each provider has the same entries.
        var loaded = new CapabilityIndex(store, "me", capacity: 8);
        Assert.Equal(index.Ids.Order(StringComparer.Ordinal), loaded.Ids.Order(StringComparer.Ordinal));
        Assert.True(loaded.Put(CreateCapability("me/0", "0", "Cooks.") with { PeerId = "me" }, 100));

        bool Put(string id) => index.Put(CreateCapability(id, id.Split('/')[1], "Cooks.") with { PeerId = id.Split('/')[0] }, 100);
        static IEnumerable<string> Ids(string peer, int count) => Enumerable.Range(0, count).Select(i => $"{peer}/{i}");
    }

    [Fact]
    public void Ranker_scores_are_fused_and_failures_lower_the_rank()
    {
        var scores = SearchResultRanker.Join([new("a", 4), new("b", 2)], [], [new("c", 0.3), new("a", -0.06)]);
        Assert.Equal(["c", "b"], SearchResultRanker.Order(scores).Select(l => l.Capability));
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    private static Capability CreateCapability(string id, string name, string description) => new(id, "tool", name, description, [], "p");

    private static CapabilityIndex CreateIndex(MatrixStore store)
    {
        var index = new CapabilityIndex(store);
        index.Put(CreateCapability("p/airQualityForecast", "airQualityForecast", "Get the 2-day outlook for any zip code."), 100);
        index.Put(CreateCapability("p/cook", "cook", "A recipe for every soup."), 100);
        index.Put(new Capability("p/skill/negotiate", "skill", "negotiate", "Negotiation of prices.", ["bargaining"], "p"), 100);
        return index;
    }
}
