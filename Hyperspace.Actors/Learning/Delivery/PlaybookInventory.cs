using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Delivery;

/// <summary>A playbook as the agents of one scope read it. Its lessons are in all stages.</summary>
public sealed record PlaybookState(string TaskType, ProjectScope Scope, HoldoutResult Holdout, IEnumerable<LessonInfo> Lessons, DateTimeOffset? FrozenAt);

/// <summary>A playbook and its history.</summary>
/// <param name="State">The playbook as it is now.</param>
/// <param name="Delivered">The number of lessons that an agent receives.</param>
/// <param name="Share">The share of conversations that this peer holds out now.</param>
/// <param name="Versions">The IDs of the active lessons from feedback after each change that this peer saw, oldest first.</param>
/// <param name="Progress">This peer's progress with the feedback.</param>
public sealed record PlaybookReport(
    PlaybookState State,
    int Delivered,
    double Share,
    IReadOnlyList<(DateTimeOffset At, string[] Lessons)> Versions,
    LearningProgress Progress
)
{
    /// <summary>The estimated number of tokens that the delivered lessons add to a prompt.</summary>
    public int PromptTokens { get; init; }
}

/// <summary>Reports on playbooks for people, from the snapshots that agents read. This type is thread-safe.</summary>
public sealed class PlaybookInventory
{
    private readonly LessonProjection _view;
    private readonly ContextBuilder _builder;
    private readonly IRunStore _runs;
    private readonly RecordExchange _records;
    private readonly LearningAccess _access;

    internal PlaybookInventory(LessonProjection view, ContextBuilder builder, IRunStore runs, RecordExchange records, LearningAccess access)
    {
        _view = view;
        _builder = builder;
        _runs = runs;
        _records = records;
        _access = access;
    }

    /// <summary>Whether this peer has any tokens for reflection.</summary>
    internal bool Reflects { get; init; }

    /// <inheritdoc cref="LearningProgress.HasModel"/>
    internal bool HasModel { get; init; }

    /// <summary>Returns one playbook, or all of a scope that have feedback or a decision. The counts include all earlier feedback.</summary>
    public async Task<PlaybookReport[]> ListAsync(ProjectScope scope, string? taskType)
    {
        var rated = await PublishCountsAsync(taskType).ConfigureAwait(false);
        var states = List(scope, rated).Where(state => taskType is null || state.TaskType == taskType);
        var wanted = taskType is not null && scope.Allows(taskType) ? states.DefaultIfEmpty(GetState(taskType, scope)) : states;
        return await Task.WhenAll(wanted.Select(DescribeAsync)).ConfigureAwait(false);
    }

    /// <summary>Returns the playbook on which a scope's controls act.</summary>
    public Task<PlaybookReport> GetAsync(ProjectScope scope, string taskType) => DescribeAsync(GetState(taskType, scope));

    /// <summary>Returns a scope's playbooks without waiting for the latest writes, so that a failing store cannot block a diagnosis.</summary>
    public IEnumerable<PlaybookState> ListLoaded(ProjectScope scope) => List(scope, rated: []);

    /// <summary>Returns the numbers of this peer's runs that count for or against a lesson or its earlier wordings.</summary>
    public List<long> GetCountedRuns(string lessonId, string taskType, ProjectScope scope)
    {
        var checks = OwnChecks.Load(_records, new(taskType, _access.GetReflectionAudience(scope)));
        return [.. _view.Read(state => state.GetWordings(lessonId)).SelectMany(id => checks.GetRuns(id)).Distinct()];
    }

    /// <summary>Has the curators publish their holdout counts now, and returns the playbooks that have rated runs.</summary>
    internal async Task<List<PlaybookKey>> PublishCountsAsync(string? taskType = null)
    {
        var rated = _runs.ListPlaybooks().FindAll(key => taskType is null || key.TaskType == taskType);
        await _view.AskCuratorsAsync(rated.Select(key => new PlaybookMessages.PublishCounts(key))).ConfigureAwait(false);
        await _view.WaitAsync().ConfigureAwait(false);
        return rated;
    }

    private IEnumerable<PlaybookState> List(ProjectScope scope, List<PlaybookKey> rated) =>
        _view
            .Catalog.Playbooks.SelectMany(playbook => playbook.GetBinding(scope), (_, part) => part.Key)
            .Concat(rated.Where(key => scope.Includes(key.Audience)))
            .Where(key => scope.Allows(key.TaskType))
            .Select(key => GetState(key.TaskType, scope.IsUnrestricted ? _access.Directory.GetReaderScope(key.Audience) : scope))
            .DistinctBy(state => (state.TaskType, state.Scope.Audience))
            .OrderBy(state => state.TaskType, StringComparer.Ordinal);

    private LearningProgress GetProgress(PlaybookState state)
    {
        var key = new PlaybookKey(state.TaskType, _access.GetReflectionAudience(state.Scope));
        var progress = _runs.GetProgress(key);
        var remedy = progress.Remedy switch
        {
            _ when !Reflects => "Reflection is off. Set 'reflection-tokens' above 0.",
            _ when _view.IsPaused(key) => $"Nothing is read until you run 'hyperspace playbook resume {state.TaskType}'.",
            "" when state.Lessons.Any(lesson => lesson.Stage.Kind == StageKind.Held) => "Run 'hyperspace lessons pending'.",
            var stored => stored,
        };
        return progress with { Remedy = remedy, HasModel = HasModel };
    }

    private PlaybookState GetState(string taskType, ProjectScope scope)
    {
        scope = _access.Directory.GetReaderScope(scope);
        var playbook = _view.Catalog.GetPlaybook(taskType);
        return new(taskType, scope, playbook.GetHoldout(scope), _view.List(taskType, scope), playbook.GetBinding(scope).Min(part => part.FrozenAt));
    }

    private async Task<PlaybookReport> DescribeAsync(PlaybookState state)
    {
        // The report reads the lessons several times, and each reading would apply the playbook to them.
        state = state with { Lessons = state.Lessons.ToList() };
        var built = await _builder.BuildAsync(new(state.Scope), new(state.TaskType), conversation: null).ConfigureAwait(false);
        var parts = _view.Catalog.GetPlaybook(state.TaskType).Parts.Where(part => state.Scope.Includes(part.Key.Audience));
        var histories = parts.Select(part => _runs.GetVersions(part.Key)).ToList();
        var versions =
            from at in histories.SelectMany(history => history, (_, version) => version.At).Distinct().Order()
            select (at, histories.SelectMany(history => history.FindLast(version => version.At <= at).Lessons ?? []).Distinct().ToArray());
        return new(state, built.Lessons.Count, _builder.GetShare(state.TaskType, state.Scope), [.. versions], GetProgress(state))
        {
            PromptTokens = TokenCounter.Count(built.Format()),
        };
    }
}
