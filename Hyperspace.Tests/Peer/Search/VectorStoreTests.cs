using System.Collections.Concurrent;
using System.Numerics.Tensors;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts.Circles;
using Hyperspace.Tests.Embedding;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Search;

public sealed class VectorStoreTests : IAsyncLifetime
{
    private static readonly float[] Secret = [6, 5, -4, 3, 3, -2, 1, 0];

    private readonly string _directory = Directory.CreateTempSubdirectory("hyperspace-test-").FullName;
    private readonly FakeTimeProvider _time = new();
    private readonly ConcurrentQueue<string> _embedded = [];
    private readonly TaskCompletionSource _release = new();
    private StubEmbedder _model = null!;

    public async Task InitializeAsync() =>
        _model = await StubEmbedder.StartAsync(text =>
        {
            _embedded.Enqueue(text);
            (text == "slow" ? _release.Task : Task.CompletedTask).Wait();
            return text == "secret" ? Secret : [1, 0, 0, 0, 0, 0, 0, 0];
        });

    public async Task DisposeAsync()
    {
        _release.SetResult();
        await _model.DisposeAsync();
        Directory.Delete(_directory, recursive: true);
    }

    [Theory]
    [InlineData("removed")]
    [InlineData("changed")]
    [InlineData("lost in a crash")]
    public async Task Vector_survives_a_restart_and_is_erased_with_its_text(string fate)
    {
        for (var start = 0; start < 2; start++)
        {
            using var store = Open();
            store.Put(VectorKind.Lesson, "a", ["secret"], Audience.Private);
            await store.PrepareAsync("query", ProjectScope.Unrestricted, isExplicit: false, VectorKind.Lesson);
            Assert.Equal(0.6, store.Compare(VectorKind.Lesson, "query")["a"], 2);
        }

        Assert.Single(_embedded, "secret");
        Assert.True(IsSecretOnDisk());

        using (var store = Open())
        {
            if (fate == "lost in a crash")
            {
                store.Sweep(VectorKind.Lesson);
            }
            else
            {
                store.Put(VectorKind.Lesson, "a", ["secret"], Audience.Private);
                store.Put(VectorKind.Lesson, fate == "changed" ? "a" : "b", ["other"], Audience.Private);
                store.Remove(VectorKind.Lesson, fate == "removed" ? "a" : "b");
            }
        }

        Assert.False(IsSecretOnDisk());
    }

    [Fact]
    public async Task Vector_outlasts_a_slow_start_and_the_sweep_of_another_kind()
    {
        for (var start = 0; start < 2; start++)
        {
            using var store = Open();
            _time.Advance(TimeSpan.FromHours(1));
            store.Sweep(VectorKind.Lesson);
            store.Put(VectorKind.Note, "a", ["secret"], Audience.Private);
            store.Sweep(VectorKind.Note);
            await store.EmbedPendingAsync();
        }

        Assert.Single(_embedded, "secret");
        Assert.True(IsSecretOnDisk());
    }

    [Theory]
    [InlineData(384)]
    [InlineData(389)]
    public void Cosine_at_four_bits_is_close_to_the_exact_one(int width)
    {
        var random = new Random(1);
        float[] a = [.. Enumerable.Range(0, width).Select(_ => random.NextSingle() - 0.5f)];
        var b = Array.ConvertAll(a, value => value + random.NextSingle() - 0.5f);
        var opposite = Array.ConvertAll(b, value => -value);

        var item = QuantizedVectors.FromNibbles(QuantizedVectors.From([opposite, b, opposite]).ToNibbles(), (uint)width)!.Value;

        Assert.Equal(3, item.Count);
        Assert.Equal(TensorPrimitives.CosineSimilarity(a, b), item.GetBestCosine(QuantizedVectors.From([a])), tolerance: 0.01);
    }

    [FsCheck.Xunit.Property]
    public bool Any_bytes_are_rejected_or_give_a_valid_cosine(byte[] bytes, uint width) =>
        QuantizedVectors.FromNibbles(bytes, width % 6) is not { } vectors || vectors.GetBestCosine(vectors.Truncate(vectors.Width)) is >= 0 and <= 1;

    [Fact]
    public void Quantized_cosine_is_close_to_the_exact_one()
    {
        var random = new Random(1);
        float[] a = [.. Enumerable.Range(0, 389).Select(_ => random.NextSingle() - 0.5f)];
        var b = Array.ConvertAll(a, value => value + random.NextSingle() - 0.5f);
        var item = QuantizedVectors.From([Array.ConvertAll(b, value => -value), b]);
        Assert.Equal(TensorPrimitives.CosineSimilarity(a, b), item.GetBestCosine(QuantizedVectors.From([a])), tolerance: 0.002);
    }

