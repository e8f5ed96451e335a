using System.Collections.Immutable;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>A record that an author has signed about a bullet, which is one lesson in a playbook.</summary>
internal interface IBulletRecord
{
    /// <summary>The author's peer id.</summary>
    string Author { get; }

    /// <summary>The bullet's id.</summary>
    string BulletId { get; }

    /// <summary>The key that identifies the record among its author's records. A pool holds at most one record per author and key.</summary>
    string Key => BulletId;
}

/// <summary>
/// A bounded set that holds at most one record for each combination of author and playbook lesson. If two records have the same author and lesson, the
/// higher-ranked one is kept. If the records hold counters that only grow, the newer record always ranks higher. The number of records per author is also
/// limited. When the set is full, every author's best record takes priority over any author's second-best. The result is the same regardless of arrival order
/// or duplicates, because adding a record never improves the rank of another.
/// </summary>
internal sealed class AuthorPool<T>
    where T : class, IBulletRecord
{
    private readonly Rules _rules;
    private readonly ImmutableDictionary<(string Author, string Key), T> _records;
    private readonly ImmutableDictionary<string, ImmutableSortedSet<T>> _byAuthor;

    private AuthorPool(Rules rules, ImmutableDictionary<(string Author, string Key), T> records, ImmutableDictionary<string, ImmutableSortedSet<T>> byAuthor) =>
        (_rules, _records, _byAuthor) = (rules, records, byAuthor);

    /// <summary>The records, in no particular order.</summary>
    public IEnumerable<T> Records => _byAuthor.Values.SelectMany(records => records);

    /// <summary>The number of records that can be added before a record is evicted.</summary>
    public int RemainingCapacity => _rules.Limit - _records.Count;

    /// <summary>Creates an empty pool.</summary>
    /// <param name="limit">The maximum number of records.</param>
    /// <param name="maxPerAuthor">The maximum number of records per author.</param>
    /// <param name="bestFirst">A total order that puts the best record first.</param>
    /// <param name="keptFirst">A total order that puts the record to evict last, or null to use <paramref name="bestFirst"/>.</param>
    public static AuthorPool<T> Empty(int limit, int maxPerAuthor, IComparer<T> bestFirst, IComparer<T>? keptFirst = null) =>
        new(new Rules(limit, maxPerAuthor, bestFirst, keptFirst ?? bestFirst), [], []);

    /// <summary>Returns an author's record with the given <see cref="IBulletRecord.Key"/>, or null if there is none.</summary>
    public T? Find(string author, string key) => _records.GetValueOrDefault((author, key));

    /// <summary>
    /// Merges a record. Returns the same instance if the record is already known, or if the set is full and the record ranks too low to keep.
    /// </summary>
    /// <param name="record">The record.</param>
    /// <param name="selectEvicted">
    /// Selects the record to evict from the author's ordered records when the set is full. If null, the lowest-ranked record is evicted.
    /// </param>
    public AuthorPool<T> Merge(T record, Func<IReadOnlyCollection<T>, T>? selectEvicted = null)
    {
        var known = Find(record.Author, record.Key);
        if (known is not null && _rules.BestFirst.Compare(known, record) <= 0)
        {
            return this;
        }

        var merged = (known is null ? this : Remove(known)).Add(record);
        var authorRecords = merged._byAuthor[record.Author];
        var evicted =
            authorRecords.Count > _rules.MaxPerAuthor ? authorRecords.Max
            : merged.RemainingCapacity < 0 ? selectEvicted?.Invoke(authorRecords) ?? merged.FindLast()
            : null;
        return evicted is null ? merged
            : ReferenceEquals(evicted, record) ? this
            : merged.Remove(evicted);
    }

    private T FindLast()
    {
        var largest = _byAuthor.Values.Max(records => records.Count);
        return _byAuthor.Values.Where(records => records.Count == largest).Select(records => records.Max!).Max(_rules.RetentionOrder)!;
    }

    private AuthorPool<T> Add(T record)
    {
        var records = _byAuthor.GetValueOrDefault(record.Author) ?? ImmutableSortedSet.Create(_rules.RetentionOrder);
        return new(_rules, _records.Add((record.Author, record.Key), record), _byAuthor.SetItem(record.Author, records.Add(record)));
    }

    private AuthorPool<T> Remove(T record)
    {
        var rest = _byAuthor[record.Author].Remove(record);
        return new(
            _rules,
            _records.Remove((record.Author, record.Key)),
            rest.IsEmpty ? _byAuthor.Remove(record.Author) : _byAuthor.SetItem(record.Author, rest)
        );
    }

    private sealed record Rules(int Limit, int MaxPerAuthor, IComparer<T> BestFirst, IComparer<T> RetentionOrder);
}
