using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Micropayments.Mpp;

namespace Hyperspace.Actors;

/// <summary>The keys, other than the identity key, that must be the same in all processes of a peer.</summary>
public static class SharedKeys
{
    /// <summary>
    /// Creates any shared keys that are missing from a data directory. A peer normally creates them on first use, which would give each process different keys.
    /// </summary>
    /// <exception cref="InvalidDataException">An existing key file is corrupt.</exception>
    public static void EnsureCreated(string dataDirectory)
    {
        NoteEncryption.LoadOrCreate(dataDirectory).Dispose();
        ChallengeKey.LoadOrCreate(dataDirectory);
        ClusterCertificate.LoadOrCreate(dataDirectory, TimeProvider.System).Dispose();
    }
}
