using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Matrix.Sync;

/// <summary>The messages that <see cref="MatrixSyncActor"/> exchanges with <see cref="MatrixActor"/>.</summary>
internal static class MatrixSyncMessages
{
    /// <summary>Requests the local author digests. The reply is <see cref="Digests"/>.</summary>
    public sealed record GetDigests;

    /// <summary>The local author digests, packaged as sync requests for a neighbor.</summary>
    public sealed record Digests(IReadOnlyList<MatrixSyncRequest> Requests);

    /// <summary>Finds the envelope keys that this peer neither stores nor has rejected. The reply is <see cref="Missing"/>.</summary>
    public sealed record FindMissing(IReadOnlyList<ulong> Keys);

    /// <summary>The keys of the missing envelopes.</summary>
    public sealed record Missing(IReadOnlyList<ulong> Keys);

    /// <summary>Merges verified deltas from a neighbor. The reply is <see cref="Merged"/>.</summary>
    public sealed record Merge(IReadOnlyList<(SignedEnvelope Envelope, IReadOnlyList<(string Capability, OutcomeSums Sums)> Delta)> Deltas);

    /// <summary>Confirms that deltas were merged.</summary>
    /// <param name="HasChanges">Whether the deltas contained new data.</param>
    public sealed record Merged(bool HasChanges);
}
