using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>The conditions of a list of runs. Null matches every run.</summary>
/// <param name="TaskType">The task type.</param>
/// <param name="Verdict">"accepted", "failed", "disputed" or "unrated".</param>
/// <param name="Lesson">The ID of a lesson that the runs received.</param>
/// <param name="IncludesPublic">Whether strangers' runs and outlines follow the other runs.</param>
public sealed record RunFilter(string? TaskType, string? Verdict, string? Lesson, bool IncludesPublic)
{
    /// <summary>The numbers of the runs that match instead of receiving <see cref="Lesson"/>.</summary>
    public IReadOnlyList<long> Numbers { get; init; } = [];
}

/// <summary>The caller that lists runs.</summary>
/// <param name="Scope">The part of the peer's data that the caller may see.</param>
/// <param name="IsReviewer">Whether the caller reads conversations and feedback. Any other caller sees a run as an example.</param>
public sealed record RunReader(ProjectScope Scope, bool IsReviewer)
{
    /// <summary>Whether the caller is a person, whose rating must not depend on a run's group in the holdout.</summary>
    public bool IsBlind { get; init; }

    internal bool SeesLessons(LoggedRun run) => !(IsBlind && run is { Share: > 0, AwaitsReview: true });
}

/// <summary>A run with its current reward. Only a reviewer at the run's peer receives its exposure, feedback and turns.</summary>
public sealed record ListedRun(
    TrajectoryView Run,
    LessonExposure? Exposure = null,
    IReadOnlyList<Feedback>? Feedback = null,
    IReadOnlyList<string>? Turns = null
)
{
    /// <summary>Whether one reviewer accepted the run and another failed it.</summary>
    public bool IsDisputed { get; init; }
}

/// <summary>Finds any run, whether this peer recorded it or received its copy. This type is thread-safe.</summary>
public sealed class RunInventory
{
    private const int FirstPageSize = 32;
    private const int MaxPageSize = 512;

    private readonly string _self;
    private readonly IRunStore _store;
    private readonly RunCopies _copies;
    private readonly RecordStore _records;
    private readonly IPeerDirectory _directory;

    internal RunInventory(string self, IRunStore store, RunCopies copies, RecordStore records, IPeerDirectory directory)
    {
        _self = self;
        _store = store;
        _copies = copies;
        _records = records;
        _directory = directory;
    }

    /// <summary>Returns the verdict of a run: "disputed" if its reviewers disagree, and otherwise "accepted", "failed" or "unrated" by its reward.</summary>
    public static string DescribeVerdict(double? reward, bool isDisputed = false) => Verdict.Describe(reward, isDisputed);

    /// <summary>Returns a run by its ID, its task's ID, or the hash with which a lesson cites it. Returns null if the reader may not see it.</summary>
    public async Task<ListedRun?> FindAsync(string id, RunReader reader)
    {
        await _copies.WaitAsync().ConfigureAwait(false);
        var own = _store.Find(RunKeys.GetLocator(ToRunId(id))) ?? (TrajectoryRules.IsTrajectoryId(id) ? _store.Find(id) : null);
        return own is null ? ShowCopy(id, reader) : Show(own, reader);
    }

