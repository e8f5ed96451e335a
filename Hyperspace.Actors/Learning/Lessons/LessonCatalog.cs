using System.Collections.Concurrent;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>A change of the <see cref="LessonCatalog"/>.</summary>
/// <param name="Upserted">The new and the changed entries.</param>
/// <param name="Removed">The IDs of the removed entries.</param>
internal sealed record CatalogChange(IReadOnlyList<CatalogEntry> Upserted, IReadOnlyList<string> Removed);

/// <summary>
/// A read model of the lessons and example runs of all task types. It contains the entries from this peer, its circles and its trusted peers. The catalog
/// is held in memory, and is filled only in the peer's leader process. This type is thread-safe.
/// </summary>
internal sealed class LessonCatalog
{
    private readonly Lock _gate = new();
    private readonly Dictionary<string, Dictionary<string, CatalogEntry>> _byTaskType = new(StringComparer.Ordinal);
    private readonly Dictionary<string, CatalogEntry> _byId = new(StringComparer.Ordinal);
    private readonly SortedSet<string> _ids = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, Playbook> _playbooks = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, long> _versions = new(StringComparer.Ordinal);
    private volatile Func<Task> _updateLessons = () => Task.CompletedTask;
    private volatile Func<Task> _updateRuns = () => Task.CompletedTask;
    private long _version;
    private Action<CatalogChange>? _observers;
    private volatile TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>A task that completes at the next change.</summary>
    public Task NextChange => _changed.Task;

    /// <summary>A counter that increases whenever a lesson or a playbook is added or changed.</summary>
    public long Version => Interlocked.Read(ref _version);

    /// <summary>The latest snapshots of the playbooks that have records.</summary>
    public IEnumerable<Playbook> Playbooks => _playbooks.Values;

    /// <summary>Waits until the catalog reflects all earlier writes and trust changes. Call this method before every read.</summary>
    public Task WaitUntilCurrentAsync(CancellationToken cancellationToken = default) =>
        Task.WhenAll(_updateLessons(), _updateRuns()).WaitAsync(cancellationToken);

    /// <summary>Waits until the lessons are current. The example runs may still be outdated.</summary>
    public Task WaitForLessonsAsync(CancellationToken cancellationToken) => _updateLessons().WaitAsync(cancellationToken);

    /// <summary>Returns the latest snapshot of a playbook, without a lock.</summary>
    public Playbook GetPlaybook(string taskType) => _playbooks.GetValueOrDefault(taskType) ?? new(taskType, []);

    /// <summary>Returns a counter that increases after each change of a task type's lessons or playbook.</summary>
    public long GetVersion(string taskType) => _versions.GetValueOrDefault(taskType);

    /// <summary>Applies a lesson's playbook. A scope that includes everything sees the stage that the lesson has for its own readers.</summary>
    public LessonInfo GetStaged(LessonInfo lesson, ProjectScope scope, IPeerDirectory directory) =>
        _playbooks.GetValueOrDefault(lesson.TaskType)?.Apply(lesson, scope.IsUnrestricted ? directory.GetReaderScope(lesson.Audience) : scope) ?? lesson;

    /// <summary>Replaces a snapshot. Only the playbook's curator calls this method.</summary>
    public void Publish(Playbook playbook)
    {
        _playbooks[playbook.TaskType] = playbook;
        if (playbook.Parts.Count == 0)
        {
            _playbooks.TryRemove(playbook.TaskType, out _);
        }

        Signal(hasLessons: true, [playbook.TaskType]);
    }

    /// <summary>Returns the task types that have entries.</summary>
    public IReadOnlyList<string> GetTaskTypes()
    {
        lock (_gate)
        {
            return [.. _byTaskType.Keys];
        }
    }

    /// <summary>Returns a snapshot of all entries, or of the entries of one task type.</summary>
    public IReadOnlyList<CatalogEntry> GetAll(string? taskType = null)
    {
        lock (_gate)
        {
            return taskType is null ? [.. _byTaskType.Values.SelectMany(entries => entries.Values)] : [.. GetEntries(taskType).Values];
        }
    }

    /// <summary>Returns the task type of the entry with an ID, or null if there is none.</summary>
    public string? FindTaskType(string id)
    {
        lock (_gate)
        {
            return _byId.GetValueOrDefault(id)?.TaskType;
        }
    }

    /// <summary>Returns the entries whose ID starts with a prefix.</summary>
    public IReadOnlyList<CatalogEntry> Find(string idPrefix)
    {
        lock (_gate)
        {
            if (_byId.TryGetValue(idPrefix, out var entry))
            {
                return [entry];
            }

            return [.. _ids.GetViewBetween(idPrefix, idPrefix + char.MaxValue).Select(id => _byId[id])];
        }
    }

    /// <summary>Passes the current entries, and then every change, to an observer. The observer runs under the catalog's lock and must not block.</summary>
    public void Observe(Action<CatalogChange> observer)
    {
        lock (_gate)
        {
            observer(new CatalogChange(GetAll(), []));
            _observers += observer;
        }
    }

    /// <summary>Applies a change. Observers receive only the entries whose content has changed.</summary>
    public void Apply(CatalogChange change)
    {
        lock (_gate)
        {
            var upserted = change.Upserted.Where(entry => entry != _byId.GetValueOrDefault(entry.Id)).ToList();
            var removed = change.Removed.Distinct().Where(_byId.ContainsKey).ToList();
            var taskTypes = removed.Select(id => _byId[id]).Concat(upserted).OfType<LessonEntry>().Select(entry => entry.TaskType).Distinct().ToList();
            foreach (var id in removed)
            {
                Remove(_byId[id]);
            }

            foreach (var entry in upserted)
            {
                Upsert(entry);
            }

            if (upserted.Count > 0 || removed.Count > 0)
            {
                _observers?.Invoke(new CatalogChange(upserted, removed));
                Signal(upserted.Exists(entry => entry is LessonEntry), taskTypes);
            }
        }
    }

    /// <summary>Sets the functions that bring the catalog up to date.</summary>
    internal void SetUpdaters(Func<Task> updateLessons, Func<Task> updateRuns)
    {
        _updateLessons = updateLessons;
        _updateRuns = updateRuns;
    }

    private void Signal(bool hasLessons, List<string> taskTypes)
    {
        Interlocked.Add(ref _version, hasLessons ? 1 : 0);
        Interlocked.Exchange(ref _changed, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();

        // Last, so that a reader of the new version finds no outdated cache.
        taskTypes.ForEach(taskType => _versions.AddOrUpdate(taskType, 1, (_, version) => version + 1));
    }

    private void Upsert(CatalogEntry entry)
    {
        var entries = GetEntries(entry.TaskType);
        entries[entry.Id] = entry;
        _byTaskType[entry.TaskType] = entries;
        _byId[entry.Id] = entry;
        _ids.Add(entry.Id);
    }

    private void Remove(CatalogEntry entry)
    {
        _ids.Remove(entry.Id);
        _byId.Remove(entry.Id);
        var entries = _byTaskType[entry.TaskType];
        entries.Remove(entry.Id);
        if (entries.Count == 0)
        {
            _byTaskType.Remove(entry.TaskType);
        }
    }

    private Dictionary<string, CatalogEntry> GetEntries(string taskType) => _byTaskType.GetValueOrDefault(taskType) ?? [];
}
