namespace Hyperspace.Actors.Matrix.Model;

/// <summary>
/// The keys of the signed envelopes that this peer has rejected. The keys are remembered so that the envelopes are not requested again in every sync. The set
/// is bounded. Keys expire, because an envelope that was rejected for lack of space may fit later. This type is not thread-safe.
/// </summary>
internal sealed class RejectedKeys
{
    /// <summary>
    /// The maximum number of rejected keys in one generation. Keys are kept in two generations, and the older one is discarded when the newer one is full.
    /// </summary>
    public const int Capacity = 32768;

    private HashSet<ulong> _earlier = [];
    private HashSet<ulong> _latest = [];

    /// <summary>Adds a rejected key.</summary>
    public void Add(ulong key)
    {
        if (_latest.Count >= Capacity)
        {
            Age();
        }

        _latest.Add(key);
    }

    /// <summary>Returns whether a key was recently rejected.</summary>
    public bool Contains(ulong key) => _latest.Contains(key) || _earlier.Contains(key);

    /// <summary>Forgets all rejected keys.</summary>
    public void Clear() => (_earlier, _latest) = ([], []);

    /// <summary>Forgets the older of two batches of rejected keys, and starts a new batch.</summary>
    public void Age() => (_earlier, _latest) = (_latest, []);
}
