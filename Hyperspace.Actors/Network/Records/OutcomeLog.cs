using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.Wire;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Network.Records;

/// <summary>
/// Counts this peer's outcomes, and is the view of its circles' counts. Each peer signs one record for each subject and audience. Counts are never public:
/// those for the public, or for a circle that this peer cannot write to, stay private. Mere showings are in the <see cref="UsageLog"/>.
/// This type is thread-safe, and reads never wait.
/// </summary>
public sealed partial class OutcomeLog : IDisposable
{
    // A few local outcomes outweigh any one member.
    private const double MaxWeightPerMember = 3;

    private static readonly TimeSpan SaveDelay = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMinutes(1);

    private readonly Lock _gate = new();
    private readonly RecordExchange _records;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly RecordFeed _feed;
    private readonly ITimer _timer;
    private readonly ConcurrentDictionary<(OutcomeKind Kind, string Subject), ImmutableList<OutcomeHistory>> _subjects = [];

    // Each context weighs all its candidates, and few of them have changed since the last. An entry lasts as long as its list of histories.
    private readonly ConditionalWeakTable<IReadOnlyList<OutcomeHistory>, Weighing> _weighings = [];
    private readonly Dictionary<string, OrderedDictionary<string, OutcomeHistory>> _recordsByReporter = [];
    private readonly Dictionary<(string Slot, Audience Audience), OutcomeHistory> _unsaved = [];
    private long _lessonVersion;

