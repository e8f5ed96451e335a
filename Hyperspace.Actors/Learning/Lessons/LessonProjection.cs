using System.Collections.Concurrent;
using Akka.Actor;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>
/// The in-memory view of all lessons. It follows the record store and keeps the <see cref="LessonCatalog"/> current. It tells a playbook's curator
/// when the playbook's records change. This type is thread-safe.
/// </summary>
internal sealed class LessonProjection : IDisposable
{
    private static readonly TimeSpan CuratorTimeout = TimeSpan.FromSeconds(4);

    // The task types whose snapshots are outdated, each with a count of its changes.
    private readonly ConcurrentDictionary<string, long> _stale = new();
    private readonly Lock _gate = new();
    private readonly LessonState _state;
    private readonly RecordStore _store;
    private readonly IPeerDirectory _directory;
    private readonly ILogger _log;
    private readonly RecordFeed _feed;
    private readonly OutcomeLog _outcomes;
    private (long Version, DateOnly Day) _weighed;
    private volatile IActorRef? _curators;
    private string _rules = "";

    public LessonProjection(
        string self,
        RecordStore store,
        RecordExchange records,
        IPeerDirectory directory,
        LessonCatalog catalog,
        OutcomeLog outcomes,
        ILogger log
    )
    {
        _state = new LessonState(self, directory);
        _store = store;
        _directory = directory;
        Catalog = catalog;
        _outcomes = outcomes;
        _log = log;
        string[] types = [EnvelopeTypes.Lesson, EnvelopeTypes.LessonVote, EnvelopeTypes.Subscriptions];
        _feed = records.Subscribe([.. types, .. PlaybookRecord.Types, .. CirclePolicy.ControlTypes], ApplyAsync);
    }

    /// <summary>The lessons and the snapshots of their playbooks.</summary>
    public LessonCatalog Catalog { get; }

    /// <summary>The public records that this peer has received since it started.</summary>
    public PublicLessons Public { get; } = new();

    /// <summary>Sets the region of the curators, and has them select the stored playbooks.</summary>
    public void Attach(IActorRef curators)
    {
        _curators = curators;
        _stale.Keys.ToList().ForEach(taskType => curators.Tell(new PlaybookMessages.Select(taskType), ActorRefs.NoSender));
    }

    /// <summary>Waits until lessons and playbooks reflect all earlier writes and trust changes. Returns false if a store fails.</summary>
    public async Task<bool> WaitAsync()
    {
        var hasRecords = await WaitForRecordsAsync().ConfigureAwait(false);
        return await AskCuratorsAsync(_stale.Select(stale => new PlaybookMessages.Select(stale.Key))).ConfigureAwait(false) && hasRecords;
    }

    /// <summary>Waits until the curators have handled messages. Returns false after a timeout, so that a stalled write blocks no agent.</summary>
    public async Task<bool> AskCuratorsAsync(IEnumerable<ITaskTypeMessage> messages)
    {
        try
        {
            await Task.WhenAll(messages.Select(message => _curators?.AskAsync<object>(message, CuratorTimeout) ?? Task.CompletedTask)).ConfigureAwait(false);
            return true;
        }
        catch (AskTimeoutException)
        {
            _log.LogWarning("A playbook was not updated in time, so it may be outdated. The next read retries. Check the disk or the database.");
            return false;
        }
    }

    /// <summary>Returns a number that identifies the changes that a playbook's snapshot lacks, or 0 if it is current.</summary>
    public long GetPendingChange(string taskType) => _stale.GetValueOrDefault(taskType);

    /// <summary>Notes that a snapshot has a change. Returns false if another change has followed.</summary>
    public bool CompleteChange(string taskType, long change) => _stale.TryRemove(new(taskType, change));

    /// <summary>Returns a task type's lessons with the stages that they have in a scope.</summary>
    public IEnumerable<LessonInfo> List(string taskType, ProjectScope scope) =>
        Catalog
            .GetAll(taskType)
            .OfType<LessonEntry>()
            .Select(entry => entry.In(scope, _directory, Catalog))
            .OfType<LessonEntry>()
            .Select(entry => entry.Lesson);

    /// <summary>Returns the latest selection and controls of one circle or private scope.</summary>
    public PlaybookPart GetPlaybook(PlaybookKey key) => Catalog.GetPlaybook(key.TaskType).GetPart(key.Audience);

    /// <summary>Returns whether a freeze or a suspension binds the agents whose runs have a key.</summary>
    public bool IsPaused(PlaybookKey key) => Catalog.GetPlaybook(key.TaskType).GetBinding(_directory.GetReaderScope(key.Audience)).Any(part => part.IsPaused);

    /// <summary>Returns the lessons from feedback of one circle or private scope, in all stages.</summary>
    public List<LessonInfo> ListFromFeedback(PlaybookKey key) =>
        [
            .. List(key.TaskType, ProjectScope.Unrestricted)
                .Where(lesson => PlaybookSections.IsFromFeedback(lesson) && GetPlaybook(key).Selections.ContainsKey(lesson.Id)),
        ];

