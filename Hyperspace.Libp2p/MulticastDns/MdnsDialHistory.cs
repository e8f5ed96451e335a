namespace Hyperspace.Libp2p.MulticastDns;

/// <summary>
/// Limits the dials that a repeated advertisement causes. The backoff doubles with each dial, and dialing ends after <see cref="MdnsLimits.MaxDialAttempts"/>
/// dials. A restarted peer has a new instance name, so its advertisement starts without backoff. This type is not thread-safe.
/// </summary>
internal sealed class MdnsDialHistory(int maxEntries)
{
    private static readonly TimeSpan InitialBackoff = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan StableAfter = TimeSpan.FromMinutes(5);

    private readonly Dictionary<string, (int Attempts, DateTimeOffset At)> _dials = [];

    /// <summary>Returns whether to dial the advertised addresses now, and records the dial if so.</summary>
    public bool TryDial(MdnsDiscoveredPeer found, DateTimeOffset now)
    {
        var key = GetKey(found);
        if (_dials.TryGetValue(key, out var last))
        {
            if (last.Attempts >= MdnsLimits.MaxDialAttempts || now - last.At < ExponentialBackoff.GetDelay(InitialBackoff, last.Attempts - 1))
            {
                return false;
            }
        }
        else if (_dials.Count >= maxEntries)
        {
            _dials.Remove(_dials.MinBy(d => d.Value.At).Key);
        }

        _dials[key] = (last.Attempts + 1, now);
        return true;
    }

    /// <summary>Resets the backoff if the connection has stayed open long enough. A peer that closes every connection quickly stays in backoff.</summary>
    public void OnConnected(MdnsDiscoveredPeer found, DateTimeOffset now)
    {
        var key = GetKey(found);
        if (_dials.TryGetValue(key, out var last) && now - last.At >= StableAfter)
        {
            _dials.Remove(key);
        }
    }

    /// <summary>Resets all backoffs.</summary>
    public void Clear() => _dials.Clear();

    // The addresses are part of the key, so that a forged advertisement cannot use up the attempts of the genuine one.
    private static string GetKey(MdnsDiscoveredPeer found) => $"{found.Peer} {found.Instance} {string.Join(' ', found.Addresses)}";
}
