using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Micropayments.Mpp;

namespace Hyperspace.Actors;

/// <summary>The keys that all processes of a peer must have the same, beside its identity.</summary>
public static class SharedKeys
{
    /// <summary>Makes those that a data directory has not: a peer makes them when it first needs them, and each process would make its own.</summary>
    /// <exception cref="InvalidDataException">One that is there is damaged.</exception>
    public static void Make(string dataDirectory)
    {
        PrivateNotes.LoadOrCreate(dataDirectory).Dispose();
        ChallengeKey.LoadOrCreate(dataDirectory);
        ClusterCertificate.LoadOrCreate(dataDirectory, TimeProvider.System).Dispose();
    }
}