    /// <summary>Returns what a task type's playbook is selected from.</summary>
    public List<PlaybookSource> GetSources(string taskType)
    {
        // Leaving a circle erases its takedowns, so they must be read together with the membership.
        lock (_gate)
        {
            var lessons = Catalog.GetAll(taskType).OfType<LessonEntry>().Select(entry => entry.Lesson);
            var rejected = lessons.Where(lesson => lesson.Stage.Has(StageReasons.Rejected)).ToList();
            return _state.GetSources(taskType).ConvertAll(source => source with { Rejected = [.. ListIds(source.Key.Audience.Owner)] });

            IEnumerable<string> ListIds(string owner) => from lesson in rejected where lesson.GetAudiences().Exists(to => to.Owner == owner) select lesson.Id;
        }
    }

    /// <summary>Waits like <see cref="WaitAsync"/>, but not for the curators.</summary>
    public async Task<bool> WaitForRecordsAsync()
    {
        await _outcomes.WaitAsync().ConfigureAwait(false);
        var hasRules = TryUseStore(ApplyRules);
        return await _feed.WaitAsync().ConfigureAwait(false) && hasRules;
    }

    /// <summary>Runs a function that reads the state.</summary>
    public T Read<T>(Func<LessonState, T> read)
    {
        lock (_gate)
        {
            return read(_state);
        }
    }

    /// <summary>Accepts verified public lessons and votes. Only those of trusted authors and subscribed playbooks are written to disk.</summary>
    public void AddPublic(IEnumerable<SignedEnvelope> envelopes) =>
        TryUseStore(() =>
        {
            var added = new List<SignedEnvelope>();
            foreach (var envelope in envelopes)
            {
                if (Public.Add(envelope))
                {
                    added.Add(envelope);
                }
            }

            StoreTrusted(added);
        });

    /// <inheritdoc/>
    public void Dispose() => _feed.Dispose();

    private Task ApplyAsync(RecordChanges changes, CancellationToken cancellationToken)
    {
        ApplyRules();
        var added = changes.Added.Select(SignedLesson.Read).OfType<SignedLesson>().ToList();
        Change(() =>
        {
            foreach (var id in changes.Removed.ToList())
            {
                _state.Remove(id);
            }

            added.ForEach(_state.Add);
            foreach (var record in changes.Added)
            {
                _state.AddPlaybookRecord(record);
            }
        });
        if (changes.Added.LastOrDefault(IsSubscriptionList) is { } list)
        {
            Change(() => _state.SetSubscriptions(LessonSubscriptions.Read(list)));
            StoreTrusted(Public.GetEnvelopes());
        }

        return Task.CompletedTask;
    }

    private bool IsSubscriptionList(SignedEnvelope record) =>
        record is { Type: EnvelopeTypes.Subscriptions, Audience.IsPrivate: true } && record.Author.ToString() == _state.Self;

    private bool IsSubscribed(SignedEnvelope envelope) =>
        _state.Subscriptions.Count > 0 && SignedLesson.Read(envelope) is { } record && _state.Subscriptions.Contains(new(record.Author, record.TaskType));

    private void ApplyRules()
    {
        lock (_gate)
        {
            var version = _directory.Version;
            var policies = _directory.Circles.ToDictionary(circle => circle.Id, circle => _store.GetPolicy(circle.Id));
            var rules = $"{version} {string.Join(' ', policies.Values.Select(policy => policy.Fingerprint))}";
            if (rules != _rules)
            {
                Change(() => _state.SetPolicies(policies));
                StoreTrusted(Public.GetEnvelopes());
                _rules = rules;
            }

            if (_weighed != (_outcomes.LessonVersion, _outcomes.Today))
            {
                _weighed = (_outcomes.LessonVersion, _outcomes.Today);
                Change(() => _state.SetOutcomes(_outcomes.ListLessons(), _weighed.Day));
            }
        }
    }

    private void Change(Action change)
    {
        lock (_gate)
        {
            change();
            Catalog.Apply(_state.TakeChanges());
            foreach (var taskType in _state.TakeStalePlaybooks().Where(Contracts.Tasks.TaskTypes.IsTaskType))
            {
                if (_stale.AddOrUpdate(taskType, 1, (_, changes) => changes + 1) == 1)
                {
                    _curators?.Tell(new PlaybookMessages.Select(taskType), ActorRefs.NoSender);
                }
            }
        }
    }

    private void StoreTrusted(List<SignedEnvelope> envelopes)
    {
        var trusted = envelopes.FindAll(envelope => _directory.IsTrusted(envelope.Author.ToString(), envelope.Audience) || IsSubscribed(envelope));
        if (trusted.Count > 0)
        {
            _store.Import(trusted);
        }
    }

    private bool TryUseStore(Action use)
    {
        try
        {
            use();
            return true;
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            _log.LogWarning("Failed to update the lessons, so they may be outdated. The next read retries. Check the disk: {Reason}", e.Message);
            Volatile.Write(ref _rules, "");
            return false;
        }
    }
}
