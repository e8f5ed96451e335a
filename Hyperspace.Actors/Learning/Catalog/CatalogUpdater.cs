using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Access;
using Hyperspace.Contracts.Circles;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Learning.Catalog;

/// <summary>The current catalog entries of a task type.</summary>
/// <param name="Entries">The trusted lessons and example runs.</param>
/// <param name="SequenceNr">The sequence number of the playbook's last event.</param>
/// <param name="Peers">The authors and tool providers whose trust affects the entries.</param>
/// <param name="Circles">The IDs of the circles from which the task type has records.</param>
internal sealed record TaskTypeEntries(IReadOnlyList<CatalogEntry> Entries, long SequenceNr, IReadOnlyList<string> Peers, IReadOnlyList<string> Circles);

/// <summary>The source of truth from which the catalog is built.</summary>
internal interface ICatalogSources
{
    /// <summary>Returns the last sequence number of every playbook, by task type, without activating a task type.</summary>
    IReadOnlyDictionary<string, long> GetSequenceNumbers();

    /// <summary>Returns a checksum of the trusted runs of a task type, or of each task type if the argument is null. Activates no task type.</summary>
    Task<IReadOnlyDictionary<string, long>> GetRunChecksumsAsync(string? taskType);

    /// <summary>Activates a task type and returns its entries.</summary>
    Task<TaskTypeEntries> ReadAsync(string taskType, CancellationToken cancellationToken);
}

/// <summary>
/// Keeps the <see cref="LessonCatalog"/> current. A write only marks its task type as stale. Stale task types are read again before the next search, or
/// after <see cref="UpdateDelay"/>. Each row of the disk cache is checked against its source before use. After a crash, a failover or a restore, only the
/// changed task types are therefore read again. This type is thread-safe.
/// </summary>
internal sealed class CatalogUpdater : IAsyncDisposable
{
    /// <summary>The delay before changes are applied to the catalog, unless a read needs them sooner.</summary>
    public static readonly TimeSpan UpdateDelay = TimeSpan.FromSeconds(5);

    /// <summary>The time after which a failed update is retried.</summary>
    public static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(30);

    // The key of the job that compares all task types with their sources. No task type is empty.
    private const string CheckAll = "";

    private const int MaxConcurrentReads = 8;

    // Less than MaxConcurrentReads, so that a long rebuild does not delay new lessons.
    private const int MaxConcurrentRebuilds = 2;

    private readonly LessonCatalog _catalog;
    private readonly CatalogCache _cache;
    private readonly ICatalogSources _sources;
    private readonly IPeerDirectory _directory;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly ITimer _timer;
    private readonly Lock _gate = new();
    private readonly SemaphoreSlim _reads = new(MaxConcurrentReads);
    private readonly CancellationTokenSource _stopped = new();
    private readonly Dictionary<string, Job> _jobs = new(StringComparer.Ordinal);
    private readonly Dictionary<string, CatalogSource> _applied = new(StringComparer.Ordinal);
    private IReadOnlyList<string>? _playbooksAtStart;
    private long _trustVersion = -1;
    private bool _isTimerSet;
    private bool _isStopped;