    [Fact]
    public async Task Search_waits_for_no_backlog_and_only_briefly_for_its_query()
    {
        using var store = Open();
        store.ExpectSearches();
        Enumerable.Range(0, 50).ToList().ForEach(i => store.Put(VectorKind.Note, $"{i}", ["slow"], Audience.Private));

        await store.PrepareAsync("query", ProjectScope.Unrestricted, isExplicit: false, VectorKind.Note).WaitAsync(TimeSpan.FromMinutes(1));
        var slow = store.PrepareAsync("slow", ProjectScope.Unrestricted, isExplicit: false, VectorKind.Note);
        _time.Advance(TimeSpan.FromSeconds(2));
        await slow.WaitAsync(TimeSpan.FromMinutes(1));

        Assert.Empty(store.Compare(VectorKind.Note, "query"));
    }

    [Fact]
    public async Task Backlog_is_embedded_only_once_a_search_is_expected_and_then_also_after_a_restart()
    {
        void Fill(VectorStore store, string text) =>
            Enumerable.Range(0, 20).ToList().ForEach(i => store.Put(VectorKind.Lesson, $"{i}", [text], Audience.Private));

        using (var store = Open())
        {
            Fill(store, "unsearched");
            store.Remove(VectorKind.Lesson, "0");
        }

        Assert.Empty(Directory.GetFiles(_directory));
        using (var store = Open())
        {
            store.ExpectSearches();
        }

        using var restarted = Open();
        Fill(restarted, "searched");
        await Eventually.TrueAsync(() => _embedded.Count(text => text == "searched") == 20);
        Assert.DoesNotContain("unsearched", _embedded);
    }

    [Fact]
    public async Task First_search_waits_for_the_backlog()
    {
        using var store = Open();
        Enumerable.Range(0, 20).ToList().ForEach(i => store.Put(VectorKind.Lesson, $"{i}", ["text"], Audience.Private));

        await store.PrepareAsync("query", ProjectScope.Unrestricted, isExplicit: false, VectorKind.Lesson);

        Assert.Equal(20, store.Compare(VectorKind.Lesson, "query").Count);
    }

    [Fact]
    public async Task Mesh_model_gets_tool_descriptions_but_no_lessons_runs_or_notes()
    {
        // Any request to a mesh model resolves the service first.
        var requests = 0;
        var model = new TextEmbedder(new MeshModel("m"), _time, () => throw new IOException($"Request {++requests}"));
        using var store = new VectorStore(model, new() { DataDirectory = _directory }, _time, NullLogger.Instance);

        Array.ForEach([VectorKind.Lesson, VectorKind.Run, VectorKind.Note], kind => store.Put(kind, "a", ["secret"], Audience.ForCircle(new string('a', 32))));
        store.Put(VectorKind.Note, "b", ["news"], Audience.Public);
        store.Put(VectorKind.Capability, "d", ["spam"], Audience.Public, isFromStranger: true);
        await store.EmbedPendingAsync();
        Assert.Equal(0, requests);

        store.Put(VectorKind.Capability, "c", ["weather"], Audience.Public);
        await store.EmbedPendingAsync();
        Assert.Equal(1, requests);
    }

    [Theory]
    [InlineData(null, null, "public tool")]
    [InlineData(null, "token", "public tool")]
    [InlineData("key", null, "tool")]
    [InlineData("key", "token", "")]
    public async Task Remote_server_gets_no_private_note_and_a_billed_one_nothing_from_a_token(string? apiKey, string? tokenId, string embedded)
    {
        var endpoint = new ModelEndpoint(ModelWire.Ollama, _model.Url, "stub", apiKey);
        var generator = Actors.Runtime.Models.EmbeddingClients.CreateEmbeddingGenerator(endpoint, 1 << 20, _time);
        var model = new TextEmbedder(endpoint with { Url = new("http://models.example") }, _time, generator: generator);
        using var store = new VectorStore(model, new() { DataDirectory = _directory }, _time, NullLogger.Instance);
        store.Put(VectorKind.Note, "private", ["secret"], Audience.Private);
        store.Put(VectorKind.Note, "public", ["news"], Audience.Public);
        store.Put(VectorKind.Capability, "tool", ["weather"], Audience.Public);
        VectorKind[] kinds = [VectorKind.Note, VectorKind.Capability];

        await store.PrepareAsync("query", ProjectScope.Unrestricted with { TokenId = tokenId }, isExplicit: false, kinds);

        Assert.Equal(embedded, string.Join(' ', kinds.SelectMany(kind => store.Compare(kind, "query").Keys)));
    }

    private bool IsSecretOnDisk() =>
        Directory.GetFiles(_directory).Any(file => File.ReadAllBytes(file).AsSpan().IndexOf(QuantizedVectors.From([Secret]).ToBytes()) >= 0);

    private VectorStore Open() =>
        new(
            new TextEmbedder(new ModelEndpoint(ModelWire.Ollama, _model.Url, "stub", null), _time),
            new() { DataDirectory = _directory },
            _time,
            NullLogger.Instance
        );
}
