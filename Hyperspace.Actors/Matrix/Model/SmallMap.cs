using System.Collections;

namespace Hyperspace.Actors.Matrix.Model;

/// <summary>
/// An unordered map that saves memory when there are millions of instances and most have only one entry. The first entry is stored inline, the next few use an
/// array, and larger maps use a dictionary. This type is not thread-safe.
/// </summary>
internal sealed class SmallMap<TKey, TValue> : IEnumerable<KeyValuePair<TKey, TValue>>
    where TKey : class
    where TValue : struct
{
    // Above this size, a linear search is slower than hashing.
    private const int MaxInline = 8;

    private TKey? _key;
    private TValue _value;
    private KeyValuePair<TKey, TValue>[]? _few;
    private Dictionary<TKey, TValue>? _many;

    /// <summary>The number of entries.</summary>
    public int Count => _many?.Count ?? ((_key is null ? 0 : 1) + (_few?.Length ?? 0));

    /// <summary>Returns the value for a key, or the default value if the key is not present.</summary>
    public TValue GetValueOrDefault(TKey key) =>
        _many is not null ? _many.GetValueOrDefault(key)
        : key.Equals(_key) ? _value
        : IndexOf(key) is >= 0 and var at ? _few![at].Value
        : default;

    /// <summary>Sets the value of a key.</summary>
    public void Set(TKey key, TValue value)
    {
        if (_many is not null)
        {
            _many[key] = value;
        }
        else if (_key is null || key.Equals(_key))
        {
            (_key, _value) = (key, value);
        }
        else if (IndexOf(key) is >= 0 and var at)
        {
            _few![at] = KeyValuePair.Create(key, value);
        }
        else if (Count < MaxInline)
        {
            _few = [.. _few ?? [], KeyValuePair.Create(key, value)];
        }
        else
        {
            _many = new Dictionary<TKey, TValue>(this) { [key] = value };
            (_key, _value, _few) = (null, default, null);
        }
    }

    /// <summary>Removes a key if it is present.</summary>
    public void Remove(TKey key)
    {
        if (_many is not null)
        {
            _many.Remove(key);
        }
        else if (key.Equals(_key))
        {
            // Move the last array entry inline, so that the inline slot is empty only when the map is empty.
            (_key, _value) = _few is [.., var last] ? (last.Key, last.Value) : (null, default);
            _few = _few is { Length: > 1 } ? _few[..^1] : null;
        }
        else if (IndexOf(key) is >= 0 and var at)
        {
            _few = _few!.Length > 1 ? [.. _few[..at], .. _few[(at + 1)..]] : null;
        }
    }

    public IEnumerator<KeyValuePair<TKey, TValue>> GetEnumerator()
    {
        if (_many is not null)
        {
            foreach (var entry in _many)
            {
                yield return entry;
            }

            yield break;
        }

        if (_key is not null)
        {
            yield return KeyValuePair.Create(_key, _value);
        }

        foreach (var entry in _few ?? [])
        {
            yield return entry;
        }
    }

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private int IndexOf(TKey key) => _few is null ? -1 : Array.FindIndex(_few, e => e.Key.Equals(key));
}
