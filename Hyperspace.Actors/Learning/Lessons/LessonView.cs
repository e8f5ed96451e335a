using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Records;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>
/// The in-memory view of all lessons. It follows the record store and keeps the <see cref="LessonCatalog"/> current. A playbook is this view for one task
/// type. This type is thread-safe.
/// </summary>
internal sealed class LessonView : IDisposable
{
    private readonly Lock _gate = new();
    private readonly LessonState _state;
    private readonly RecordStore _store;
    private readonly IPeerDirectory _directory;
    private readonly LessonCatalog _catalog;
    private readonly ILogger _log;
    private readonly RecordFeed _feed;
    private readonly OutcomeLog _outcomes;
    private (long Version, DateOnly Day) _weighed;
    private string _rules = "";

    public LessonView(string self, RecordStore store, RecordExchange records, IPeerDirectory directory, LessonCatalog catalog, OutcomeLog outcomes, ILogger log)
    {
        _state = new LessonState(self, directory);
        _store = store;
        _directory = directory;
        _catalog = catalog;
        _outcomes = outcomes;
        _log = log;
        string[] types = [EnvelopeTypes.Lesson, EnvelopeTypes.LessonVote, EnvelopeTypes.Subscriptions];
        _feed = records.Subscribe([.. types, .. PlaybookRecords.Types, .. CirclePolicy.ControlTypes], ApplyAsync);
    }

    /// <summary>Raised under the view's lock when a playbook's records have changed. Handlers must not block.</summary>
    public event Action<PlaybookKey>? PlaybookChanged;

    /// <summary>The public records that this peer has received since it started.</summary>
    public PublicLessons Public { get; } = new();

    /// <summary>Waits until the view reflects all earlier writes and trust changes. Returns false if the record store cannot be read.</summary>
    public async Task<bool> WaitAsync()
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
            foreach (var record in changes.Added.Where(record => PlaybookRecords.Types.Contains(record.Type)))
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

            if (_weighed != (_outcomes.Version, _outcomes.Today))
            {
                _weighed = (_outcomes.Version, _outcomes.Today);
                Change(() => _state.SetOutcomes(_outcomes.List(OutcomeKind.Lesson), _weighed.Day));
            }
        }
    }

    private void Change(Action change)
    {
        lock (_gate)
        {
            change();
            var playbooks = _state.UpdatePlaybooks();
            _catalog.Apply(_state.TakeChanges());
            foreach (var key in playbooks)
            {
                PlaybookChanged?.Invoke(key);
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