    internal OutcomeLog(string self, RecordExchange records, TimeProvider time, ILogger logger)
    {
        Self = self;
        _records = records;
        _time = time;
        _logger = logger;
        _timer = time.CreateTimer(_ => SaveInBackground(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        _feed = records.Subscribe([EnvelopeTypes.Outcomes], ApplyAsync);
    }

    /// <summary>Raised when the ratings of a worker may have changed. A handler must not block.</summary>
    public event Action? WorkerRated;

    /// <summary>This peer's ID.</summary>
    public string Self { get; }

    /// <summary>A counter that increases with every change of a lesson's histories.</summary>
    public long LessonVersion => Volatile.Read(ref _lessonVersion);

    /// <summary>The current UTC day.</summary>
    public DateOnly Today => DateOnly.FromDateTime(_time.GetUtcNow().UtcDateTime);

    /// <summary>Returns a subject's histories, of all reporters and audiences. The caller filters them by its scope.</summary>
    public IReadOnlyList<OutcomeHistory> Find(OutcomeKind kind, string subject) => _subjects.GetValueOrDefault((kind, subject), []);

    /// <summary>Returns the histories of all subjects of a kind, in no particular order.</summary>
    public IEnumerable<OutcomeHistory> List(OutcomeKind kind) => _subjects.Where(subject => subject.Key.Kind == kind).SelectMany(subject => subject.Value);

    /// <summary>Returns the histories of each lesson, by its ID. A lesson's list is the same object until one of its histories changes.</summary>
    public Dictionary<string, IReadOnlyList<OutcomeHistory>> ListLessons() =>
        _subjects
            .Where(subject => subject.Key.Kind == OutcomeKind.Lesson)
            .ToDictionary(lesson => lesson.Key.Subject, IReadOnlyList<OutcomeHistory> (lesson) => lesson.Value);

    /// <summary>Returns the histories that count for a subject. Another peer cannot judge what it owns.</summary>
    public IEnumerable<OutcomeHistory> FindCounted(OutcomeKind kind, string subject, string owner) =>
        Find(kind, subject).Where(history => Counts(history, owner));

    /// <summary>Returns the weighted sum and number of a subject's scores. Recent scores weigh more.</summary>
    public (double Sum, double Count) Weigh(OutcomeKind kind, string subject, string owner, bool countsErrors = true)
    {
        var histories = Find(kind, subject);
        if (histories.Count == 0)
        {
            return default;
        }

        var terms = (Day: Today, owner, countsErrors);
        if (_weighings.TryGetValue(histories, out var known) && known.Terms == terms)
        {
            return known.Result;
        }

        var sum = 0.0;
        var count = 0.0;
        foreach (var reporter in histories.Where(history => Counts(history, owner)).GroupBy(history => history.Reporter))
        {
            var weighed = reporter.Select(history => history.Weigh(terms.Day, countsErrors)).ToList();
            var weight = weighed.Sum(one => one.Weight);
            var share = reporter.Key == Self ? 1 : Math.Min(1, MaxWeightPerMember / weight);
            sum += share * weighed.Sum(one => one.Sum);
            count += share * weight;
        }

        _weighings.AddOrUpdate(histories, new(terms, (sum, count)));
        return (sum, count);
    }

    /// <summary>Waits until the view has all stored records, as after a start. Returns false if the record store cannot be read.</summary>
    public Task<bool> WaitAsync() => _feed.WaitAsync();

    /// <summary>Counts outcomes immediately, and saves them within five seconds. To acknowledge them to a caller, use <see cref="SaveAsync"/>.</summary>
    public void Record(params IEnumerable<Outcome> outcomes) =>
        UseStoreAsync(outcomes, () => Task.FromResult<Refusal?>(null)).LogFailure(_logger, "load the outcomes of lessons");

    /// <summary>Counts outcomes, and saves all counts. Returns null, or the reason why they were not saved.</summary>
    public Task<Refusal?> SaveAsync(params IEnumerable<Outcome> outcomes) => UseStoreAsync(outcomes, PublishAsync);

    /// <summary>Saves the remaining counts to the local file.</summary>
    public void Dispose()
    {
        SaveInBackground();
        _timer.Dispose();
        _feed.Dispose();
    }

    private bool Counts(OutcomeHistory history, string owner) => history.Reporter == Self || history.Reporter != owner;

    private void SaveInBackground() => SaveAsync().LogFailure(_logger, "save the outcomes of lessons");

    private void ScheduleSave()
    {
        if (_unsaved.Count == 0)
        {
            _timer.Change(SaveDelay, Timeout.InfiniteTimeSpan);
        }
    }

    private async Task<Refusal?> UseStoreAsync(IEnumerable<Outcome> outcomes, Func<Task<Refusal?>> then)
    {
        Task<Refusal?> written;
        try
        {
            lock (_gate)
            {
                foreach (var outcome in outcomes.ToList())
                {
                    Count(outcome);
                }

                written = then();
            }

            return Report(await written.ConfigureAwait(false));
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            return Report(new Refusal(ErrorCodes.JournalFailed, $"Failed to read {RecordStore.FileName}: {e.Message} Check the disk, then retry."));
        }
    }

    /// <summary>Changes this peer's history of a subject, and saves it like <see cref="Record"/>. Returns false if the history is unchanged.</summary>
    internal bool Update(OutcomeKind kind, string subject, Audience audience, Func<OutcomeHistory, OutcomeHistory> change)
    {
        try
        {
            lock (_gate)
            {
                return ChangeOwn(kind, subject, audience, change);
            }
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            LogFailed(_logger, e.Message);
            return false;
        }
    }

    private void Count(Outcome outcome) => ChangeOwn(outcome.Kind, outcome.Subject, outcome.Audience, known => known.With(outcome, Today));

    private bool ChangeOwn(OutcomeKind kind, string subject, Audience wanted, Func<OutcomeHistory, OutcomeHistory> change)
    {
        var isShared = !OutcomeHistory.IsLocal(kind) && !wanted.IsPublic && _records.CanWrite(wanted);
        var audience = isShared ? wanted : Audience.PrivateTo(wanted.Owner);
        subject = subject[..Math.Min(subject.Length, RecordLimits.MaxOutcomeSubjectLength)];
        var empty = new OutcomeHistory(Self, audience, new OutcomeCounts { Kind = (int)kind, Subject = subject });

        // The view may still be loading.
        var known = FindSame(empty) ?? FindStored(empty) ?? empty;
        var next = change(known);
        if (next == known)
        {
            return false;
        }

        ScheduleSave();
        _unsaved[(empty.Slot, audience)] = next;
        Put(next);
        return true;
    }

    private async Task<Refusal?> PublishAsync()
    {
        var batches = _unsaved.Values.GroupBy(history => history.Audience).ToList();
        _unsaved.Clear();
        var refusals = await Task.WhenAll(batches.Select(batch => PublishBatchAsync([.. batch]))).ConfigureAwait(false);
        return refusals.FirstOrDefault(refusal => refusal is not null);
    }

    private async Task<Refusal?> PublishBatchAsync(List<OutcomeHistory> batch)
    {
        var lifetime = TimeSpan.FromDays(RecordLimits.OutcomeDays);
        var signed = batch.ConvertAll(history => _records.Sign(EnvelopeTypes.Outcomes, history.Wire.ToByteArray(), history.Audience, history.Slot, lifetime));
        var reply = await _records.PublishAsync(signed).ConfigureAwait(false);

        // Any other refusal would recur. Counts are totals, so the subject's next outcome includes them.
        if (reply.Refusal is { Code: ErrorCodes.JournalFailed } && !_feed.IsStopped)
        {
            ScheduleRetry(batch);
        }

        return reply.Refusal;
    }

    private void ScheduleRetry(List<OutcomeHistory> failed)
    {
        lock (_gate)
        {
            // A later outcome may have been saved meanwhile, and the failed counts must not replace it.
            foreach (var current in failed.Select(FindSame).OfType<OutcomeHistory>())
            {
                _unsaved.TryAdd((current.Slot, current.Audience), current);
            }

            _timer.Change(RetryDelay, Timeout.InfiniteTimeSpan);
        }
    }

    private Task ApplyAsync(RecordChanges changes, CancellationToken cancellationToken)
    {
        lock (_gate)
        {
            var removed = RemoveRecords(changes.Removed);
            foreach (var record in changes.Added)
            {
                if (OutcomeHistory.Read(record) is { } history)
                {
                    AddRecord(record.Id, history, removed);
                }
            }

            // Removed last, so that a reader never misses a history that is being replaced.
            foreach (var history in removed)
            {
                Change(history, all => all.Remove(history));
            }
        }

        return Task.CompletedTask;
    }

    private List<OutcomeHistory> RemoveRecords(IEnumerable<string> ids)
    {
        var removed = new List<OutcomeHistory>();
        foreach (var id in ids)
        {
            foreach (var known in _recordsByReporter.Values)
            {
                if (known.Remove(id, out var history))
                {
                    removed.Add(history);
                }
            }
        }

        return removed;
    }

    private void AddRecord(string id, OutcomeHistory history, List<OutcomeHistory> evicted)
    {
        if (!_recordsByReporter.TryGetValue(history.Reporter, out var known))
        {
            known = [];
            _recordsByReporter[history.Reporter] = known;
        }

        known[id] = history;
        Put(history);
        if (known.Count > RecordLimits.MaxOutcomeSubjects)
        {
            evicted.Add(known.GetAt(0).Value);
            known.RemoveAt(0);
        }
    }

    private void Put(OutcomeHistory history)
    {
        var earlier = FindSame(history);
        if (history.Reporter != Self || history.Wire.Revision >= (earlier?.Wire.Revision ?? 0))
        {
            Change(history, all => all.RemoveAll(other => IsSame(history, other)).Add(history));
            if (history.Kind == OutcomeKind.Worker && !history.Judgements.SequenceEqual(earlier?.Judgements ?? []))
            {
                WorkerRated?.Invoke();
            }
        }
    }

    private void Change(OutcomeHistory history, Func<ImmutableList<OutcomeHistory>, ImmutableList<OutcomeHistory>> change)
    {
        var key = (history.Kind, history.Subject);
        var histories = change(_subjects.GetValueOrDefault(key, []));
        _subjects[key] = histories;
        if (histories.IsEmpty)
        {
            _subjects.TryRemove(key, out _);
        }

        Interlocked.Add(ref _lessonVersion, history.Kind == OutcomeKind.Lesson ? 1 : 0);
    }

    private OutcomeHistory? FindSame(OutcomeHistory history) => Find(history.Kind, history.Subject).FirstOrDefault(other => IsSame(history, other));

    private OutcomeHistory? FindStored(OutcomeHistory history) =>
        _records.FindBySlot(history.Slot).Select(OutcomeHistory.Read).FirstOrDefault(stored => IsSame(history, stored));

    private static bool IsSame(OutcomeHistory one, OutcomeHistory? other) => one.Reporter == other?.Reporter && one.Audience == other.Audience;

    private Refusal? Report(Refusal? refusal)
    {
        if (refusal is not null)
        {
            LogFailed(_logger, refusal.Message);
        }

        return refusal;
    }

    [LoggerMessage(EventId = 3130, Level = LogLevel.Warning, Message = "Failed to save outcome counts. {Reason}")]
    private static partial void LogFailed(ILogger logger, string reason);

    private sealed record Weighing((DateOnly Day, string Owner, bool CountsErrors) Terms, (double Sum, double Count) Result);
}
