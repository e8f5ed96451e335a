using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Actors.Runtime.Models.Embedding;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Tests.Matrix;
using Hyperspace.Tests.Network;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Embedding;

/// <summary>
/// Tests that a local ONNX model produces embeddings like a remote endpoint.
/// </summary>
public class OnnxEmbedderTests : RealTimeTest
{
    private static readonly string Provider = KeyPair.FromSeed([.. Enumerable.Repeat((byte)79, 32)]).PeerId.ToString();

    // The [PAD] row has large values, so including padding in the mean would fail the tests.
    private static readonly (string, float[])[] Table =
    [
        ("[PAD]", [1000, 1000]),
        ("[UNK]", [0, 0]),
        ("[CLS]", [0, 0]),
        ("[SEP]", [0, 0]),
        ("[MASK]", [0, 0]),
        ("wet", [0, 3]),
        ("umbrella", [0, 6]),
        ("soup", [9, 0]),
        ("##s", [0, 0]),
    ];

    [Fact]
    public async Task Embedding_is_the_mean_of_the_token_vectors_regardless_of_other_texts_in_the_batch()
    {
        using var tiny = new TinyOnnxModel(Table);
        using var embedder = new OnnxEmbedder(tiny.Model, TimeProvider.System);
        List<string> texts = ["WET", "soup", "Soups, soup wet", .. Enumerable.Repeat("wet umbrella", 20)];
        var vectors = await VectorsAsync(embedder, [.. texts]);
        Assert.Equal([0f, 1f], vectors[0]);
        Assert.Equal([3f, 0f], vectors[1]);
        Assert.Equal([18f / 7, 3f / 7], vectors[2]);
        Assert.Equal(texts.Count, vectors.Count);
        Assert.All(vectors.Skip(3), v => Assert.Equal([0f, 9f / 4], v));
    }

    [Fact]
    public async Task Large_tensor_is_read_from_its_place_in_the_file_even_behind_a_link()
    {
        using var large = new TinyOnnxModel([.. Enumerable.Range(0, 10_000).Select(n => ($"word{n}", new float[] { n, n })), .. Table]);
        var path = large.Model.GetFilePath(OnnxModel.ModelFile);
        Assert.InRange(MappedWeights.ReadModel(path).Length, 1, 1000);
        if (!OperatingSystem.IsWindows())
        {
            var target = Path.Combine(Directory.CreateDirectory(path + ".blobs").FullName, "weights");
            File.Move(path, target);
            File.CreateSymbolicLink(path, target);
        }

        using var embedder = new OnnxEmbedder(large.Model, TimeProvider.System);
        var vectors = await VectorsAsync(embedder, "wet soup");
        Assert.Equal([9f / 4, 3f / 4], vectors[0]);
    }

    [Fact]
    public async Task Model_is_loaded_on_demand_and_released_when_idle()
    {
        using var tiny = new TinyOnnxModel(Table);
        var time = new FakeTimeProvider();
        using var embedder = new OnnxEmbedder(tiny.Model, time);
        Assert.False(embedder.IsLoaded);

        await VectorsAsync(embedder, "wet");
        time.Advance(OnnxEmbedder.IdleTimeout / 2);
        await VectorsAsync(embedder, "wet");
        time.Advance(OnnxEmbedder.IdleTimeout / 2);
        Assert.True(embedder.IsLoaded);
        time.Advance(OnnxEmbedder.IdleTimeout / 2);

        Assert.False(embedder.IsLoaded);
        var vectors = await VectorsAsync(embedder, "wet\numbrella");
        Assert.Equal([0f, 9f / 4], vectors[0]);
    }

    [Fact]
    public async Task Tokens_beyond_the_maximum_are_ignored()
    {
        using var tiny = new TinyOnnxModel(Table);
        using var embedder = new OnnxEmbedder(tiny.Model, TimeProvider.System);
        var words = Enumerable.Repeat("wet", OnnxEmbedder.MaxTokens - 2);
        var vectors = await VectorsAsync(embedder, string.Join(' ', words.Append("soup")));
        Assert.Equal([0f, 3f * (OnnxEmbedder.MaxTokens - 2) / OnnxEmbedder.MaxTokens], vectors[0]);
    }

