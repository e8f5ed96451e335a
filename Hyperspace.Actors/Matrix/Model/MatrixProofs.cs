using System.Buffers.Binary;
using Hyperspace.Actors.Identity;

namespace Hyperspace.Actors.Matrix.Model;

/// <summary>
/// Tracks which signed envelope contains each author's current success and failure counts for each capability. That envelope is called the proof of the counts,
/// and only proofs are forwarded to other peers. A proof is recorded whenever a <see cref="MatrixModel"/> accepts counts. The same envelopes are therefore
/// retained regardless of the order in which they arrive. An envelope is dropped once it contains no current counts. This type is not thread-safe.
/// </summary>
internal sealed class MatrixProofs
{
    private readonly Dictionary<string, Author> _authors = new(StringComparer.Ordinal);
    private readonly HashSet<ulong> _keys = [];

    /// <summary>Returns an envelope's key, which is the first 8 bytes of its id.</summary>
    public static ulong GetKey(SignedEnvelope envelope) => BinaryPrimitives.ReadUInt64LittleEndian(Convert.FromHexString(envelope.Id.AsSpan(0, 16)));

    /// <summary>
    /// A checksum (digest) of each author's signed envelopes, sorted by author in ordinal order. The digest is computed by XORing the envelopes' keys.
    /// </summary>
    public IEnumerable<(string Author, ulong Digest)> Digests => _authors.OrderBy(a => a.Key, StringComparer.Ordinal).Select(a => (a.Key, a.Value.Digest));

    /// <summary>The total size of all envelopes, in bytes.</summary>
    public long Bytes { get; private set; }

    /// <summary>
    /// Returns a checksum of an author's signed envelopes, or 0 if the author has none. Peers that have the same envelopes for the author get the same
    /// checksum.
    /// </summary>
    public ulong GetDigest(string author) => _authors.TryGetValue(author, out var known) ? known.Digest : 0;

    /// <summary>Returns the keys of an author's envelopes.</summary>
    public IReadOnlyCollection<ulong> GetKeys(string author) => _authors.TryGetValue(author, out var known) ? known.Uses.Keys : [];

    /// <summary>Returns the total size of an author's signed messages, in bytes.</summary>
    public long GetBytes(string author) => _authors.TryGetValue(author, out var known) ? known.Bytes : 0;

    /// <summary>Returns whether an envelope is stored.</summary>
    public bool Contains(ulong key) => _keys.Contains(key);

    /// <summary>
    /// Returns the total number of successes and failures that an author has signed for a capability. Returns 0 if no signed counts are stored.
    /// </summary>
    public ulong GetProvenOutcomeCount(string author, string capability) =>
        _authors.TryGetValue(author, out var known) && known.Proofs.TryGetValue(capability, out var proof) ? proof.Outcomes : 0;

    /// <summary>
    /// Records the signed envelope that carried newly accepted success and failure counts. Only one envelope is kept per author and capability. Returns true if
    /// the given envelope is the one that is kept.
    /// </summary>
    /// <param name="author">The author's peer id.</param>
    /// <param name="capability">The capability id.</param>
    /// <param name="outcomes">The number of outcomes in the sums.</param>
    /// <param name="envelope">The envelope's key and size in bytes.</param>
    /// <param name="same">Whether another envelope already proves identical sums. If so, the envelope with the greater key wins.</param>
    /// <param name="releasedKey">The key of an envelope that no longer proves any sums, or null if there is none.</param>
    public bool Put(string author, string capability, ulong outcomes, (ulong Key, int Bytes) envelope, bool same, out ulong? releasedKey)
    {
        releasedKey = null;
        if (!_authors.TryGetValue(author, out var known))
        {
            _authors.Add(author, known = new Author());
        }

        var hadProof = known.Proofs.TryGetValue(capability, out var proof);
        if (hadProof && same && envelope.Key <= proof.Key)
        {
            return false;
        }

        known.Proofs[capability] = (outcomes, envelope.Key);
        if (known.AddReference(envelope.Key, envelope.Bytes))
        {
            Bytes += envelope.Bytes;
            _keys.Add(envelope.Key);
        }

        releasedKey = hadProof ? Release(known, proof.Key) : null;
        return true;
    }

    /// <summary>
    /// Removes the link between evicted success and failure counts and the signed envelope that contained them. Returns the envelope's key if no other counts
    /// need the envelope, or null otherwise.
    /// </summary>
    public ulong? Remove(string author, string capability)
    {
        if (!_authors.TryGetValue(author, out var known) || !known.Proofs.Remove(capability, out var proof))
        {
            return null;
        }

        if (known.Proofs.Count == 0)
        {
            _authors.Remove(author);
        }

        return Release(known, proof.Key);
    }

    private ulong? Release(Author author, ulong key)
    {
        if (!author.Release(key, out var bytes))
        {
            return null;
        }

        Bytes -= bytes;
        _keys.Remove(key);
        return key;
    }

    private sealed class Author
    {
        public Dictionary<string, (ulong Outcomes, ulong Key)> Proofs { get; } = new(StringComparer.Ordinal);

        public Dictionary<ulong, (int Uses, int Bytes)> Uses { get; } = [];

        public ulong Digest { get; private set; }

        public long Bytes { get; private set; }

        /// <summary>Adds a reference to an envelope. Returns whether it is the first reference.</summary>
        public bool AddReference(ulong key, int bytes)
        {
            var known = Uses.TryGetValue(key, out var use);
            Uses[key] = known ? use with { Uses = use.Uses + 1 } : (1, bytes);
            (Digest, Bytes) = known ? (Digest, Bytes) : (Digest ^ key, Bytes + bytes);
            return !known;
        }

        /// <summary>Removes a reference to an envelope. Returns whether it was the last reference.</summary>
        public bool Release(ulong key, out int bytes)
        {
            (var uses, bytes) = Uses[key];
            if (uses > 1)
            {
                Uses[key] = (uses - 1, bytes);
                return false;
            }

            Uses.Remove(key);
            (Digest, Bytes) = (Digest ^ key, Bytes - bytes);
            return true;
        }
    }
}
