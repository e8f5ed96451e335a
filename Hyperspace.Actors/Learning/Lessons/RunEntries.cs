using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Common;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>
/// Supplies the <see cref="LessonCatalog"/> with example runs. They depend on all runs of a task type, so they are computed for a changed
/// task type when they are next read. This type is thread-safe.
/// </summary>
internal sealed class RunEntries
{
    private const long Unknown = -1;

    private readonly Lock _gate = new();
    private readonly TrajectoryServices _services;
    private readonly LessonCatalog _catalog;
    private readonly ILogger _log;
    private readonly HashSet<string> _stale = [];
    private readonly HashSet<string> _trustDependent = [];
    private readonly Dictionary<string, List<string>> _entryIds = [];

    // Agents mostly stay with one task type, whose runs therefore need not be loaded again for every new run.
    private Recent? _recent;
    private Task _lastTurn = Task.CompletedTask;
    private long _trustVersion = Unknown;

    public RunEntries(TrajectoryServices services, LessonCatalog catalog, ILogger log)
    {
        _services = services;
        _catalog = catalog;
        _log = log;
        services.Store.Changed += OnChanged;
    }

    /// <summary>Updates the entries of all task types. Waits for at most <see cref="CatalogLimits.MaxWait"/>, and logs a failure.</summary>
    public async Task UpdateAsync() =>
        await UpdateStaleAsync().WaitAsync(CatalogLimits.MaxWait, _services.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private void OnChanged(RunChanges changes)
    {
        var trusted = changes.Added.Where(_services.Access.IsTrusted).ToList();
        lock (_gate)
        {
            var recent = _recent?.TaskType == changes.TaskType ? _recent : null;
            var hasLostRuns = changes.Removed.Exists(id => recent is null || recent.MayContain(id));
            if (trusted.Count > 0 || hasLostRuns)
            {
                _stale.Add(changes.TaskType);
            }

            if (changes.Added.Exists(DependsOnTrust))
            {
                _trustDependent.Add(changes.TaskType);
            }

            recent?.Added.AddRange(trusted);
            if (recent is not null && (hasLostRuns || recent.Added.Count > CatalogLimits.MaxRunsPerTaskType))
            {
                _recent = null;
            }
        }
    }

    private bool DependsOnTrust(StoredTrajectory run) => !_services.Access.IsTrusted(run) || run.Audience.IsPublic || run.Providers.Count > 0;

    private async Task UpdateStaleAsync()
    {
        try
        {
            List<string> stale = [];
            await RunInTurnAsync(async () => stale = await ListStaleAsync().ConfigureAwait(false)).ConfigureAwait(false);
            foreach (var taskType in stale)
            {
                await RunInTurnAsync(() => RefreshAsync(taskType)).ConfigureAwait(false);
            }
        }
        catch (Exception e)
        {
            Volatile.Write(ref _trustVersion, Unknown);
            _log.Log(
                e is ObjectDisposedException ? LogLevel.Debug : LogLevel.Warning,
                "Failed to read the stored runs. The next search retries: {Reason}",
                e.Message
            );
        }
    }

    private Task RunInTurnAsync(Func<Task> step)
    {
        lock (_gate)
        {
            _lastTurn = _lastTurn.ContinueWith(_ => step(), TaskScheduler.Default).Unwrap();
            return _lastTurn;
        }
    }

    private async Task<List<string>> ListStaleAsync()
    {
        await _services.Store.WaitAsync().ConfigureAwait(false);
        var version = _services.Access.Directory.Version;
        var previous = Interlocked.Exchange(ref _trustVersion, version);
        var stored = previous == Unknown ? await _services.Store.GetTaskTypesAsync().ConfigureAwait(false) : [];
        lock (_gate)
        {
            if (previous != version)
            {
                _stale.UnionWith(stored.Concat(previous == Unknown ? _entryIds.Keys : _trustDependent));
                _recent = null;
            }

            return [.. _stale];
        }
    }

    private async Task RefreshAsync(string taskType)
    {
        Recent recent;
        lock (_gate)
        {
            if (!_stale.Remove(taskType))
            {
                return;
            }

            if (_recent?.TaskType != taskType)
            {
                _recent = new Recent(taskType);
            }

            recent = _recent;
        }

        var envelopes = recent.Runs is null ? await _services.Store.LoadAsync(taskType, TrajectoryLimits.Default).ConfigureAwait(false) : [];
        var loaded = envelopes.Select(StoredTrajectory.Read).OfType<StoredTrajectory>().ToList();
        lock (_gate)
        {
            if (loaded.Exists(DependsOnTrust))
            {
                _trustDependent.Add(taskType);
            }

            recent.Runs ??= TrajectoryState.Empty(_services.Identity.PeerId.ToString(), TrajectoryLimits.Default);
            recent.Runs = recent.Runs.AddRange([.. loaded.Where(_services.Access.IsTrusted), .. recent.Added]);
            recent.Added.Clear();
        }

        SetEntries(taskType, _services.Access.SelectTrusted(recent.Runs.BestFirst));
    }

    private void SetEntries(string taskType, IReadOnlyList<StoredTrajectory> runs)
    {
        var examples = runs.Where(run => run is { IsExemplar: true, HasInput: true }).DistinctBy(run => (run.Goal, run.Audience.Owner));
        var entries = examples.Take(CatalogLimits.MaxRunsPerTaskType).Select(stored => CreateEntry(taskType, stored)).ToList();
        var previous = _entryIds.GetValueOrDefault(taskType) ?? [];
        _entryIds[taskType] = entries.ConvertAll(entry => entry.Id);
        _catalog.Apply(new CatalogChange([.. entries], [.. previous.Except(_entryIds[taskType])]));
    }

    private static RunEntry CreateEntry(string taskType, StoredTrajectory stored)
    {
        var run = stored.Parse();
        var text = Truncation.ToBytes(run.Input, CatalogLimits.MaxRunTextBytes);
        return new RunEntry(stored.Id, taskType, text, stored.Author, stored.Audience, SignedLesson.ToDate(run.RecordedMs), stored.Reward);
    }

    private sealed record Recent(string TaskType)
    {
        public TrajectoryState? Runs { get; set; }

        public List<StoredTrajectory> Added { get; } = [];

        public bool MayContain(string id) => Runs is null || Runs.Find(id) is not null || Added.Exists(run => run.Id == id);
    }
}
