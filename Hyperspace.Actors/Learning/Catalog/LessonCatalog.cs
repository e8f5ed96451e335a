namespace Hyperspace.Actors.Learning.Catalog;

/// <summary>A change of the <see cref="LessonCatalog"/>.</summary>
/// <param name="Upserted">The new and the changed entries.</param>
/// <param name="Removed">The IDs of the removed entries.</param>
public sealed record CatalogChange(IReadOnlyList<CatalogEntry> Upserted, IReadOnlyList<string> Removed);

/// <summary>
/// A read model of the lessons and example runs of all task types that come from this peer, its circles and its trusted peers. The playbooks remain the source
/// of truth. The catalog is filled only in the peer's leader process. This type is thread-safe.
/// </summary>
public sealed class LessonCatalog
{
    private readonly Lock _gate = new();
    private readonly Dictionary<string, Dictionary<string, CatalogEntry>> _byTaskType = new(StringComparer.Ordinal);
    private readonly Dictionary<string, CatalogEntry> _byId = new(StringComparer.Ordinal);
    private Action<CatalogChange>? _observers;

    /// <summary>Returns a snapshot of all entries.</summary>
    public IReadOnlyList<CatalogEntry> GetAll()
    {
        lock (_gate)
        {
            return [.. _byId.Values];
        }
    }

    /// <summary>Returns the entries whose ID starts with a prefix.</summary>
    public IReadOnlyList<CatalogEntry> Find(string idPrefix)
    {
        lock (_gate)
        {
            return _byId.TryGetValue(idPrefix, out var entry) ? [entry] : [.. _byId.Values.Where(e => e.Id.StartsWith(idPrefix, StringComparison.Ordinal))];
        }
    }

    /// <summary>Passes the current entries, and then every change, to an observer. The observer runs under the catalog's lock and must not block.</summary>
    public void Observe(Action<CatalogChange> observer)
    {
        lock (_gate)
        {
            observer(new CatalogChange([.. _byId.Values], []));
            _observers += observer;
        }
    }

    /// <summary>Replaces the entries of a task type.</summary>
    public void Replace(string taskType, IEnumerable<CatalogEntry> entries)
    {
        var next = entries.ToDictionary(entry => entry.Id, StringComparer.Ordinal);
        lock (_gate)
        {
            var previous = _byTaskType.GetValueOrDefault(taskType) ?? [];
            var change = new CatalogChange(
                [.. next.Values.Where(entry => entry != previous.GetValueOrDefault(entry.Id))],
                [.. previous.Keys.Where(id => !next.ContainsKey(id))]
            );
            _byTaskType[taskType] = next;
            foreach (var id in change.Removed)
            {
                _byId.Remove(id);
            }

            foreach (var entry in change.Upserted)
            {
                _byId[entry.Id] = entry;
            }

            _observers?.Invoke(change);
        }
    }
}