    public CatalogUpdater(LessonCatalog catalog, CatalogCache cache, ICatalogSources sources, IPeerDirectory directory, TimeProvider time, ILogger log)
    {
        (_catalog, _cache, _sources, _directory, _time, _log) = (catalog, cache, sources, directory, time, log);
        _timer = time.CreateTimer(_ => OnTimer(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        catalog.SetUpdater(UpdateAsync);
        directory.Changed += ScheduleUpdate;
        ScheduleUpdate();
    }

    /// <summary>Marks a task type as stale. Call this method before the write is confirmed, so that the writer's next read includes it.</summary>
    public void Invalidate(string taskType)
    {
        lock (_gate)
        {
            var job = GetJob(taskType);
            (job.IsDue, job.FailedAt, job.IsAwaited) = (true, null, true);
            ScheduleUpdate();
        }
    }

    public async ValueTask DisposeAsync()
    {
        Task running;
        lock (_gate)
        {
            _isStopped = true;
            running = Task.WhenAll(_jobs.Values.Select(job => job.Completion));
        }

        _directory.Changed -= ScheduleUpdate;
        await _timer.DisposeAsync().ConfigureAwait(false);
        await _stopped.CancelAsync().ConfigureAwait(false);
        await running.ConfigureAwait(false);
        List<string> stale;
        lock (_gate)
        {
            stale = [.. _jobs.Keys.Where(key => key != CheckAll)];
        }

        // Stale rows may contain retracted text.
        UseCache(() => _cache.Delete(stale));
        _cache.Dispose();
        _reads.Dispose();
        _stopped.Dispose();
    }

    private void ScheduleUpdate()
    {
        lock (_gate)
        {
            if (!_isTimerSet && !_isStopped)
            {
                _isTimerSet = true;
                _timer.Change(UpdateDelay, Timeout.InfiniteTimeSpan);
            }
        }
    }

    private void OnTimer()
    {
        lock (_gate)
        {
            _isTimerSet = false;
            _ = UpdateAsync();
        }
    }

    /// <summary>Starts all due jobs. The task completes when every job has finished or has used up its <see cref="CatalogLimits.MaxWait"/>.</summary>
    private Task UpdateAsync()
    {
        lock (_gate)
        {
            if (_directory.Version is var version && version != _trustVersion)
            {
                _trustVersion = version;
                RemoveUntrusted();
                var check = GetJob(CheckAll);
                (check.IsDue, check.IsAwaited) = (true, true);
            }

            foreach (var (key, job) in _jobs.Where(job => job.Value.IsDue))
            {
                Start(key, job);
            }

            return _jobs.Count == 0 ? Task.CompletedTask : Task.WhenAll(_jobs.Values.Where(job => job.IsAwaited).Select(job => job.Deadline));
        }
    }

    // A block must take effect even if the task type cannot be read.
    private void RemoveUntrusted()
    {
        foreach (var (taskType, source) in _applied.Where(applied => applied.Value.Trust != HashTrust(applied.Value)))
        {
            _catalog.Retain(taskType, entry => _directory.IsTrusted(entry.Author, entry.Audience));

            // The entries no longer match their source, even if the trust is restored.
            source.Trust = "";
        }
    }

    private Job GetJob(string key) => _jobs.TryGetValue(key, out var job) ? job : _jobs[key] = new Job();

    private void Start(string key, Job job)
    {
        if (job.FailedAt is { } failedAt && _time.GetElapsedTime(failedAt) < RetryDelay)
        {
            ScheduleUpdate();
        }
        else if (!job.IsQueued && !_isStopped)
        {
            var previous = job.Completion;
            job.IsQueued = true;
            job.Completion = Task.Run(() => RunAsync(key, job, previous));
            job.Deadline = WaitAtMostAsync(job.Completion);
        }

        async Task WaitAtMostAsync(Task task) => await task.WaitAsync(CatalogLimits.MaxWait, _time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task RunAsync(string key, Job job, Task previous)
    {
        await previous.ConfigureAwait(false);
        lock (_gate)
        {
            (job.IsQueued, job.IsDue) = (false, false);
        }

        try
        {
            await (key == CheckAll ? CheckAllAsync() : RefreshAsync(key)).ConfigureAwait(false);
            lock (_gate)
            {
                job.FailedAt = null;
                if (job is { IsDue: false, IsQueued: false })
                {
                    _jobs.Remove(key);
                }
            }
        }
        catch (OperationCanceledException) when (_stopped.IsCancellationRequested)
        {
            // The task type stays stale, and the next start reads it again.
        }
        catch (Exception e)
        {
            _log.LogWarning(
                "Failed to read the lessons of {TaskType}, so searches may miss them. Retrying in {Seconds} seconds: {Reason}",
                key == CheckAll ? "the stored task types" : $"task type {key}",
                RetryDelay.TotalSeconds,
                e.Message
            );
            lock (_gate)
            {
                (job.IsDue, job.FailedAt, job.IsAwaited) = (true, _time.GetTimestamp(), false);
                ScheduleUpdate();
            }
        }
    }

    /// <summary>Loads the cache on first use, then reads every task type whose entries do not match their source.</summary>
    private async Task CheckAllAsync()
    {
        var runs = await _sources.GetRunChecksumsAsync(null).ConfigureAwait(false);
        _playbooksAtStart ??= LoadCache(runs);
        List<string> stale;
        lock (_gate)
        {
            stale =
            [
                .. _playbooksAtStart
                    .Union(runs.Keys)
                    .Union(_applied.Keys)
                    .Where(taskType => !_applied.TryGetValue(taskType, out var source) || !IsCurrent(source, runs.GetValueOrDefault(taskType))),
            ];
        }

        var options = new ParallelOptions { MaxDegreeOfParallelism = MaxConcurrentRebuilds, CancellationToken = _stopped.Token };
        await Parallel.ForEachAsync(stale, options, (taskType, _) => new ValueTask(Rebuild(taskType))).ConfigureAwait(false);

        Task Rebuild(string taskType)
        {
            lock (_gate)
            {
                var job = GetJob(taskType);
                job.IsDue = true;
                Start(taskType, job);
                return job.Completion;
            }
        }
    }

    /// <summary>Adds the valid rows of the cache to the catalog. Returns the task types that have a playbook.</summary>
    private List<string> LoadCache(IReadOnlyDictionary<string, long> runs)
    {
        var playbooks = _sources.GetSequenceNumbers();
        UseCache(() => _cache.Load(Accept));
        return [.. playbooks.Keys];

        bool Accept(string taskType, CatalogSource source, IReadOnlyList<CatalogEntry> entries)
        {
            _stopped.Token.ThrowIfCancellationRequested();
            lock (_gate)
            {
                var isValid = source.SequenceNr == playbooks.GetValueOrDefault(taskType) && IsCurrent(source, runs.GetValueOrDefault(taskType));
                if (isValid && !_applied.ContainsKey(taskType))
                {
                    Apply(taskType, source, entries);
                }

                return _applied.ContainsKey(taskType);
            }
        }
    }

    private async Task RefreshAsync(string taskType)
    {
        await _reads.WaitAsync(_stopped.Token).ConfigureAwait(false);
        try
        {
            while (!await TryRefreshAsync(taskType).ConfigureAwait(false))
            {
                _stopped.Token.ThrowIfCancellationRequested();
            }
        }
        finally
        {
            _reads.Release();
        }
    }

    /// <summary>Reads a task type and replaces its entries. Returns false if the trust settings changed in the meantime.</summary>
    private async Task<bool> TryRefreshAsync(string taskType)
    {
        // The checksum is read first, so that it never covers a run that is stored after the entries were built.
        var version = _directory.Version;
        var runs = await _sources.GetRunChecksumsAsync(taskType).ConfigureAwait(false);
        var current = await _sources.ReadAsync(taskType, _stopped.Token).ConfigureAwait(false);
        var source = new CatalogSource
        {
            SequenceNr = current.SequenceNr,
            RunsChecksum = runs.GetValueOrDefault(taskType),
            Peers = { current.Peers },
            Circles = { current.Circles },
        };
        source.Trust = HashTrust(source);
        bool mayHaveRemoved;
        lock (_gate)
        {
            if (version != _directory.Version)
            {
                return false;
            }

            mayHaveRemoved = Apply(taskType, source.Clone(), current.Entries);
        }

        UseCache(() => _cache.Save(taskType, source, current.Entries, mayHaveRemoved));
        return true;
    }

    /// <summary>Replaces the entries of a task type. Returns whether the cache may hold entries that were removed.</summary>
    private bool Apply(string taskType, CatalogSource source, IReadOnlyList<CatalogEntry> entries)
    {
        // The cached row can have entries that the catalog lacks: before the cache is loaded, and after RemoveUntrusted.
        var isRowUnknown = _applied.TryGetValue(taskType, out var previous) ? previous.Trust.Length == 0 : _playbooksAtStart is null;
        _applied[taskType] = source;
        var change = _catalog.Replace(taskType, entries);
        foreach (var evicted in _catalog.TrimTo(CatalogLimits.MaxEntries))
        {
            _log.LogWarning(
                "Searches omit task type {TaskType}, because the catalog has reached its maximum of {Max} lessons and runs. Delete unused lessons.",
                evicted,
                CatalogLimits.MaxEntries
            );
        }

        return isRowUnknown || change.Removed.Count > 0;
    }

    private bool IsCurrent(CatalogSource source, long runsChecksum) => source.RunsChecksum == runsChecksum && source.Trust == HashTrust(source);

    private string HashTrust(CatalogSource source)
    {
        var peers = source.Peers.Select(peer => _directory.GetRelation(peer).ToString());
        var circles = source.Circles.Select(id => _directory.FindCircle(Audience.ForCircle(id))?.Id);

        // A review also covers the public lessons of members, so it can apply to a task type that has no records of the circle.
        var reviews = _directory
            .Circles.Where(circle => circle.ReviewSinceMs is not null || source.Circles.Contains(circle.Id))
            .SelectMany(circle => source.Peers.Select(peer => $"{circle.ReviewSinceMs} {circle.Members.Contains(peer)} {circle.Reviewers.Contains(peer)}"));
        return Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(string.Join('\n', peers.Concat(circles).Concat(reviews)))), 0, 16);
    }

    // The catalog works without its cache.
    private void UseCache(Action action)
    {
        try
        {
            action();
        }
        catch (Exception e) when (e is SqliteException or IOException or UnauthorizedAccessException)
        {
            _log.LogWarning("Failed to access {File}, so the next start will be slower. Check the disk: {Reason}", CatalogCache.FileName, e.Message);
        }
    }

    /// <summary>The pending work for one key. At most one run is in flight and one is queued behind it.</summary>
    private sealed class Job
    {
        public bool IsDue { get; set; }

        public bool IsQueued { get; set; }

        /// <summary>
        /// Whether readers wait for the job. False for a retry. Also false for a rebuild, because readers already wait for the check of all task types that
        /// started it.
        /// </summary>
        public bool IsAwaited { get; set; }

        public long? FailedAt { get; set; }

        public Task Completion { get; set; } = Task.CompletedTask;

        /// <summary>
        /// The task that readers wait for. All readers share this deadline, so a task type that hangs delays reads only until the deadline expires.
        /// </summary>
        public Task Deadline { get; set; } = Task.CompletedTask;
    }
}
