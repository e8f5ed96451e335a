using Hyperspace.Actors.Memory.Search;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Tests.Embedding;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Memory;

/// <summary>Tests that notes are ranked by embedding similarity, with a fallback to keyword scores when no embeddings are available.</summary>
public class NoteSimilarityTests : RealTimeTest
{
    private static readonly MemoryNote[] Notes =
    [
        Note("a", "The server is red.", 0.5),
        Note("b", "The server sleeps on Sundays.", 0.4),
        Note("c", "Weekends are quiet.", 0),
        Note("d", "Soup is hot.", 0),
    ];

    [Fact]
    public void Notes_rank_by_keywords_and_similarity_and_without_keywords_only_the_nearest_match()
    {
        var ordered = NoteSimilarity.Rerank(Notes, [0.1, 0.9, 0.8, 0]);
        Assert.Equal(["b", "a", "c"], ordered.Select(note => note.Id));
        Assert.Equal(0.5, ordered[0].Score);
        Assert.All(ordered.Skip(1), note => Assert.InRange(note.Score, 0.01, 0.49));
        Assert.Equal(["a", "b"], NoteSimilarity.Rerank(Notes, [null, null, null, null]).Select(note => note.Id));
        Assert.Equal([0.5, 0.4], NoteSimilarity.Rerank(Notes, [null, null, null, null]).Select(note => note.Score));
        Assert.Empty(NoteSimilarity.Rerank([], []));
    }

    [Fact]
    public void Note_without_an_embedding_retains_its_keyword_rank()
    {
        MemoryNote[] notes = [Note("a", "One.", 0.9), Note("b", "Two.", 0.6), Note("c", "Three.", 0.3)];
        Assert.Equal(["a", "b", "c"], NoteSimilarity.Rerank(notes, [0.4, null, 0.4]).Select(note => note.Id));
        Assert.Equal(["c", "b", "a"], NoteSimilarity.Rerank(notes, [0.1, null, 0.9]).Select(note => note.Id));
    }

    [Fact]
    public void Long_note_is_split_into_a_limited_number_of_parts()
    {
        Assert.Equal(["One is here.", "Two?", "Yes!"], NoteSimilarity.SplitIntoChunks("One is here. Two? Yes!\n...\n"));
        Assert.Equal(["今日は晴れ。", "明日は雨。"], NoteSimilarity.SplitIntoChunks("今日は晴れ。明日は雨。"));
        var parts = NoteSimilarity.SplitIntoChunks(string.Join(' ', Enumerable.Range(0, 1000).Select(i => $"Sentence {i} is one of many.")));
        Assert.Equal(8, parts.Count);
        Assert.All(parts, part => Assert.Equal(TextEmbedder.MaxTextLength, part.Length));
        Assert.Empty(NoteSimilarity.SplitIntoChunks("..."));
    }

    [Fact]
    public void Names_common_to_many_notes_are_removed_from_the_query()
    {
        Assert.Equal("What did  buy in Lisbon?", Asked("What did Ann buy in Lisbon?", ann: 20));
        Assert.Equal("What did Ann buy in Lisbon?", Asked("What did Ann buy in Lisbon?", ann: 2));
        Assert.Equal("Ann?", Asked("Ann?", ann: 20));

        static string Asked(string question, long ann)
        {
            var terms = SearchTokenizer.GetQueryTerms(question);
            return NoteSimilarity.RemoveCommonNames(question, terms, new DocumentCounts(100, 1000, [ann, .. terms.Skip(1).Select(_ => 1L)]));
        }
    }

    [Fact]
    public async Task Recall_with_a_model_finds_notes_that_share_no_word_with_the_query()
    {
        await using var stub = await StubEmbedder.StartAsync(text =>
            text.Contains("umbrella", StringComparison.Ordinal) || text.Contains("wet", StringComparison.Ordinal) ? [0, 2] : [3, 0]
        );
        var model = new ModelEndpoint(ModelWire.OpenAI, new Uri(stub.Url, "v1"), "stub", null);
        var peer = await Network.StartNeighborAsync("peer", options => options with { Learning = new() { Embedder = model } });
        await peer.AskMemoryAsync<MemoryStored>(new MemoryCommands.Store("", "Take an umbrella."));
        await peer.AskMemoryAsync<MemoryStored>(new MemoryCommands.Store("", "The soup is hot."));
        var recall = new MemoryCommands.Recall("how not to get wet", MemoryScopes.Mine);
        await Eventually.TrueAsync(
            async () => (await peer.AskMemoryAsync<MemoriesFound>(recall)).Notes is [{ Content: "Take an umbrella." }],
            what: "the notes have been embedded"
        );
        stub.Fails = true;
        Assert.Empty((await peer.AskMemoryAsync<MemoriesFound>(recall with { Query = "still wet" })).Notes);
    }

    [Theory]
    [InlineData("http://127.0.0.1:8000/v1", true)]
    [InlineData("http://localhost:11434", true)]
    [InlineData("https://models.example/v1", false)]
    [InlineData("http://192.168.0.7:8000/v1", false)]
    public void Private_notes_are_sent_only_to_a_model_on_the_local_machine(string url, bool reads)
    {
        using var model = new TextEmbedder(new ModelEndpoint(ModelWire.OpenAI, new Uri(url), "stub", null), TimeProvider.System);
        Assert.Equal(reads, model.IsLocal);
    }

    private static MemoryNote Note(string id, string content, double score) =>
        new(id, content, score, "author", new(id), DateTimeOffset.UnixEpoch, [], Audience.Private, null);
}
