namespace Hyperspace.Libp2p.AutoNat;

/// <summary>A set that retains at least the latest <paramref name="capacity"/> items, and at most twice as many. This type is not thread-safe.</summary>
internal sealed class RecentContacts<T>(int capacity)
{
    private HashSet<T> _current = [];
    private HashSet<T> _previous = [];

    public void Add(T item)
    {
        if (_current.Add(item) && _current.Count >= capacity)
        {
            _previous = _current;
            _current = [];
        }
    }

    public bool Contains(T item) => _current.Contains(item) || _previous.Contains(item);
}
