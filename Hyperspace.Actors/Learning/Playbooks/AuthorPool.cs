using System.Collections.Immutable;
using Hyperspace.Actors.Replication;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>A record that an author has signed about a bullet, which is one lesson in a playbook.</summary>
internal interface IBulletRecord
{
    /// <summary>The author's peer id.</summary>
    string Author { get; }

    /// <summary>The bullet's id.</summary>
    string BulletId { get; }

    /// <summary>The key under which a pool holds at most one of the author's records.</summary>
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
    private readonly int _limit;
    private readonly int _maxPerAuthor;
    private readonly IComparer<T> _bestFirst;
    private readonly ImmutableDictionary<(string Author, string Key), T> _records;

    private AuthorPool(int limit, int maxPerAuthor, IComparer<T> bestFirst, ImmutableDictionary<(string Author, string Key), T> records)
    {
        _limit = limit;
        _maxPerAuthor = maxPerAuthor;
        _bestFirst = bestFirst;
        _records = records;
    }

    /// <summary>The records, in no particular order.</summary>
    public IEnumerable<T> Records => _records.Values;

    /// <summary>The number of records that can be added before a record is evicted.</summary>
    public int RemainingCapacity => _limit - _records.Count;

    /// <summary>Creates an empty pool.</summary>
    /// <param name="limit">The maximum number of records.</param>
    /// <param name="maxPerAuthor">The maximum number of records per author.</param>
    /// <param name="bestFirst">A total order that puts the best record first.</param>
    public static AuthorPool<T> Empty(int limit, int maxPerAuthor, IComparer<T> bestFirst) =>
        new(limit, maxPerAuthor, bestFirst, ImmutableDictionary<(string Author, string Key), T>.Empty);

    /// <summary>Returns an author's record with the given <see cref="IBulletRecord.Key"/>, or null if there is none.</summary>
    public T? Find(string author, string key) => _records.GetValueOrDefault((author, key));

    /// <summary>
    /// Merges a record. Returns the same instance if the record is already known, or if the set is full and the record ranks too low to keep.
    /// </summary>
    public AuthorPool<T> Merge(T record) => Merge(record, records => FairShare.Order(records, _bestFirst, r => r.Author)[^1]);

    /// <summary>Merges a record. If the set then exceeds its size limit, <paramref name="selectEvicted"/> chooses the record to evict.</summary>
    public AuthorPool<T> Merge(T record, Func<IReadOnlyCollection<T>, T> selectEvicted)
    {
        var key = (record.Author, record.Key);
        if (_records.TryGetValue(key, out var known) && _bestFirst.Compare(known, record) <= 0)
        {
            return this;
        }

        var merged = _records.SetItem(key, record);
        var authorRecords = merged.Values.Where(r => r.Author == record.Author).ToList();
        var evicted =
            authorRecords.Count > _maxPerAuthor ? authorRecords.Max(_bestFirst)
            : merged.Count > _limit ? selectEvicted([.. merged.Values])
            : null;
        if (ReferenceEquals(evicted, record))
        {
            return this;
        }

        return new AuthorPool<T>(_limit, _maxPerAuthor, _bestFirst, evicted is null ? merged : merged.Remove((evicted.Author, evicted.Key)));
    }
}
