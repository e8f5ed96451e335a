using System.Collections.Concurrent;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Delivery;

/// <summary>The state of a playbook's lessons from feedback, and their measured effect.</summary>
/// <param name="Key">The playbook.</param>
/// <param name="Holdout">The circle's comparison of runs with and without the lessons.</param>
/// <param name="Share">The share of conversations that this peer holds out now.</param>
/// <param name="Lessons">The lessons from feedback, in all stages.</param>
/// <param name="FrozenAt">The time whose lessons agents receive, or null if the playbook is not frozen.</param>
public sealed record PlaybookState(PlaybookKey Key, HoldoutResult Holdout, double Share, IReadOnlyList<BulletView> Lessons, DateTimeOffset? FrozenAt);

/// <summary>A playbook and its history.</summary>
/// <param name="State">The playbook as it is now.</param>
/// <param name="Versions">The IDs of the active lessons after each change that this peer saw, oldest first.</param>
public sealed record PlaybookReport(PlaybookState State, IReadOnlyList<(DateTimeOffset At, string[] Lessons)> Versions);

/// <summary>Holds conversations out, publishes their counts, and applies a person's decisions about a playbook (ADR-0097). This type is thread-safe.</summary>
public sealed class Playbooks
{
    private readonly ConcurrentDictionary<PlaybookKey, bool> _unsaved = [];
    private readonly Lock _publishing = new();
    private readonly LessonView _view;
    private readonly RunLog _log;
    private readonly RecordExchange _records;
    private readonly LearningAccess _access;
    private readonly double _share;
    private readonly TimeProvider _time;

    internal Playbooks(LessonView view, RunLog log, RecordExchange records, LearningAccess access, double share, TimeProvider time)
    {
        _view = view;
        _log = log;
        _records = records;
        _access = access;
        _share = share;
        _time = time;
        log.Rated += rated => MarkChanged(rated.Run.Playbook);
        view.PlaybookChanged += MarkChanged;
    }

    /// <summary>Raised when a playbook has changes that <see cref="SaveAsync"/> must save. Handlers must not block.</summary>
    internal event Action<PlaybookKey>? Changed;

    /// <summary>Removes the lessons from feedback from a selection if the conversation is held out, and returns what the run receives.</summary>
    public (List<BulletView> Lessons, LessonExposure Exposure) Expose(
        IReadOnlyList<BulletView> selected,
        string taskType,
        Conversation conversation,
        ProjectScope scope
    )
    {
        var key = GetKey(taskType, scope);
        var share = selected.Any(PlaybookSections.IsFromFeedback) ? Get(key).Holdout.GetShare(_share) : 0;
        var isHeldOut = share > 0 && conversation.GetNumber(key, _time.GetUtcNow()) < share * long.MaxValue;
        var lessons = selected.Where(lesson => !isHeldOut || !PlaybookSections.IsFromFeedback(lesson)).ToList();
        return (lessons, new LessonExposure(lessons.ConvertAll(lesson => lesson.Id), isHeldOut, share));
    }

    /// <summary>Returns a scope's playbooks that have rated runs, lessons from feedback or a decision. The counts include all earlier feedback.</summary>
    public async Task<List<PlaybookReport>> ListAsync(ProjectScope scope, string? taskType)
    {
        await SaveAsync().ConfigureAwait(false);
        var keys = taskType is null ? ListKeys() : [.. ListKeys().Where(key => key.TaskType == taskType).DefaultIfEmpty(GetKey(taskType, scope).ToOwner())];
        return [.. keys.Where(key => scope.Includes(key.Audience) && scope.Allows(key.TaskType)).Select(Describe)];
    }

    /// <summary>Returns the playbooks of all scopes without waiting for the latest writes, so that a failing store cannot block a diagnosis.</summary>
    public List<PlaybookState> ListLoaded() => _view.Read(state => state.PlaybookKeys.ToList()).ConvertAll(GetState);

    /// <summary>Returns the numbers of this peer's runs that a lesson would have changed.</summary>
    public List<long> GetChangedRuns(string lessonId, string taskType, ProjectScope scope) =>
        [.. OwnChecks.Load(_records, GetKey(taskType, scope)).GetChangedRuns(lessonId)];

    /// <summary>Keeps a playbook as it is now, or as it was at an earlier time, at every member.</summary>
    public async Task<Reply<PlaybookReport>> FreezeAsync(string taskType, DateTimeOffset? at, ProjectScope scope)
    {
        var now = _time.GetUtcNow();
        if (at > now || at < now.AddDays(-RunLogLimits.HistoryDays))
        {
            return new Refusal(ErrorCodes.InvalidParams, $"Nothing was changed. Pass a time within the last {RunLogLimits.HistoryDays} days.");
        }

        var key = GetKey(taskType, scope);
        await SaveAsync().ConfigureAwait(false);

        // A mistyped name must not look like a rollback.
        if (!ListKeys().Contains(key.ToOwner()) && !_view.Read(state => state.List(taskType).Any()))
        {
            return new Refusal(
                ErrorCodes.NotFound,
                $"Task type '{taskType}' has no lessons or feedback. To list the task types, run 'hyperspace playbook status'."
            );
        }

        var control = new PlaybookControl
        {
            FrozenMs = (at ?? now).ToUnixTimeMilliseconds(),
            Lessons = { _log.GetVersions(key.ToOwner()).LastOrDefault(version => version.At <= (at ?? _time.GetUtcNow())).Lessons ?? [] },

            // The runs so far say nothing about an earlier playbook.
            ResumedMs = at is null ? Get(key).Control.ResumedMs : now.ToUnixTimeMilliseconds(),
        };
        return await PublishAsync(key, control, scope).ConfigureAwait(false);
    }

