using Google.Protobuf;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Matrix.Sync;

/// <summary>
/// Builds the requests and replies of <c>matrix.sync</c>, with which peers sync their signed success and failure counts. Two peers first compare a hash of each
/// author's signed envelopes. If an author's hashes differ, the peers exchange the keys of that author's envelopes, and then the missing envelopes.
/// </summary>
internal static class MatrixSync
{
    /// <summary>The maximum number of authors in one request.</summary>
    public const int MaxAuthorsPerRequest = 512;

    /// <summary>
    /// The maximum number of signed envelopes that one sync reply can list. The same limit applies to the number of envelopes that one request can ask for.
    /// </summary>
    public const int MaxKeys = 16384;

    private const int MaxReplyBytes = 384 * 1024;

    /// <summary>
    /// Creates the requests that start a sync with a neighbor. They list one hash per author, computed from that author's signed records. The authors are split
    /// across as many requests as needed. Returns at least one request.
    /// </summary>
    public static IReadOnlyList<MatrixSyncRequest> CreateRequests(MatrixProofs proofs)
    {
        var chunks = proofs.Digests.Chunk(MaxAuthorsPerRequest).ToList();
        return chunks.Count == 0
            ? [new MatrixSyncRequest()]
            :
            [
                .. chunks.Select(
                    (chunk, i) =>
                        new MatrixSyncRequest
                        {
                            After = i == 0 ? "" : chunks[i - 1][^1].Author,
                            To = i == chunks.Count - 1 ? "" : chunk[^1].Author,
                            Authors = { chunk.Select(a => new MatrixAuthorDigest { Author = a.Author, Digest = a.Digest }) },
                        }
                ),
            ];
    }

    /// <summary>Builds the reply to another peer's sync request.</summary>
    /// <param name="state">The local state, which must have no uncommitted changes.</param>
    /// <param name="request">The other peer's request.</param>
    /// <param name="random">The random source that samples keys when they do not all fit in one reply.</param>
    public static MatrixSyncReply CreateReply(MatrixState state, MatrixSyncRequest request, Random random)
    {
        var reply = new MatrixSyncReply();
        reply.Envelopes.AddRange(state.GetEnvelopes(request.Wanted.Take(MaxKeys), MaxReplyBytes).Select(e => UnsafeByteOperations.UnsafeWrap(e)));
        if (request.Wanted.Count == 0)
        {
            var remoteDigests = request
                .Authors.Take(MaxAuthorsPerRequest)
                .GroupBy(a => a.Author, StringComparer.Ordinal)
                .ToDictionary(g => g.Key, g => g.First().Digest, StringComparer.Ordinal);
            var differing = state.Proofs.Digests.Where(a =>
                string.CompareOrdinal(a.Author, request.After) > 0
                && (request.To.Length == 0 || string.CompareOrdinal(a.Author, request.To) <= 0)
                && remoteDigests.GetValueOrDefault(a.Author) != a.Digest
            );
            reply.Keys.AddRange(SyncKeyAllocator.Allocate([.. differing.Select(a => state.Proofs.GetKeys(a.Author))], MaxKeys, random));
        }

        return reply;
    }
}
