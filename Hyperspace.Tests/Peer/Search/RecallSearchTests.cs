using Hyperspace.Actors.Learning.Delivery.Retrieval;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Benchmarks.Lessons;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Memory;
using Microsoft.Extensions.Time.Testing;
using Xunit.Abstractions;

namespace Hyperspace.Tests.Search;

public sealed class RecallSearchTests
{
    private const string Zstd = "When the linker reports an undefined reference to zstd_compress, put -lzstd after the object files.";
    private const string LinkerError = "/usr/bin/ld: main.o: in function `pack':\nmain.c:(.text+0x4e): undefined reference to `zstd_compress'\ncollect2: error";

    private readonly LessonCatalog _catalog = new();
    private readonly FakePeerDirectory _directory = new();
    private readonly RecallSearch _search;
    private readonly ITestOutputHelper _output;

    public RecallSearchTests(ITestOutputHelper output) => (_output, _search) = (output, new(_catalog, _directory, new FakeTimeProvider(MemoryPeer.Now)));

    /// <summary>Guards the retrieval quality that the <c>lessons</c> benchmark measures.</summary>
    [ThoroughFact]
    [Nightly]
    public void Development_queries_find_their_lessons_and_unrelated_queries_find_none()
    {
        AddSampleLessons();
        var ids = LessonData.Lessons.ToDictionary(lesson => lesson.ToEntry("").Id, lesson => lesson.Id);
        var answers = LessonData
            .GetQueries(LessonData.Development)
            .Select(query =>
                (
                    query.Relevant,
                    Found: Search(
                            query.Query,
                            new()
                            {
                                Mode =
                                    query.Relevant.Count > 0 ? RecallMode.Recall
                                    : query.Kind == "error" ? RecallMode.Failure
                                    : RecallMode.Prompt,
                            }
                        )
                        .Select(hit => ids[hit.Id])
                        .ToList()
                )
            )
            .ToLookup(answer => answer.Relevant.Count > 0);
        var (found, first, empty) = (
            answers[true].Count(answer => answer.Found.Exists(answer.Relevant.Contains)),
            answers[true].Count(answer => answer.Found.Take(1).Any(answer.Relevant.Contains)),
            answers[false].Count(answer => answer.Found.Count == 0)
        );
        _output.WriteLine($"found {found} and first {first} of {answers[true].Count()}; empty {empty} of {answers[false].Count()}");
        Assert.True(found >= 43 && first >= 36 && empty >= 23, $"found {found}, first {first}, empty {empty}");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Error_finds_its_lesson_in_a_small_or_large_catalog_even_within_a_long_log(bool isLarge)
    {
        if (isLarge)
        {
            AddSampleLessons();
        }

        Set(Lesson("a", Zstd));
        var log = string.Join('\n', Enumerable.Range(0, 120).Select(i => $"[{i}/300] Building CXX object src/widget{(char)('a' + (i % 26))}/part{i}.cpp.o"));
        Assert.Equal("a", Search(LinkerError)[0].Id);
        Assert.Equal("a", Search($"{log}\n{LinkerError}\n{log.Replace("widget", "gadget", StringComparison.Ordinal)}")[0].Id);
        Assert.Equal("a", Search("zstd")[0].Id);
        Assert.Contains("a", Ids("ld: undefined reference to zstd_compress", new() { Mode = RecallMode.Failure }));
        Assert.Empty(Search("Sort the files that our gardeners keep on tulips", new() { Mode = RecallMode.Prompt }));
        Assert.Empty(Search(""));
    }

    [Fact]
    public void Words_that_are_scattered_over_a_long_prompt_do_not_match()
    {
        Set(Lesson("a", Zstd));
        var filler = string.Join(' ', Enumerable.Range(0, 70).Select(i => $"tulip{i}"));
        Assert.Empty(
            Search(string.Join($" {filler} ", "linker", "reports", "undefined", "reference", "compress", "object", "files"), new() { Mode = RecallMode.Prompt })
        );
    }

    [Fact]
    public void Equally_relevant_lessons_rank_by_evidence_then_age_and_a_wrong_lesson_sinks()
    {
        Set(
            Lesson("old", "Flush the varnish cache with option 1") with
            {
                LearntAt = MemoryPeer.Now.AddDays(-9),
            },
            Lesson("new", "Flush the varnish cache with option 2"),
            Lesson("helpful", "Flush the varnish cache with option 3") with
            {
                LearntAt = MemoryPeer.Now.AddYears(-1),
                Score = 2.0 / 3,
            },
            Lesson("wrong", "Flush the varnish cache quickly with option 4") with
            {
                Score = 1.0 / 3,
                Stage = new(StageReasons.Disputed),
            }
        );
        Assert.Equal(["helpful", "new", "old", "wrong"], Ids("flush varnish cache quickly"));
    }

    [Fact]
    public void Lesson_from_another_repository_ranks_lower_and_a_requested_tag_ranks_higher()
    {
        Set(Lesson("here", "Flush the varnish cache with option 1") with { Project = "shop" });
        Replace("ops", [new LessonEntry("ops", Lesson("there", "Flush the varnish cache with option 2") with { Project = "blog" })]);
        Assert.Equal(["here", "there"], Ids("flush varnish", new RecallOptions(Project: "shop")));
        Assert.Equal(["there", "here"], Ids("flush varnish", new RecallOptions(Project: "blog")));
        Assert.Equal(["there", "here"], Ids("flush varnish", new RecallOptions(TaskType: "ops")));
    }

    [Theory]
    [InlineData("Always run the varnish purge before deploying.", "run varnish purge before you deploy", true)]
    [InlineData("If the varnish purge hangs, restart the daemon", "Restart the daemon if the varnish purge hangs.", true)]
    [InlineData("Restart the varnish daemon to purge stale pages", "Restart the varnish daemon to purge all stale pages", true)]
    [InlineData("Run the varnish purge before every production deploy", "Run the varnish purge after every production deploy", false)]
    [InlineData("Run the varnish purge during every production deploy", "Never run the varnish purge during every production deploy", false)]
    [InlineData("Run the varnish purge during every production deploy", "Don't run the varnish purge during every production deploy", false)]
    [InlineData("Set the varnish purge timeout to 30 seconds", "Set the varnish purge timeout to 60 seconds", false)]
    [InlineData("Enable the varnish purge hook of every production host", "Disable the varnish purge hook of every production host", false)]
    [InlineData("For a varnish purge use curl instead of wget", "For a varnish purge use wget instead of curl", false)]
    [InlineData("Start the varnish purge script with -f today", "Start the varnish purge script with -F today", false)]
    public void Only_lessons_with_the_same_meaning_are_merged_as_confirmations(string first, string second, bool isMerged)
    {
        Set(Lesson("a", first), Lesson("b", second));
        Assert.Equal(isMerged ? [1] : [0, 0], Search("varnish purge").Select(hit => hit.Confirmations));
    }

    [Fact]
    public void Lessons_about_a_requested_tool_or_from_a_matching_run_need_no_shared_word()
    {
        var run = new RunEntry("run", "general", "Refund the duplicate invoice of Initech", "ada", Audience.Public, MemoryPeer.Now, 1);
        var learned = Lesson("learned", "The profile tool returns stale data") with { Sources = ["run"] };
        Replace("general", [run, new LessonEntry("general", learned)]);
        Replace("ops", [new LessonEntry("ops", Lesson("tool", "Amounts are in cents") with { Tools = [new("peer/pay", "")] })]);
        Assert.Equal(["learned", "run"], Ids("refund a duplicate invoice").Order());
        Assert.Equal(["learned"], Ids("refund a duplicate invoice", new RecallOptions { IncludesRuns = false }));
        Assert.Equal(0, Assert.Single(Search("tulips", new RecallOptions { Tools = ["peer/pay"] })).Relevance);
    }

    [Fact]
    public void Only_active_lessons_of_currently_trusted_authors_are_returned()
    {
        Set(Lesson("a", Zstd) with { Stage = new(StageReasons.Outvoted) }, Lesson("b", Zstd) with { Stage = new(StageReasons.Replaced) });
        Assert.Empty(Search(LinkerError));
        Set(Lesson("a", Zstd) with { Tools = [new("peer/link", "")] });
        Assert.Equal(["a"], Ids(LinkerError));
        _directory.Set("ada", PeerRelation.Blocked);
        Assert.Empty(Search(LinkerError, new RecallOptions { Tools = ["peer/link"] }));
    }

    [Fact]
    public void Pending_lesson_is_returned_to_its_author()
    {
        _directory.Set("ada", PeerRelation.Self);
        Set(Lesson("a", Zstd) with { Stage = new(StageReasons.AwaitsReview) });
        Assert.Equal(["a"], Ids(LinkerError));
    }

    [Fact]
    public void Search_is_correct_after_most_lessons_are_removed()
    {
        Replace("ops", Enumerable.Range(0, 1100).Select(i => new LessonEntry("ops", Lesson($"{i}", "Flush the varnish cache"))));
        Assert.NotEmpty(Search("varnish"));
        Set(Lesson("a", Zstd));
        Assert.Equal(["a"], Ids(LinkerError));
        Replace("ops", []);
        Assert.Empty(Search("varnish"));
        Assert.Equal(["a"], Ids(LinkerError));
    }

    private static LessonInfo Lesson(string id, string text) =>
        new(id, "insights", text, 0, 0, 0.5, [], 1)
        {
            Author = "ada",
            Audience = Audience.Public,
            LearntAt = MemoryPeer.Now,
        };

    private void Set(params LessonInfo[] lessons) => Replace("general", lessons.Select(lesson => new LessonEntry("general", lesson)));

    private void Replace(string taskType, IEnumerable<CatalogEntry> entries)
    {
        _catalog.Apply(new([], [.. _catalog.GetAll(taskType).Select(entry => entry.Id)]));
        _catalog.Apply(new([.. entries], []));
    }

    private void AddSampleLessons()
    {
        foreach (var subject in LessonData.Lessons.GroupBy(lesson => lesson.Subject))
        {
            Replace(subject.Key, subject.Select(lesson => lesson.ToEntry("ada")));
        }
    }

    private IReadOnlyList<RecallHit> Search(string query, RecallOptions? options = null) =>
        _search.SearchAsync(query, options ?? new RecallOptions()).GetAwaiter().GetResult();

    private IEnumerable<string> Ids(string query, RecallOptions? options = null) => Search(query, options).Select(hit => hit.Id);
}
