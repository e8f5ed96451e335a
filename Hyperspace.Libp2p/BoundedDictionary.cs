using System.Collections;
using System.Diagnostics.CodeAnalysis;

namespace Hyperspace.Libp2p;

/// <summary>
/// A dictionary that evicts its oldest entry when a new one exceeds its capacity. It enumerates the oldest entry first. Reading, writing and removing an entry
/// take constant time, and reading does not change the order. This type is not thread-safe.
/// </summary>
/// <param name="capacity">The maximum number of entries.</param>
public sealed class BoundedDictionary<TKey, TValue>(int capacity) : IReadOnlyDictionary<TKey, TValue>
    where TKey : notnull
{
    private readonly Dictionary<TKey, LinkedListNode<KeyValuePair<TKey, TValue>>> _nodes = [];
    private readonly LinkedList<KeyValuePair<TKey, TValue>> _oldestFirst = [];

    /// <inheritdoc/>
    public int Count => _nodes.Count;

    /// <inheritdoc/>
    public IEnumerable<TKey> Keys => _oldestFirst.Select(entry => entry.Key);

    /// <inheritdoc/>
    public IEnumerable<TValue> Values => _oldestFirst.Select(entry => entry.Value);

    /// <summary>Gets or sets a key's value. An existing entry keeps its place in the order.</summary>
    /// <exception cref="KeyNotFoundException">The key that is read does not exist.</exception>
    public TValue this[TKey key]
    {
        get => _nodes[key].Value.Value;
        set
        {
            if (!TryAdd(key, value))
            {
                _nodes[key].Value = new(key, value);
            }
        }
    }

    /// <summary>Sets a key's value, and makes its entry the last to be evicted.</summary>
    public void SetNewest(TKey key, TValue value)
    {
        Remove(key);
        TryAdd(key, value);
    }

    /// <summary>Adds an entry. Returns false, and changes nothing, if the key exists.</summary>
    public bool TryAdd(TKey key, TValue value)
    {
        if (_nodes.ContainsKey(key))
        {
            return false;
        }

        _nodes.Add(key, _oldestFirst.AddLast(KeyValuePair.Create(key, value)));
        if (Count > capacity)
        {
            Remove(_oldestFirst.First!.Value.Key);
        }

        return true;
    }

    /// <summary>Removes an entry. Returns false if the key does not exist.</summary>
    public bool Remove(TKey key) => Remove(key, out _);

    /// <summary>Removes an entry and provides its value. Returns false if the key does not exist.</summary>
    public bool Remove(TKey key, [MaybeNullWhen(false)] out TValue value)
    {
        if (!_nodes.Remove(key, out var node))
        {
            value = default;
            return false;
        }

        _oldestFirst.Remove(node);
        value = node.Value.Value;
        return true;
    }

    /// <summary>Removes all entries.</summary>
    public void Clear()
    {
        _nodes.Clear();
        _oldestFirst.Clear();
    }

    /// <inheritdoc/>
    public bool ContainsKey(TKey key) => _nodes.ContainsKey(key);

    /// <inheritdoc/>
    public bool TryGetValue(TKey key, [MaybeNullWhen(false)] out TValue value)
    {
        value = _nodes.TryGetValue(key, out var node) ? node.Value.Value : default;
        return node is not null;
    }

    /// <inheritdoc/>
    public IEnumerator<KeyValuePair<TKey, TValue>> GetEnumerator() => _oldestFirst.GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
}