    /// <summary>Ends a freeze or a suspension at every member, and starts a new comparison.</summary>
    public async Task<Reply<PlaybookReport>> ResumeAsync(string taskType, ProjectScope scope)
    {
        var key = GetKey(taskType, scope);
        await SaveAsync().ConfigureAwait(false);
        return Get(key).IsPaused
            ? await PublishAsync(key, new PlaybookControl { ResumedMs = _time.GetUtcNow().ToUnixTimeMilliseconds() }, scope).ConfigureAwait(false)
            : Describe(key.ToOwner());
    }

    /// <summary>Schedules a playbook for the next <see cref="SaveAsync"/>.</summary>
    internal void MarkChanged(PlaybookKey key)
    {
        if (_unsaved.TryAdd(key, true))
        {
            Changed?.Invoke(key);
        }
    }

    /// <summary>Publishes this peer's changed counts, and records which lessons are active.</summary>
    /// <exception cref="IOException">A store failed. The changes stay scheduled.</exception>
    internal async Task SaveAsync()
    {
        await _view.WaitAsync().ConfigureAwait(false);
        foreach (var key in _unsaved.Keys.Where(key => _unsaved.TryRemove(key, out _)))
        {
            try
            {
                await PublishCountsAsync(key).ConfigureAwait(false);
                var active = _view.Read(state => state.ListFromFeedback(key)).Where(lesson => lesson.IsDelivered);
                await _log.AddVersionAsync(key.ToOwner(), active.Select(lesson => lesson.Id)).ConfigureAwait(false);
            }
            catch (Exception e) when (RecordStore.IsFailure(e))
            {
                MarkChanged(key);
                throw new IOException($"Failed to save the counts of task type {key.TaskType}: {e.Message} Check the disk.", e);
            }
        }
    }

    private PlaybookKey GetKey(string taskType, ProjectScope scope) => new(taskType, _access.GetReflectionAudience(scope));

    private FeedbackPlaybook Get(PlaybookKey key) => _view.Read(state => state.GetPlaybook(key));

    private IEnumerable<PlaybookKey> ListKeys() =>
        _view
            .Read(state => state.PlaybookKeys.ToList())
            .Union(_log.ListPlaybooks().Select(key => key.ToOwner()))
            .OrderBy(key => key.TaskType, StringComparer.Ordinal);

    private PlaybookReport Describe(PlaybookKey key) => new(GetState(key), _log.GetVersions(key));

    private PlaybookState GetState(PlaybookKey key)
    {
        var (control, holdout, _) = Get(key);
        var frozenAt = control.FrozenMs > 0 ? DateTimeOffset.FromUnixTimeMilliseconds(control.FrozenMs) : (DateTimeOffset?)null;
        return new(key, holdout, holdout.GetShare(_share), _view.Read(state => state.ListFromFeedback(key)), frozenAt);
    }

    private async Task PublishCountsAsync(PlaybookKey key)
    {
        Task<Reply<Publication>> publishing;

        // Counts that were read earlier must not be signed later.
        lock (_publishing)
        {
            var counts = _log.GetHoldoutCounts(key, Get(key).Control.ResumedMs);
            var signed = _records.FindOwn(EnvelopeTypes.Holdout, key)?.TryParse(HoldoutCounts.Parser);
            if (counts.Equals(signed) || (signed is null && counts.Counts.Count == 0) || !_records.CanWrite(key.Audience))
            {
                return;
            }

            publishing = _records.PublishOwnAsync(EnvelopeTypes.Holdout, key, counts);
        }

        if ((await publishing.ConfigureAwait(false)).Refusal is { Code: ErrorCodes.JournalFailed } refusal)
        {
            throw new IOException(refusal.Message);
        }

        await _view.WaitAsync().ConfigureAwait(false);
    }

    private async Task<Reply<PlaybookReport>> PublishAsync(PlaybookKey key, PlaybookControl control, ProjectScope scope)
    {
        // The circle's audience is requested even by a reader, whose decision would otherwise seem to hold for all replicas.
        var shared = key with { Audience = _access.Directory.In(scope).DefaultAudience };
        control.TaskType = key.TaskType;
        control.Revision = Get(key).Control.Revision + 1;
        var published = await _records.PublishOwnAsync(EnvelopeTypes.PlaybookControl, shared, control).ConfigureAwait(false);
        if (published.IsRefused)
        {
            return published.Refusal;
        }

        await SaveAsync().ConfigureAwait(false);
        return Describe(key.ToOwner());
    }
}