    [Fact]
    public async Task Pooled_model_output_is_used_unchanged()
    {
        using var tiny = new TinyOnnxModel(Table, perText: true, inputs: ["input_ids", "token_type_ids", "attention_mask"]);
        using var embedder = new OnnxEmbedder(tiny.Model, TimeProvider.System);
        var vectors = await VectorsAsync(embedder, "wet");
        Assert.Equal([0f, 1f], vectors[0]);
    }

    [Fact]
    public async Task Model_with_an_unsupported_input_fails_with_an_error_that_names_the_input()
    {
        using var tiny = new TinyOnnxModel(Table, inputs: ["input_ids", "pixel_values"]);
        using var embedder = new OnnxEmbedder(tiny.Model, TimeProvider.System);
        var error = await Assert.ThrowsAsync<ModelResponseException>(() => embedder.GenerateAsync(["wet"]));
        Assert.Contains("pixel_values", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Dispose_cancels_in_flight_and_later_requests()
    {
        using var tiny = new TinyOnnxModel(Table);
        var embedder = new OnnxEmbedder(tiny.Model, TimeProvider.System);
        await embedder.GenerateAsync(["wet"]);
        var running = embedder.GenerateAsync(Enumerable.Repeat(string.Join(' ', Enumerable.Repeat("wet", 300)), 4096));
        embedder.Dispose();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => running);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => embedder.GenerateAsync(["wet"]));
        embedder.Dispose();
    }

    [Fact]
    public async Task Search_finds_a_tool_that_shares_no_word_with_the_query()
    {
        using var tiny = new TinyOnnxModel(Table);
        var alice = await StartAsync(tiny.Model);
        alice.TellMatrix(new MatrixMessages.Offered(Provider, [Tool("umbrella", "Lends them."), Tool("soup", "Cooks them.")], DateTimeOffset.MaxValue));
        var hits = await Eventually.PollAsync(() => alice.SearchAsync("i am wet"), hits => hits.Count > 0);
        Assert.Equal("umbrella", hits[0].Capability.Name);
        Assert.Contains("Semantically similar", hits[0].Why, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Search_falls_back_to_the_other_rankers_when_the_model_is_corrupt()
    {
        using var tiny = new TinyOnnxModel(Table);
        await File.WriteAllTextAsync(tiny.Model.GetFilePath(OnnxModel.ModelFile), "no model");
        var alice = await StartAsync(tiny.Model);
        alice.TellMatrix(new MatrixMessages.Offered(Provider, [Tool("umbrella", "Lends them."), Tool("soup", "Cooks them.")], DateTimeOffset.MaxValue));
        Assert.Equal("soup", (await alice.SearchAsync("a soup"))[0].Capability.Name);
        using var embedder = new OnnxEmbedder(tiny.Model, TimeProvider.System);
        var error = await Assert.ThrowsAsync<ModelResponseException>(() => embedder.GenerateAsync(["wet"]));
        Assert.Contains("failed to load the model", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Invalid_library_path_is_reported_with_the_environment_variable_name()
    {
        using var tiny = new TinyOnnxModel(Table);
        foreach (var path in new[] { "/nowhere/libonnxruntime.so", tiny.Model.GetFilePath(OnnxModel.VocabularyFile) })
        {
            Assert.Contains(OnnxLibrary.PathVariable, Assert.Throws<ModelResponseException>(() => OnnxLibrary.Load(path)).Message, StringComparison.Ordinal);
        }
    }

    [Fact]
    public void Vector_cache_name_changes_when_the_model_file_changes()
    {
        using var tiny = new TinyOnnxModel(Table);
        var before = tiny.Model.GetVectorSpaceName();
        Assert.Equal(before, tiny.Model.GetVectorSpaceName());
        File.AppendAllText(tiny.Model.GetFilePath(OnnxModel.ModelFile), "more");
        Assert.NotEqual(before, tiny.Model.GetVectorSpaceName());
    }

    private static async Task<List<float[]>> VectorsAsync(OnnxEmbedder embedder, params string[] texts) =>
        [.. (await embedder.GenerateAsync(texts)).Select(e => e.Vector.ToArray())];

    private static Capability Tool(string name, string description) => new($"{Provider}/{name}", "tool", name, description, [], Provider);

    private Task<TestPeer> StartAsync(IEmbeddingModel model) => Network.StartAsync("alice", options => options with { LocalTools = null, Learning = new()
                {
                    Embedder = model,
                } });
}
