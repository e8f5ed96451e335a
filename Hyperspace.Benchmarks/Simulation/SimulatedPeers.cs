using System.Buffers.Binary;
using System.Collections.Concurrent;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Benchmarks.Simulation;

/// <summary>Deterministic peer identities, derived from an index. Each peer ID is computed once per process.</summary>
internal static class SimulatedPeers
{
    private static readonly ConcurrentDictionary<int, PeerId> Ids = new();

    /// <summary>Returns the peer ID for an index.</summary>
    public static PeerId GetId(int number) => Ids.GetOrAdd(number, static n =>
        {
            // Key pairs hold locked memory, so only the ID is cached.
            using var keys = CreateKeys(n);
            return keys.PeerId;
        });

    /// <summary>Creates the key pair for an index. The caller must dispose it.</summary>
    public static KeyPair CreateKeys(int number)
    {
        var seed = new byte[32];
        BinaryPrimitives.WriteInt32BigEndian(seed, number + 1);
        return KeyPair.FromSeed(seed);
    }
}
