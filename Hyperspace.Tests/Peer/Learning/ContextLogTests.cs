using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.State;
using Hyperspace.Tests.Learning.Trajectories;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Learning;

public sealed class ContextLogTests : IDisposable
{
    private const int MaxContexts = 4;

    private static readonly StoredTrajectory Shown = Runs.Stored(2, 1.0, "shown");

    private readonly RunFiles _files = new();
    private readonly FakeTimeProvider _time = new(Runs.Now);
    private readonly OutcomeLog _outcomes;
    private readonly ContextLog _log;

    public ContextLogTests()
    {
        _outcomes = new OutcomeLog(RunFiles.Self, _files.Records, _time, NullLogger.Instance);
        _log = new ContextLog(_files.File.Database, _outcomes, _time, MaxContexts);
    }

    public void Dispose()
    {
        _outcomes.Dispose();
        _files.Dispose();
    }

    [Fact]
    public async Task Context_serves_one_run_of_its_task_type()
    {
        var id = await AddAsync("lesson");
        Assert.Null(await _log.ValidateAsync(Runs.TaskType, id));
        Assert.NotNull(await _log.ValidateAsync("other", id));
        Assert.NotNull(await _log.ValidateAsync(Runs.TaskType, "ctx_2"));

        Assert.Equal("lesson", await CreditAsync("a", id));

        Assert.Contains("already used for another run", (await _log.ValidateAsync(Runs.TaskType, id))!.Message, StringComparison.Ordinal);
        Assert.Null(await CreditAsync("b", id));
    }

    [Fact]
    public async Task Run_with_a_context_id_leaves_the_other_contexts_of_its_session_open()
    {
        var named = await AddAsync("first", "ses_1");
        await AddAsync("second", "ses_1");

        Assert.Equal("first", await CreditAsync("a", named, "ses_1"));
        Assert.Equal("second", await CreditAsync("b", null, "ses_1"));
    }

    [Fact]
    public async Task Run_uses_only_the_earlier_contexts_of_its_own_session()
    {
        await AddAsync("first", "ses_1");
        await AddAsync("second", "ses_1");
        await AddAsync("without session");
        _time.Advance(TimeSpan.FromMilliseconds(1));
        var later = await AddAsync("later", "ses_1");

        Assert.Null(await CreditAsync("a", null, "ses_2"));
        Assert.Null(await CreditAsync("a", null));
        Assert.Equal("first second", await CreditAsync("a", null, "ses_1"));
        Assert.Null(await _log.ValidateAsync(Runs.TaskType, later));
    }

    [Fact]
    public async Task Failed_run_counts_once_against_an_example_and_a_repair_is_not_counted()
    {
        var failed = Runs.Stored(1, 0, "a");
        var run = Content(failed, await AddAsync("lesson"));
        await _log.CreditAsync(run, isAccepted: true);
        await _log.CreditAsync(run, isAccepted: false);
        await _log.CreditAsync(run, isAccepted: false);
        await _log.CreditAsync(Content(Runs.Repair(1, 1, "a", failed), await AddAsync("lesson")), isAccepted: true);

        var history = Assert.Single(_outcomes.Find(OutcomeKind.Exemplar, Shown.Id));
        Assert.Equal((1, 0), (history.Count(OutcomeResult.Failed), history.Count(OutcomeResult.Succeeded)));
    }

    [Fact]
    public async Task Oldest_context_is_forgotten_at_the_limit_and_its_run_is_still_accepted()
    {
        List<string> ids = [];
        for (var i = 0; i <= MaxContexts; i++)
        {
            ids.Add(await AddAsync($"lesson{i}"));
        }

        Assert.Null(await _log.ValidateAsync(Runs.TaskType, ids[0]));
        Assert.Null(await CreditAsync("a", ids[0]));
        Assert.Equal("lesson1", await CreditAsync("a", ids[1]));
    }

    private static RunContent Content(StoredTrajectory run, string? contextId, string? session = null) =>
        new()
        {
            Id = run.Id,
            Run = run.Parse(),
            ContextId = contextId ?? "",
            SessionId = session ?? "",
        };

    private Task<string> AddAsync(string lesson, string? session = null) =>
        _log.AddAsync(Runs.TaskType, session, new([lesson], IsHeldOut: false, Share: 0), TrajectoryMapper.ToViews([Shown]));

    private async Task<string?> CreditAsync(string input, string? contextId, string? session = null)
    {
        var run = Content(Runs.Stored(1, 1, input), contextId, session);
        var exposure = _log.FindExposure(run);
        await _log.CreditAsync(run, isAccepted: true);
        return exposure is null ? null : string.Join(' ', exposure.Lessons.Order(StringComparer.Ordinal));
    }
}
