using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Network.Replication;

namespace Hyperspace.Actors.Network.Circles.Sync;

/// <summary>The records that this peer serves to one circle. The set reads the store once, and then follows its commits. This type is thread-safe.</summary>
internal sealed class ServedSet(RecordStore store, string circleId)
{
    // Changes are merged in bulk, because each merge copies the whole set.
    private const int MaxChanges = 8_192;

    private readonly Lock _gate = new();
    private readonly Lock _loading = new();
    private readonly SortedDictionary<SetItem, bool> _changes = [];
    private ItemSet? _items;
    private bool _isFollowing;

    /// <summary>Returns the current items.</summary>
    public ItemSet Read()
    {
        Load();
        lock (_gate)
        {
            Merge();
            return _items!;
        }
    }

    /// <summary>Notes the effects of a transaction. The store calls this method under its lock.</summary>
    public void Apply(RecordCommit commit)
    {
        lock (_gate)
        {
            if (!_isFollowing)
            {
                return;
            }

            // A transaction can add a record and delete it again, or delete it and add it with another status.
            var added = commit.Added.Where(IsServedHere).Select(row => (Row: row, Change: 1));
            var deleted = commit.Deleted.Where(IsServedHere).Select(row => (Row: row, Change: -1));
            foreach (var changes in added.Concat(deleted).GroupBy(one => one.Row.Id))
            {
                if (changes.Sum(one => one.Change) is var net and not 0)
                {
                    _changes[ToItem(changes.First().Row)] = net > 0;
                }
            }

            if (_changes.Count >= MaxChanges)
            {
                Merge();
            }
        }
    }

    private static SetItem ToItem(RecordHeader row) => SetItem.Create(row.Type, row.Time.WallMs, Convert.FromHexString(row.Id));

    private bool IsServedHere(RecordHeader row) => row.IsServed && row.CircleId == circleId;

    private void Load()
    {
        lock (_loading)
        {
            if (_items is not null)
            {
                return;
            }

            // Changes are noted before the read, so none is missed. Merging a change that the read includes does nothing.
            Volatile.Write(ref _isFollowing, true);
            var items = ItemSet.Create(store.ListServed(circleId).Select(row => SetItem.Create(row.Type, row.WallMs, row.Id)));
            Volatile.Write(ref _items, items);
        }
    }

    private void Merge()
    {
        if (_items is not null && _changes.Count > 0)
        {
            _items = _items.With(_changes);
            _changes.Clear();
        }
    }
}
