using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Tests.Circles;
using Microsoft.Extensions.Logging.Abstractions;

namespace Hyperspace.Tests.Learning;

public sealed class LessonCatalogTests
{
    private readonly LessonCatalog _catalog = new();

    [Fact]
    public void Observer_receives_only_the_entries_whose_content_changed()
    {
        _catalog.Apply(new([Lesson("01"), Lesson("02"), Lesson("03")], []));
        var changes = new List<CatalogChange>();
        _catalog.Observe(changes.Add);

        _catalog.Apply(new([Lesson("01")], ["04"]));
        _catalog.Apply(new([Lesson("01"), Lesson("02", helpful: 5)], ["03"]));

        Assert.Equal(2, changes.Count);
        Assert.Equal(("02", "03"), (Assert.Single(changes[1].Upserted).Id, Assert.Single(changes[1].Removed)));
    }

    [Fact]
    public async Task Lesson_is_resolved_by_a_unique_prefix()
    {
        var directory = new FakePeerDirectory();
        RequestScope.Begin(ApiCaller.Anonymous);
        using var usage = new UsageLog(null!, TimeProvider.System, NullLogger<UsageLog>.Instance);
        var lessons = new LessonResults(null!, new(_catalog, directory), null!, directory, new FakeTools(), null!, usage, null!, null!, null!, null!);
        _catalog.Apply(new([Lesson("aaaaaa01"), Lesson("aaaaaa12")], []));

        Assert.Equal("aaaaaa12", (await lessons.ResolveAsync("AAAAAA1", default)).Id);
        var ambiguous = await Assert.ThrowsAsync<JsonRpcException>(() => lessons.ResolveAsync("aaaaaa", default));
        Assert.Contains("aaaaaa01 or aaaaaa12", ambiguous.Message, StringComparison.Ordinal);

        _catalog.Apply(new([], ["aaaaaa01", "aaaaaa12"]));
        Assert.Equal((0, 0), (_catalog.Find("").Count, _catalog.GetTaskTypes().Count));
    }

    private static LessonEntry Lesson(string id, ulong helpful = 1) =>
        new(
            "a",
            new LessonInfo(id, "insights", "Text.", helpful, 0, 0.5, ["run"], 1)
            {
                Audience = Audience.Public,
                Tools = [new("peer/tool", "0123")],
                Evidence = new() { Ratings = [new("bob", 1, 0)] },
            }
        );
}
