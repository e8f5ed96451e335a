using System.Collections.Concurrent;
using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Tests.Embedding;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Matrix;

/// <summary>Tests that the embedder finds capabilities that share no word with the query, and that the other rankers still work when it fails.</summary>
public class EmbedderTests : RealTimeTest
{
    private static readonly string Provider = KeyPair.FromSeed([.. Enumerable.Repeat((byte)78, 32)]).PeerId.ToString();

    [Theory]
    [InlineData(ModelWire.OpenAI, "v1")]
    [InlineData(ModelWire.Ollama, "")]
    public async Task Search_uses_embeddings_and_falls_back_to_the_other_rankers_on_failure(ModelWire wire, string path)
    {
        var sent = new ConcurrentBag<string>();
        await using var stub = await StubEmbedder.StartAsync(text =>
        {
            sent.Add(text);
            return text.Contains("umbrella", StringComparison.Ordinal) || text.Contains("wet", StringComparison.Ordinal) ? [0, 2] : [3, 0];
        });
        var alice = await StartAsync(new ModelEndpoint(wire, new Uri(stub.Url, path), "stub", null));
        alice.TellMatrix(new MatrixMessages.Offered(Provider, [Tool("umbrella", "Lends them."), Tool("soup", "Cooks them.")], DateTimeOffset.MaxValue));
        var hits = await Eventually.PollAsync(() => alice.SearchAsync("i am wet"), hits => hits.Count > 0);
        Assert.Equal("umbrella", hits[0].Capability.Name);
        Assert.Contains("Semantically similar", hits[0].Why, StringComparison.Ordinal);
        Assert.Equal("umbrella", (await alice.SearchAsync("i, jane@example.com, am wet"))[0].Capability.Name);
        Assert.DoesNotContain(sent, text => text.Contains('@', StringComparison.Ordinal));
        stub.Fails = true;
        Assert.Empty(await alice.SearchAsync("so very wet today"));
        Assert.Equal("soup", (await alice.SearchAsync("a soup"))[0].Capability.Name);
    }

    [Fact]
    public async Task Text_that_fails_to_embed_does_not_block_other_texts()
    {
        await using var stub = await StubEmbedder.StartAsync(text =>
            text.Contains("poison", StringComparison.Ordinal) ? throw new InvalidDataException("The model chokes.")
            : text.Length > TextEmbedder.MaxTextLength ? throw new InvalidDataException("The text is too long.")
            : text.Contains("umbrella", StringComparison.Ordinal) || text.Contains("wet", StringComparison.Ordinal) ? [0, 2]
            : [3, 0]
        );
        var alice = await StartAsync(new ModelEndpoint(ModelWire.OpenAI, new Uri(stub.Url, "v1"), "stub", null));
        alice.TellMatrix(
            new MatrixMessages.Offered(Provider, [Tool("umbrella", new string('x', 3000)), Tool("poison", "Kills them.")], DateTimeOffset.MaxValue)
        );
        var hits = await Eventually.PollAsync(() => alice.SearchAsync("i am wet"), hits => hits.Count > 0);
        Assert.Equal(["umbrella"], hits.Select(h => h.Capability.Name));
    }

    [Fact]
    public void Normalization_rejects_invalid_vectors()
    {
        Assert.Null(TextEmbedder.Normalize([]));
        Assert.Null(TextEmbedder.Normalize([0, 0]));
        Assert.Null(TextEmbedder.Normalize([float.NaN, 1]));
        Assert.Null(TextEmbedder.Normalize(new float[TextEmbedder.MaxDimensions + 1]));
        Assert.Equal([0.6f, 0.8f], TextEmbedder.Normalize([3, 4])!);
    }

    private static Capability Tool(string name, string description) => new($"{Provider}/{name}", "tool", name, description, [], Provider);

    private Task<TestPeer> StartAsync(IEmbeddingModel model) => Network.StartAsync("alice", options => options with { LocalTools = null, Learning = new()
                {
                    Embedder = model,
                } });
}