    /// <summary>Returns a page of the matching runs, newest first.</summary>
    public async Task<List<ListedRun>> ListAsync(RunFilter filter, RunReader reader, int offset, int limit)
    {
        await _copies.WaitAsync().ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        var received = await ListCandidatesAsync(filter).ConfigureAwait(false);
        var counted = filter.Numbers.OrderDescending().Select(_store.Find).OfType<LoggedRun>();
        var own = SelectOwn(received.Where(HasLesson))
            .UnionBy(SelectOwn(counted), run => run.Number)
            .OrderByDescending(run => run.Number)
            .Take(offset + limit)
            .Select(run => new Row(run.RecordedAt.ToUnixTimeMilliseconds(), () => Show(run, reader)))
            .ToList();

        // If this peer's runs fill the page, no older copy can be on it.
        var sinceMs = own.Count < offset + limit ? 0 : own.Min(row => row.TimeMs);
        var trusted = own.Concat(ListCopies(copy => IsTrusted(copy, reader.Scope)).Take(offset + limit)).OrderByDescending(row => row.TimeMs);
        var rows = trusted.Concat(filter.IncludesPublic ? ListCopies(IsFromStranger) : []);
        return [.. rows.Skip(offset).Take(limit).Select(row => row.Read()).OfType<ListedRun>()];

        bool IsVisible(string taskType, Audience audience) => reader.Scope.Includes(audience) && reader.Scope.Allows(taskType);

        bool HasLesson(LoggedRun run) => filter.Lesson is null || _store.FindContent(run.Number)?.Lessons.Contains(filter.Lesson) == true;

        IEnumerable<LoggedRun> SelectOwn(IEnumerable<LoggedRun> runs) =>
            runs.Where(run => (reader.IsReviewer || !run.IsConversation) && IsVisible(run.Playbook.TaskType, run.Playbook.Audience))
                .Where(run =>
                    (filter.TaskType is null || filter.TaskType == run.Playbook.TaskType) && (filter.Verdict is null || filter.Verdict == run.VerdictName)
                )
                .Where(run => reader.IsReviewer || !IsOthersTask(run, reader.Scope))
                .Where(run => filter.Lesson is null || reader.SeesLessons(run))
                .Take(offset + limit);

        IEnumerable<Row> ListCopies(Func<CopyHeader, bool> isIncluded) =>
            from copy in filter.Lesson is null ? _copies.List(filter.TaskType, filter.Verdict, sinceMs) : []
            where isIncluded(copy) && IsVisible(copy.TaskType, copy.Audience) && HasVerdict(copy, filter.Verdict)
            select new Row(copy.TimeMs, () => ShowCopy(copy.Id, reader));

        // A member's outline would list its run twice.
        bool IsFromStranger(CopyHeader copy) =>
            copy.Audience.IsPublic
            && !IsTrusted(copy, reader.Scope)
            && _directory.GetRelation(copy.Author) is var relation
            && relation != PeerRelation.Blocked
            && !(copy.IsOutline && relation == PeerRelation.Member);
    }

    /// <summary>Returns the task types of which a reader can list a run.</summary>
    public async Task<List<string>> ListTaskTypesAsync(RunReader reader)
    {
        await _copies.WaitAsync().ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        var playbooks = _store.ListTaskTypes(includesConversations: reader.IsReviewer).Concat(_copies.ListTaskTypes());
        return [.. playbooks.Where(key => reader.Scope.Includes(key.Audience)).Select(key => key.TaskType).Distinct().Where(reader.Scope.Allows)];
    }

    /// <summary>Returns whether a copy has the text of a member or of a trusted peer.</summary>
    internal bool IsTrusted(CopyHeader copy, ProjectScope scope) =>
        !copy.IsOutline && (copy.Audience.IsPublic ? _directory.In(scope) : _directory).IsTrusted(copy.Author, copy.Audience);

    /// <summary>Returns the ID of a task's run. Any other ID is unchanged.</summary>
    internal string ToRunId(string id) => RunKeys.IsTaskId(id) ? _store.FindTaskRun(id, stepId: null) ?? id : id;

    /// <summary>Returns the audience of a run's lessons and the name by which they cite it, or null. A conversation's ID is secret.</summary>
    internal async Task<(Audience Audience, string Citation)?> FindSourceAsync(string id, ProjectScope scope)
    {
        await _copies.WaitAsync().ConfigureAwait(false);
        if (_store.Find(RunKeys.GetLocator(id)) is not { } run)
        {
            var isAllowed = scope.Allows(_copies.FindReceived(id)?.TaskType ?? "");
            return isAllowed && _copies.Find(id) is { } copy ? (copy.Audience, id) : null;
        }

        if (!scope.Allows(run.Playbook.TaskType) || IsOthersTask(run, scope))
        {
            return null;
        }

        return (_store.FindContent(run.Number)?.IsPublic == true ? Audience.Public : run.Playbook.Audience, run.IsConversation ? run.Locator : id);
    }

