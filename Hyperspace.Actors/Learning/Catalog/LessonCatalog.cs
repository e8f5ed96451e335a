namespace Hyperspace.Actors.Learning.Catalog;

/// <summary>A change of the <see cref="LessonCatalog"/>.</summary>
/// <param name="Upserted">The new and the changed entries.</param>
/// <param name="Removed">The IDs of the removed entries.</param>
public sealed record CatalogChange(IReadOnlyList<CatalogEntry> Upserted, IReadOnlyList<string> Removed);

/// <summary>
/// A read model of the lessons and example runs of all task types. It contains the entries from this peer, its circles and its trusted peers. The playbooks
/// remain the source of truth. The catalog is filled only in the peer's leader process. This type is thread-safe.
/// </summary>
public sealed class LessonCatalog
{
    private readonly Lock _gate = new();
    private readonly Dictionary<string, Dictionary<string, CatalogEntry>> _byTaskType = new(StringComparer.Ordinal);

    // Both collections include the aliases of lessons.
    private readonly Dictionary<string, CatalogEntry> _byId = new(StringComparer.Ordinal);
    private readonly SortedSet<string> _ids = new(StringComparer.Ordinal);
    private volatile Func<Task> _update = () => Task.CompletedTask;
    private Action<CatalogChange>? _observers;
    private int _count;

    /// <summary>
    /// Waits until the catalog reflects all earlier writes and trust changes. Call this method before every read. It returns after at most
    /// <see cref="CatalogLimits.MaxWait"/>, and does not fail if a task type cannot be read.
    /// </summary>
    public Task WaitUntilCurrentAsync(CancellationToken cancellationToken = default) => _update().WaitAsync(cancellationToken);

    /// <summary>Returns a snapshot of all entries, or of the entries of one task type.</summary>
    public IReadOnlyList<CatalogEntry> GetAll(string? taskType = null)
    {
        lock (_gate)
        {
            return taskType is null ? [.. _byTaskType.Values.SelectMany(entries => entries.Values)] : [.. GetEntries(taskType).Values];
        }
    }

    /// <summary>Returns the entries whose ID, or one of whose aliases, starts with a prefix.</summary>
    public IReadOnlyList<CatalogEntry> Find(string idPrefix)
    {
        lock (_gate)
        {
            return _byId.TryGetValue(idPrefix, out var entry)
                ? [entry]
                : [.. _ids.GetViewBetween(idPrefix, idPrefix + char.MaxValue).Select(id => _byId[id]).DistinctBy(found => found.Id)];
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

    /// <summary>Replaces the entries of a task type and returns the change. Observers are notified only if an entry has changed.</summary>
    public CatalogChange Replace(string taskType, IEnumerable<CatalogEntry> entries)
    {
        var next = entries.ToDictionary(entry => entry.Id, StringComparer.Ordinal);
        lock (_gate)
        {
            var previous = GetEntries(taskType);
            var change = new CatalogChange(
                [.. next.Values.Where(entry => entry != previous.GetValueOrDefault(entry.Id))],
                [.. previous.Keys.Where(id => !next.ContainsKey(id))]
            );
            _count += next.Count - previous.Count;
            foreach (var id in change.Removed.Concat(change.Upserted.Select(entry => entry.Id)))
            {
                foreach (var key in previous.Remove(id, out var old) ? GetIds(old) : [])
                {
                    _byId.Remove(key);
                    _ids.Remove(key);
                }
            }

            // Unchanged entries keep their instances, which observers also hold.
            foreach (var entry in change.Upserted)
            {
                previous[entry.Id] = entry;
                foreach (var key in GetIds(entry))
                {
                    _byId[key] = entry;
                    _ids.Add(key);
                }
            }

            _byTaskType[taskType] = previous;
            if (previous.Count == 0)
            {
                _byTaskType.Remove(taskType);
            }

            if (change.Upserted.Count + change.Removed.Count > 0)
            {
                _observers?.Invoke(change);
            }

            return change;
        }
    }

    /// <summary>Sets the function that brings the catalog up to date.</summary>
    internal void SetUpdater(Func<Task> update) => _update = update;

    /// <summary>Removes the entries of a task type that do not satisfy a predicate.</summary>
    internal void Retain(string taskType, Func<CatalogEntry, bool> isRetained)
    {
        lock (_gate)
        {
            Replace(taskType, GetEntries(taskType).Values.Where(isRetained));
        }
    }

    /// <summary>
    /// Removes whole task types until the catalog is within a size limit, starting with the task type that has gone longest without a new entry. Returns
    /// the removed task types.
    /// </summary>
    internal IReadOnlyList<string> TrimTo(int maxEntries)
    {
        var removed = new List<string>();
        lock (_gate)
        {
            while (_count > maxEntries)
            {
                removed.Add(_byTaskType.MinBy(taskType => taskType.Value.Values.Max(entry => entry.CreatedAt)).Key);
                Replace(removed[^1], []);
            }
        }

        return removed;
    }

    private Dictionary<string, CatalogEntry> GetEntries(string taskType) => _byTaskType.GetValueOrDefault(taskType) ?? [];

    private static string[] GetIds(CatalogEntry entry) => entry is LessonEntry lesson ? [entry.Id, .. lesson.Aliases] : [entry.Id];
}
