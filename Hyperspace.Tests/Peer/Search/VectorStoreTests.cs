using System.Collections.Concurrent;
using System.Runtime.InteropServices;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Search;
using Hyperspace.Contracts.Circles;
using Hyperspace.Tests.Embedding;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Search;

public sealed class VectorStoreTests : IAsyncLifetime
{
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
            return text == "secret" ? [3, 4] : [1, 0];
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
            await store.PrepareAsync("query", ProjectScope.Unrestricted, VectorKind.Lesson);
            Assert.Equal(0.6, store.Compare(VectorKind.Lesson, "query")["a"], 3);
        }

        Assert.Single(_embedded, "secret");
        Assert.True(IsSecretOnDisk());

        using (var store = Open())
        {
            if (fate == "lost in a crash")
            {
                _time.Advance(TimeSpan.FromMinutes(1));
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
    public async Task Search_waits_for_no_backlog_and_only_briefly_for_its_query()
    {
        using var store = Open();
        Enumerable.Range(0, 50).ToList().ForEach(i => store.Put(VectorKind.Note, $"{i}", ["slow"], Audience.Private));

        await store.PrepareAsync("query", ProjectScope.Unrestricted, VectorKind.Note).WaitAsync(TimeSpan.FromMinutes(1));
        var slow = store.PrepareAsync("slow", ProjectScope.Unrestricted, VectorKind.Note);
        _time.Advance(TimeSpan.FromSeconds(2));
        await slow.WaitAsync(TimeSpan.FromMinutes(1));

        Assert.Empty(store.Compare(VectorKind.Note, "query"));
    }

    [Fact]
    public async Task Model_on_another_machine_gets_no_lessons_runs_or_private_notes()
    {
        // Any request to a mesh model resolves the service first.
        var requests = 0;
        var model = new TextEmbedder(new MeshModel("m"), _time, () => throw new IOException($"Request {++requests}"));
        using var store = new VectorStore(model, _directory, _time, NullLogger.Instance);

        Array.ForEach([VectorKind.Lesson, VectorKind.Run, VectorKind.Note], kind => store.Put(kind, "a", ["secret"], Audience.ForCircle(new string('a', 32))));
        await store.EmbedPendingAsync();
        Assert.Equal(0, requests);

        store.Put(VectorKind.Note, "b", ["news"], Audience.Public);
        await store.EmbedPendingAsync();
        Assert.Equal(1, requests);
    }

    private bool IsSecretOnDisk() =>
        Directory.GetFiles(_directory).Any(file => File.ReadAllBytes(file).AsSpan().IndexOf(MemoryMarshal.AsBytes<float>([0.6f, 0.8f])) >= 0);

    private VectorStore Open() =>
        new(new TextEmbedder(new ModelEndpoint(ModelWire.Ollama, _model.Url, "stub", null), _time), _directory, _time, NullLogger.Instance);
}