    /// <summary>Returns a run as this peer's agents see it, with its current reward. Returns null for a conversation, or after a takedown.</summary>
    internal StoredTrajectory? FindExample(string id)
    {
        if (_store.Find(RunKeys.GetLocator(id)) is { } run)
        {
            return _store.FindContent(run.Number) is { } content ? ToExample(run, content) : null;
        }

        return _copies.FindReceived(id);
    }

    /// <summary>Returns the reason that an accepted run of this peer is no example, here or at its audience. Returns null for any other run.</summary>
    internal string? FindExclusion(string id) =>
        _store.Find(RunKeys.GetLocator(id)) is { } run && _store.FindContent(run.Number) is { } content ? FindExclusion(run, content) : null;

    private static ListedRun? Show(StoredTrajectory? run, RunReader reader) =>
        run is not null && run.IsIn(reader.Scope) && reader.Scope.Allows(run.TaskType)
            ? new(TrajectoryMapper.ToView(run) with { Exclusion = Verdict.Accepts(run.Reward) is true ? ExampleRules.Explain(here: run.Exclusion) : null })
            : null;

    private bool HasVerdict(CopyHeader copy, string? verdict) =>
        verdict is null || verdict == DescribeVerdict(copy.Reward, !copy.Audience.IsPublic && _copies.IsDisputed(copy.Id, copy.Author));

    private ListedRun? ShowCopy(string id, RunReader reader) =>
        Show(FindExample(id), reader) is { } shown
            ? shown with
            {
                IsDisputed = !shown.Run.Audience.IsPublic && _copies.IsDisputed(id, shown.Run.PeerId),
            }
            : null;

    private ListedRun? Show(LoggedRun run, RunReader reader)
    {
        if (!reader.Scope.Allows(run.Playbook.TaskType) || _store.FindContent(run.Number) is not { } content)
        {
            return null;
        }

        if (!reader.IsReviewer || !reader.Scope.Includes(run.Playbook.Audience))
        {
            return Show(ToExample(run, content), reader) is { } shown
                ? new(shown.Run with { Exclusion = FindExclusion(run, content) }) { IsDisputed = run.IsDisputed }
                : null;
        }

        var view = TrajectoryMapper.ToView(content.Id, _self, FindCopy(run, content)?.Audience ?? Audience.Private, content.Run);
        var exposure = reader.SeesLessons(run) ? new LessonExposure([.. content.Lessons], run.IsHeldOut, run.Share) : null;
        return new(view with { Reward = run.Reward ?? Verdict.NeutralReward, Exclusion = FindExclusion(run, content) }, exposure, run.Feedback, content.Turns)
        {
            IsDisputed = run.IsDisputed,
        };
    }

    private string? FindExclusion(LoggedRun run, RunContent content)
    {
        if (run.Verdict is not { IsAccepted: true })
        {
            return null;
        }

        if (ToExample(run, content) is not { } example)
        {
            var reason = run.IsConversation ? "the middleware's runs hold an end user's conversation." : "an admin of the circle took it down.";
            return ExampleRules.Explain(here: reason);
        }

        if (HasStrangersAnswer(content))
        {
            return ExampleRules.Explain(here: "a stranger's worker wrote a part of it.");
        }

        return ExampleRules.Explain(example.Exclusion, FindCopy(run, content) is { } copy ? FindExclusion(copy) : null);
    }

    private string? FindExclusion(SignedEnvelope copy)
    {
        var isHeld = copy.Audience.CircleId is { } circle && _records.GetPolicy(circle).AwaitsReview(copy.Id, copy.Type, _self);
        var reason = ExampleRules.FindExclusion(_copies.ReadWithVerdict(copy));
        return reason ?? (isHeld ? "it awaits the review of an admin of the circle." : null);
    }

