using System.Numerics;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Network.Indexing;

/// <summary>
/// The keys that one index peer is responsible for: those for which it is among the <see cref="IndexLimits.Replicas"/> closest index peers. Shards shrink as
/// index peers join, so no peer needs to know the size of the network.
/// </summary>
internal sealed class Shard
{
    /// <summary>The number of nearby index peers from which a shard is calculated.</summary>
    public const int SampleSize = 32;

    private readonly uint _position;
    private readonly uint[] _others;
    private readonly int _sharedBits;

    /// <summary>Calculates a peer's shard from the other index peers that are closest to it, at most <see cref="SampleSize"/> plus one.</summary>
    public Shard(PeerId peer, IEnumerable<PeerId> closest)
    {
        _position = peer.DhtPosition;
        _others = [.. closest.Where(other => other != peer).Select(other => other.DhtPosition)];

        // A full sample omits the more distant peers, so keys beyond its range belong to them.
        _sharedBits = _others.Length >= SampleSize ? _others.Min(other => BitOperations.LeadingZeroCount(other ^ _position)) : 0;
    }

    /// <summary>Returns whether the peer is responsible for a key.</summary>
    public bool Contains(IndexKey key)
    {
        var distance = key.Value ^ _position;
        if (BitOperations.LeadingZeroCount(distance) < _sharedBits)
        {
            return false;
        }

        var closerPeers = _others.Count(other => (other ^ key.Value) < distance);
        return closerPeers < IndexLimits.Replicas;
    }
}
