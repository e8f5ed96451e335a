using Google.Protobuf;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Persistence.Postgres;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Clusters;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Learning;

/// <summary>The behavior of the run store on every database.</summary>
public abstract class RunStoreContract : IDisposable
{
    private static readonly PlaybookKey Key = new("support", Audience.Private);
    private static readonly byte[] Ada = RunKeys.HashUser("ada");

    private readonly TemporaryDirectories _directories = new();
    private readonly FakeTimeProvider _time = new();
    private IRunDatabase? _database;

    public void Dispose()
    {
        (_database as IDisposable)?.Dispose();
        _directories.Dispose();
        GC.SuppressFinalize(this);
    }

    [SkippableFact]
    public async Task Run_is_stored_once_and_replaced_only_if_it_went_on()
    {
        var store = await OpenAsync();
        var first = Assert.Single((await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => store.AddAsync(Create(1))))).OfType<LoggedRun>());
        var longer = Create(1);
        longer.Content.Run.Steps.Add(new TrajectoryStep { Name = "refund" });

        var replaced = await store.AddAsync(longer);

        Assert.Null(store.FindContent(first.Number));
        Assert.Equal(longer.Content, store.FindContent(replaced!.Number));
        Assert.Equal(replaced.Locator, Assert.Single(store.ListBefore(long.MaxValue, null, 9)).Locator);
        Assert.Single(store.ListPreceding((await store.AddAsync(Create(2)))!, 9));
        Assert.Equal(2, store.FindConversation(0, 5)?.Number);
        Assert.Equal([Key], store.ListTaskTypes(includesConversations: true));
        Assert.True(store.HasComparedRuns(Key.TaskType));
    }

    [SkippableFact]
    public async Task Concurrent_ratings_are_all_kept_and_each_conversation_counts_once()
    {
        var store = await OpenAsync();
        var runs = await Task.WhenAll(Enumerable.Range(0, 12).Select(i => store.AddAsync(Create(i) with { Conversation = i / 4 })));

        await Task.WhenAll(from run in runs from rater in "abca" select store.RateAsync(run.Locator, [Rate(0.5, $"{rater}")]));

        Assert.All(runs, run => Assert.Equal(3, store.Find(run!.Locator)!.Feedback.Count));
        var count = Assert.Single(store.GetHoldoutCounts(Key, 0).Counts);
        Assert.Equal((3u, 1u, 0.5), (count.Rated, count.Accepted, count.Fraction));
    }

    [SkippableFact]
    public async Task Crash_counts_as_a_failure_until_the_run_is_rated()
    {
        var store = await OpenAsync();
        var run = await store.AddAsync(Create(1) with { HasCrashed = true });
        Assert.Equal(1u, Assert.Single(store.GetHoldoutCounts(Key, 0).Finished).Rated);

        await store.RateAsync(run!.Locator, [Rate(1)]);

        Assert.Equal(1u, Assert.Single(store.GetHoldoutCounts(Key, 0).Counts).Accepted);
    }

    [SkippableFact]
    public async Task Correction_waits_until_it_is_read_and_the_playbooks_state_is_kept()
    {
        var store = await OpenAsync();
        var run = await store.AddAsync(Create(1) with { Failures = new() });
        await store.RateAsync(run!.Locator, [Rate(0, correction: "No.")]);
        Assert.Single(store.ListRated(Key, "model", Reading.Correction, 9));
        Assert.Empty(store.ListRated(Key, "\0", Reading.Correction, 9));

        await store.MarkReadAsync(store.ListRated(Key, null, Reading.Correction, 9));
        await store.SetReflectionAsync(Key, new() { Result = "Read." });
        await store.UpdateFailuresAsync(run.Number, new() { IsAnswered = true });
        await store.AddVersionAsync(Key, ["a"]);
        await store.AddVersionAsync(Key, ["b", "a"]);

        Assert.Equal(new(1, 0, 0, 0, "Read.", ""), store.GetProgress(Key));
        Assert.Equal([Key, Key], [.. store.ListPlaybooks(), .. store.ListPlaybooks(Key.TaskType)]);
        Assert.True(Assert.Single(store.ListFailures(Key.TaskType, long.MaxValue, 9)).Evidence.IsAnswered);
        Assert.Equal(["a", "b"], Assert.Single(store.GetVersions(Key)).Lessons);
    }

    [SkippableFact]
    public async Task Rejected_example_stays_uncredited_until_that_verdict_is_applied()
    {
        var store = await OpenAsync();
        var added = Create(1);
        var run = await store.AddAsync(added with { Run = added.Run with { Model = null, Feedback = [new() { Reward = 1 }] }, HasCopy = true });
        Assert.True(store.HasCopy(run!.Number));
        Assert.Empty(store.ListPreceding(run, 9));
        Assert.Equal([added.Content.Id], store.RankExamples(Key.TaskType, new()).Select(example => example.Id));

        await store.MarkCreditedAsync(Assert.Single(store.ListUncredited()));
        await store.RateAsync(run.Locator, [Rate(0)]);
        await store.MarkCreditedAsync(run);
        await store.MarkCreditedAsync(Assert.Single(store.ListUncredited()));

        Assert.Equal((1u, 0u), store.CountAttempts(Key.TaskType, "Hello."));
        Assert.Empty(store.ListUncredited());
        await store.EraseAsync(run.Locator);
        await store.MarkRetractedAsync([Assert.Single(store.ListRetractions())]);
        Assert.Empty(store.ListRetractions());
    }

    [SkippableFact]
    public async Task Erasure_removes_a_users_runs_and_ratings_for_good()
    {
        var store = await OpenAsync();
        var runs = await Task.WhenAll(Enumerable.Range(0, 41).Select(i => store.AddAsync(Create(i) with { User = i > 0 ? Ada : null })));
        await Task.WhenAll(runs.Select(run => store.RateAsync(run!.Locator, [Rate(1, "ada")])));

        var changes = await store.EraseAsync("erasure", Ada, _ => true);

        Assert.Equal((40, 41), (changes.Count(change => change.IsErased), store.ListPendingErasures().Count));
        Assert.Empty(store.ListOfUser(Ada));
        Assert.Empty(store.GetHoldoutCounts(Key, 0).Counts);
        Assert.Null(await store.AddAsync(Create(1)));
        await store.MarkCompletedAsync([.. changes, .. await store.EraseAsync(runs[0]!.Locator)]);
        Assert.Empty(store.ListPendingErasures());
        Assert.Equal(0L, _database!.Read(sql => sql.Scalar("SELECT count(*) FROM agents")));
    }

    [SkippableFact]
    public async Task Interrupted_erasure_keeps_its_first_selection_until_it_ends()
    {
        await OpenAsync();
        var begun = new BegunErasures(_database!);
        var first = new BegunErasure { Locators = { "a" } };

        await Assert.ThrowsAsync<IOException>(() => begun.RunAsync<bool>("id", first, _ => throw new IOException()));

        Assert.Equal([("id", first)], begun.ListInterrupted());
        Assert.Equal((first, 0), await begun.RunAsync("id", new(), stored => Task.FromResult((stored, begun.ListInterrupted().Count))));
        Assert.Empty(begun.ListInterrupted());
    }

    [SkippableFact]
    public async Task Full_store_keeps_unread_corrections_and_new_runs_and_loses_unrated_runs_first()
    {
        var store = await OpenAsync();
        for (var i = 0; i < 100; i++)
        {
            var run = await store.AddAsync(Create(i, answer: new('a', 40_000)));
            await store.RateAsync(run!.Locator, i < 70 ? [Rate(0, correction: i < 5 ? "No." : "")] : []);
        }

        Assert.True(await new SqlRunStore(_database!, new(), _time) { MaxBytes = 2_000_000 }.ExpireAsync());

        Assert.Equal([0, 4, 69, 99], ((int[])[0, 4, 5, 69, 70, 90, 99]).Where(i => store.Find(Create(i).Run.Locator) is not null));
        _time.Advance(store.Lifetime + TimeSpan.FromSeconds(1));
        Assert.False(await store.ExpireAsync());
        Assert.Equal(new(0, 0, 5, 0, "", ""), store.GetProgress(Key));
    }

    [SkippableTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Tags_list_runs_by_lesson_verdict_and_review_even_if_the_runs_predate_them(bool predatesTags)
    {
        var store = await OpenAsync();
        List<long> numbers = [];
        for (var i = 0; i < 40; i++)
        {
            var run = Create(i);
            run.Content.Lessons.Add(i is 0 or 35 ? "rare" : "common");
            numbers.Add((await store.AddAsync(run))!.Number);
        }

        await store.RateAsync(Create(1).Run.Locator, [Rate(0, "ada"), Rate(1, "bob")]);
        await store.RateAsync(Create(5).Run.Locator, [Rate(1)]);
        await store.EraseAsync(Create(2).Run.Locator);
        if (predatesTags)
        {
            await _database!.WriteAsync(file => file.Execute("DELETE FROM run_tags"));
        }

        await store.Tags.CompleteAsync();
        await store.ExpireAsync();

        Assert.Equal([numbers[35], numbers[0]], List(RunTag.OfLesson("rare"), long.MaxValue));
        Assert.Equal([numbers[0]], List(RunTag.OfLesson("rare"), numbers[35]));
        Assert.Equal([numbers[3], numbers[0]], List(RunTag.OfUnreviewed(Key.TaskType), numbers[4]));
        Assert.Empty(List(RunTag.OfUnreviewed("other"), long.MaxValue));
        Assert.Contains(numbers[1], List(RunTag.OfVerdict("disputed", null), long.MaxValue));
        Assert.DoesNotContain(numbers[39], List(RunTag.OfVerdict("disputed", null), long.MaxValue));
        Assert.Equal([Key], store.ListPlaybooks());
        Assert.Empty(store.ListTaskTypes(includesConversations: false));
        Assert.Empty(store.SelectRecordedWork(["task_1"]));

        IEnumerable<long> List(RunTag tag, long before) => store.Tags.ListBefore(before, tag, 100).Select(run => run.Number);
    }

    private protected abstract Task<IRunDatabase> CreateDatabaseAsync(string folder);

    private static Feedback Rate(double reward, string rater = "", string correction = "") =>
        new()
        {
            Rater = ByteString.CopyFrom(RunKeys.HashUser(rater)),
            IsReviewer = true,
            Reward = reward,
            Correction = correction,
            TimeMs = 1,
        };

    private NewRun Create(int number, string answer = "Hi.")
    {
        var content = new RunContent
        {
            Id = $"{number:d32}",
            Run = new()
            {
                TaskType = Key.TaskType,
                Input = "Hello.",
                Output = answer,
            },
            Agent = new() { SystemPrompt = "Help." },
        };
        return new(new(RunKeys.GetLocator(content.Id), Key, _time.GetUtcNow()) { Model = "model", Share = 0.1 }, content, User: null, number, ResumedMs: 0);
    }

    private async Task<IRunStore> OpenAsync()
    {
        _database = await CreateDatabaseAsync(Directory.CreateDirectory(_directories.Next()).FullName);
        return new SqlRunStore(_database, new(), _time);
    }
}

public sealed class SqliteRunStoreTests : RunStoreContract
{
    private protected override Task<IRunDatabase> CreateDatabaseAsync(string folder) => Task.FromResult<IRunDatabase>(new RunFile(folder));
}

[Collection(PostgresCollection.Name)]
[ThoroughClass]
[Nightly]
public sealed class PostgresRunStoreTests(PostgresServer server) : RunStoreContract
{
    private protected override async Task<IRunDatabase> CreateDatabaseAsync(string folder)
    {
        var url = PostgresServer.Parse(await server.CreateAsync());
        await using var connection = PostgresConnection.Open(url);
        await PostgresSchema.EnsureCreatedAsync(connection, default);
        PostgresRunSchema.Prepare(url, Path.Combine(folder, RunFile.FileName), isLeader: true, Assert.Fail);
        return new PostgresRunDatabase(url);
    }
}