    private bool IsOthersTask(LoggedRun run, ProjectScope scope) =>
        scope.Tenant is not null && !run.IsConversation && TaskOwner.Excludes(_store.FindContent(run.Number), scope);

    private bool HasStrangersAnswer(RunContent content) => content.WorkerPeers.Any(peer => !_directory.IsTrusted(peer));

    private SignedEnvelope? FindCopy(LoggedRun run, RunContent content) => _store.HasCopy(run.Number) ? _copies.Find(content.Id) : null;

    private StoredTrajectory? ToExample(LoggedRun run, RunContent content)
    {
        if (run.IsConversation || (run.Playbook.Audience.CircleId is { } circle && _records.GetPolicy(circle).IsSlotTakenDown(content.Id)))
        {
            return null;
        }

        // Every project of this peer reads a public run, so it has only its public text. A task's lacks the answer, so the task stays private.
        var copy = FindCopy(run, content) is { } signed && !(signed.Audience.IsPublic && content.TaskId.Length > 0) ? signed : null;
        var text = new Trajectory(copy is { Audience.IsPublic: true } ? copy.TryParse(Trajectory.Parser)! : content.Run)
        {
            Reward = run.Reward ?? Verdict.NeutralReward,
            IsReviewed = run.IsReviewed,
        };
        if (HasStrangersAnswer(content))
        {
            ResultRemoval.Apply(text, Withheld.Text, new Redactor(Audience.Private));
        }

        var audience = copy?.Audience ?? Audience.PrivateTo(run.Playbook.Audience.Owner);
        return new(content.Id, _self, audience, new(text.RecordedMs, (uint)run.Number), text) { Task = TaskOwner.Find(content) };
    }

    /// <summary>Returns the runs that a tag covers, newest first. They are read as they are enumerated.</summary>
    internal async Task<IEnumerable<LoggedRun>> ListTaggedAsync(RunTag tag)
    {
        await _store.Tags.CompleteAsync().ConfigureAwait(false);
        return ReadPages((before, limit) => _store.Tags.ListBefore(before, tag, limit));
    }

    private static IEnumerable<LoggedRun> ReadPages(Func<long, int, List<LoggedRun>> readBefore)
    {
        var before = long.MaxValue;
        for (var size = FirstPageSize; readBefore(before, size) is [.., var last] page; size = Math.Min(2 * size, MaxPageSize))
        {
            before = last.Number;
            foreach (var run in page)
            {
                yield return run;
            }
        }
    }

    private Task<IEnumerable<LoggedRun>> ListCandidatesAsync(RunFilter filter) =>
        filter switch
        {
            { Lesson: { } lesson } => ListTaggedAsync(RunTag.OfLesson(lesson)),
            { Verdict: { } verdict } => ListTaggedAsync(RunTag.OfVerdict(verdict, filter.TaskType)),
            _ => Task.FromResult(ReadPages((before, limit) => _store.ListBefore(before, filter.TaskType, limit))),
        };

    /// <summary>Returns a run that this peer recorded, or null if it has none in the scope. A review link opens every tenant's tasks.</summary>
    internal async Task<LoggedRun?> FindOwnAsync(string runId, ProjectScope scope, bool isLink = false)
    {
        var run = _store.Find(RunKeys.GetLocator(runId));
        if (run is not { IsConversation: true })
        {
            // The run may be being restored from its copy.
            await _copies.WaitAsync().ConfigureAwait(false);
            run = _store.Find(RunKeys.GetLocator(runId));
        }

        return run is not null && run.IsIn(scope) && (isLink || !IsOthersTask(run, scope)) ? run : null;
    }

    /// <summary>A matching run. Its text is read only if it is on the page.</summary>
    private sealed record Row(long TimeMs, Func<ListedRun?> Read);
}
