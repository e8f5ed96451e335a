using Hyperspace.Actors.Access;
using Hyperspace.Actors.Learning.Catalog;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Tests.Circles;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests the catalog, its cache and the scheduling of its updates, without actors.</summary>
public sealed class LessonCatalogTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("catalog").FullName;
    private readonly LessonCatalog _catalog = new();
    private readonly FakePeerDirectory _directory = new();
    private readonly FakeTimeProvider _time = new();

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public void Observer_receives_only_the_entries_whose_content_changed()
    {
        _catalog.Replace("a", [Lesson("01"), Lesson("02"), Lesson("03")]);
        var changes = new List<CatalogChange>();
        _catalog.Observe(changes.Add);

        _catalog.Replace("a", [Lesson("01"), Lesson("02"), Lesson("03")]);
        _catalog.Replace("a", [Lesson("01"), Lesson("02", helpful: 5)]);

        Assert.Equal(2, changes.Count);
        Assert.Equal(("02", "03"), (Assert.Single(changes[1].Upserted).Id, Assert.Single(changes[1].Removed)));
    }

    [Fact]
    public async Task Lesson_is_resolved_by_a_unique_prefix_or_by_the_id_of_a_merged_duplicate()
    {
        var lessons = new LessonResults(_catalog, _directory, new ToolHashes());
        _catalog.Replace("a", [Lesson("aaaaaa01"), Lesson("aaaaaa12"), Lesson("bbbbbb01")]);
        _catalog.Replace("a", [Lesson("aaaaaa01") with { Aliases = ["bbbbbb01"] }, Lesson("aaaaaa12")]);

        Assert.Equal("aaaaaa12", (await lessons.ResolveAsync("AAAAAA1", default)).Id);
        Assert.Equal("aaaaaa01", (await lessons.ResolveAsync("bbbbbb", default)).Id);
        var ambiguous = await Assert.ThrowsAsync<JsonRpcException>(() => lessons.ResolveAsync("aaaaaa", default));
        Assert.Contains("aaaaaa01 or aaaaaa12", ambiguous.Message, StringComparison.Ordinal);
        _catalog.Replace("a", []);
        Assert.Empty(_catalog.Find(""));
    }

    [Fact]
    public void Full_catalog_omits_the_task_type_with_the_oldest_entries()
    {
        _catalog.Replace("new", [Lesson("01", "new", day: 1), Lesson("02", "new", day: 9)]);
        _catalog.Replace("old", [Lesson("03", "old", day: 5)]);

        Assert.Empty(_catalog.TrimTo(3));
        Assert.Equal(["old"], _catalog.TrimTo(2));
        Assert.Equal(["01", "02"], GetIds());
    }

    [Fact]
    public void Cache_preserves_every_field()
    {
        var lesson = Lesson("01") with { Aliases = ["02"] };
        lesson = lesson with { Lesson = lesson.Lesson with { Sources = ["03"], Origins = [new(Audience.Public, "ada", "shop")] } };
        var unset = new BulletView("", "", "", 0, 0, 0, [], 0);
        Assert.All(typeof(BulletView).GetProperties().Where(property => property.Name != nameof(BulletView.Redacted)), property =>
            Assert.NotEqual((property.Name, property.GetValue(unset)), (property.Name, property.GetValue(lesson.Lesson)))
        );
        CatalogEntry[] saved = [lesson, new LessonEntry("a", unset), new RunEntry("03", "a", "input", "ada", Audience.Public, lesson.CreatedAt, 0.9)];
        using var cache = new CatalogCache(_folder);
        cache.Save("a", new CatalogSource(), saved, erasesOldText: false);

        IReadOnlyList<CatalogEntry> loaded = [];
        cache.Load((_, _, entries) => (loaded = entries).Count > 0);
        Assert.Equal(saved, loaded);
    }

    [Fact]
    public async Task Burst_of_writes_is_read_once_without_a_reader()
    {
        var reads = 0;
        await using var updater = Start(taskType => Task.FromResult(Entries(Lesson($"{Interlocked.Increment(ref reads)}", taskType))));
        for (var i = 0; i < 100; i++)
        {
            updater.Invalidate("a");
        }

        _time.Advance(CatalogUpdater.UpdateDelay);
        await Eventually.TrueAsync(() => GetIds().Count > 0);
        await WaitAsync();
        Assert.Equal(["1"], GetIds());
    }

    [Fact]
    public async Task Task_type_that_hangs_delays_reads_only_until_one_deadline()
    {
        await using var updater = Start(taskType =>
            taskType == "hung" ? new TaskCompletionSource<TaskTypeEntries>().Task : Task.FromResult(Entries(Lesson(taskType, taskType)))
        );
        updater.Invalidate("hung");
        var first = WaitAsync();
        Assert.False(first.IsCompleted);
        _time.Advance(CatalogLimits.MaxWait);
        await first;

        updater.Invalidate("healthy");
        await WaitAsync();
        Assert.Equal(["healthy"], GetIds());
    }

    [Fact]
    public async Task Task_type_that_fails_keeps_its_trusted_entries_and_is_retried()
    {
        var current = Task.FromResult(Entries(Lesson("01"), Lesson("02", author: "eve")));
        await using var updater = Start(_ => current);
        updater.Invalidate("a");
        await WaitAsync();

        current = Task.FromException<TaskTypeEntries>(new IOException("disk failure"));
        _directory.Set("eve", PeerRelation.Blocked);
        await WaitAsync();
        Assert.Equal(["01"], GetIds());

        current = Task.FromResult(Entries(Lesson("03")));
        _time.Advance(CatalogUpdater.RetryDelay);
        await Eventually.TrueAsync(() => GetIds() is ["03"]);
    }

    [Fact]
    public async Task Text_of_a_blocked_author_is_erased_from_the_cache()
    {
        var current = Entries(Lesson("secret", author: "eve"));
        await using var updater = Start(_ => Task.FromResult(current));
        updater.Invalidate("a");
        await WaitAsync();
        Assert.Contains("secret", ReadCache(), StringComparison.Ordinal);

        current = Entries();
        _directory.Set("eve", PeerRelation.Blocked);
        await WaitAsync();
        Assert.DoesNotContain("secret", ReadCache(), StringComparison.Ordinal);

        string ReadCache() =>
            string.Concat(
                Directory
                    .GetFiles(_folder)
                    .Select(path =>
                    {
                        using var reader = new StreamReader(new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite));
                        return path.EndsWith("-shm", StringComparison.Ordinal) ? "" : reader.ReadToEnd();
                    })
            );
    }

    private static LessonEntry Lesson(string id, string taskType = "a", ulong helpful = 1, int day = 1, string author = "ada") =>
        new(
            taskType,
            new BulletView(id, "insights", "Text.", helpful, 2, 0.4, [], 3)
            {
                LearntAt = DateTimeOffset.UnixEpoch.AddDays(day),
                Author = author,
                Audience = Audience.Public,
                Project = "shop",
                Tools = [new LessonTool("peer/tool", "0123")],
                IsGenerated = true,
                Confirmations = 4,
                Status = LessonStatus.Replaced,
                ReplacedBy = "ff",
                Ratings = [new LessonRating("bob", helpful, 2)],
            }
        );

    private static TaskTypeEntries Entries(params IReadOnlyList<CatalogEntry> entries) => new(entries, 1, [.. entries.Select(entry => entry.Author)], []);

    private List<string> GetIds() => [.. _catalog.GetAll().Select(entry => entry.Id).Order(StringComparer.Ordinal)];

    private Task WaitAsync() => _catalog.WaitUntilCurrentAsync().WaitAsync(HangGuard.Timeout);

    private CatalogUpdater Start(Func<string, Task<TaskTypeEntries>> read) =>
        new(_catalog, new CatalogCache(_folder), new FakeSources(read), _directory, _time, NullLogger.Instance);

    private sealed class FakeSources(Func<string, Task<TaskTypeEntries>> read) : ICatalogSources
    {
        public IReadOnlyDictionary<string, long> GetSequenceNumbers() => new Dictionary<string, long>();

        public Task<IReadOnlyDictionary<string, long>> GetRunChecksumsAsync(string? taskType) => Task.FromResult(GetSequenceNumbers());

        public Task<TaskTypeEntries> ReadAsync(string taskType, CancellationToken cancellationToken) => read(taskType).WaitAsync(cancellationToken);
    }
}
