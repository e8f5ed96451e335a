using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Matrix.Sync;

/// <summary>The messages that <see cref="MatrixSyncActor"/> exchanges with <see cref="MatrixActor"/>.</summary>
internal static class MatrixSyncMessages
{
    /// <summary>A message that requests one hash per author, computed from that author's stored envelopes. The reply is <see cref="Digests"/>.</summary>
    public sealed record GetDigests;

    /// <summary>A reply that contains the sync requests to send to a neighbor. The requests list a hash of each author's stored records.</summary>
    public sealed record Digests(IReadOnlyList<MatrixSyncRequest> Requests);

    /// <summary>
    /// A message that asks which of the given signed envelopes this peer still needs. An envelope is not needed if it is already stored or was rejected. The
    /// reply is <see cref="Missing"/>.
    /// </summary>
    public sealed record FindMissing(IReadOnlyList<ulong> Keys);

    /// <summary>The keys of the missing envelopes.</summary>
    public sealed record Missing(IReadOnlyList<ulong> Keys);

    /// <summary>
    /// A message that delivers verified success and failure counts from a neighbor, to be merged into the local counts. The reply is <see cref="Merged"/>.
    /// </summary>
    public sealed record Merge(IReadOnlyList<(SignedEnvelope Envelope, IReadOnlyList<(string Capability, OutcomeSums Sums)> Delta)> Deltas);

    /// <summary>Confirms that a neighbor's outcome counts were merged.</summary>
    /// <param name="HasChanges">Whether the deltas contained new data.</param>
    public sealed record Merged(bool HasChanges);
}
