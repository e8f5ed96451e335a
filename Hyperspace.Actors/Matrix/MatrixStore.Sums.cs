using Google.Protobuf;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Matrix;

/// <summary>Stores each author's success and failure counts, and the signed envelopes in which the counts were published.</summary>
internal sealed partial class MatrixStore
{
    /// <summary>Writes one author's success and failure counts for a capability. The row is deleted if the counts are empty.</summary>
    public void PutSums(string author, string capability, OutcomeSums sums)
    {
        if (sums.Outcomes == 0)
        {
            Write("DELETE FROM sums WHERE author = $author AND capability = $capability", ("$author", author), ("$capability", capability));
        }
        else
        {
            Write(
                "INSERT OR REPLACE INTO sums VALUES ($author, $capability, $sums)",
                ("$author", author),
                ("$capability", capability),
                ("$sums", sums.ToWire(capability).ToByteArray())
            );
        }
    }

    /// <summary>
    /// Loads every author's success and failure counts into the in-memory model. Returns an index of the signed envelopes that contain those counts. Index
    /// entries and envelopes that are no longer referenced are deleted.
    /// </summary>
    /// <param name="model">The empty model to fill.</param>
    /// <param name="self">The id of this peer.</param>
    public MatrixProofs LoadSums(MatrixModel model, string self)
    {
        // Before audiences existed, sums had the words of all queries. This peer's sums become private, and no envelope from that time is served.
        if (Write("INSERT OR IGNORE INTO counters VALUES ('audiences', 1)") > 0)
        {
            Write("INSERT OR REPLACE INTO sums SELECT '', capability, sums FROM sums WHERE author = $self", ("$self", self));
            Write("DELETE FROM sums WHERE author = $self", ("$self", self));
            Write("DELETE FROM proofs");
        }

        Write(
            """
            DELETE FROM proofs WHERE NOT EXISTS (SELECT 1 FROM sums WHERE sums.author = proofs.author AND sums.capability = proofs.capability)
              OR NOT EXISTS (SELECT 1 FROM envelopes WHERE envelopes.key = proofs.key)
            """
        );
        Write("DELETE FROM envelopes WHERE key NOT IN (SELECT key FROM proofs)");
        var proofs = new MatrixProofs();
        var (loadedKey, delta) = (0UL, (IReadOnlyList<(string Capability, OutcomeSums Sums)>)[]);
        using var reader = Read(
            """
            SELECT s.author, s.capability, s.sums, p.outcomes, p.key, length(e.bytes) FROM sums s
            LEFT JOIN proofs p ON p.author = s.author AND p.capability = s.capability LEFT JOIN envelopes e ON e.key = p.key ORDER BY p.key
            """
        );
        while (reader.Read())
        {
            if (OutcomeSums.FromWire(MatrixSums.Parser.ParseFrom((byte[])reader[2])) is not { } sums)
            {
                continue;
            }

            var (author, capability, proven) = (reader.GetString(0), reader.GetString(1), OutcomeSums.Empty);
            if (!reader.IsDBNull(4) && !reader.IsDBNull(5))
            {
                var (outcomes, key) = ((ulong)reader.GetInt64(3), unchecked((ulong)reader.GetInt64(4)));
                proven = outcomes == sums.Outcomes ? sums : ReadProvenSums(author, key, capability);
                if (proven.Outcomes > 0)
                {
                    proofs.Put(author, capability, outcomes, (key, reader.GetInt32(5)), same: false, out _);
                }
            }

            model.Restore(author, capability, sums, proven);
        }

        return proofs;

        // If votes are ahead of the last delta, the proven sums are available only from that delta's envelope.
        OutcomeSums ReadProvenSums(string author, ulong key, string capability)
        {
            if (loadedKey != key)
            {
                (loadedKey, delta) = (key, FindEnvelope(key) is { } bytes ? MatrixGossip.ReadStoredDelta(author, bytes) ?? [] : []);
            }

            return delta.Where(d => d.Capability == capability).Select(d => d.Sums).Aggregate(OutcomeSums.Empty, (a, b) => a.CompareTo(b) >= 0 ? a : b);
        }
    }

    /// <summary>Records which signed envelope contains an author's outcome counts for a capability.</summary>
    public void PutProof(string author, string capability, ulong outcomes, ulong key) =>
        Write(
            "INSERT OR REPLACE INTO proofs VALUES ($author, $capability, $outcomes, $key)",
            ("$author", author),
            ("$capability", capability),
            ("$outcomes", (long)outcomes),
            ("$key", unchecked((long)key))
        );

    /// <summary>Deletes the link between an author's success and failure counts for a capability and the signed message that contains them.</summary>
    public void RemoveProof(string author, string capability) =>
        Write("DELETE FROM proofs WHERE author = $author AND capability = $capability", ("$author", author), ("$capability", capability));

    /// <summary>Stores an envelope.</summary>
    public void PutEnvelope(ulong key, string author, ReadOnlyMemory<byte> bytes) =>
        Write(
            "INSERT OR IGNORE INTO envelopes VALUES ($key, $author, $bytes)",
            ("$key", unchecked((long)key)),
            ("$author", author),
            ("$bytes", bytes.ToArray())
        );

    /// <summary>Deletes an envelope.</summary>
    public void RemoveEnvelope(ulong key) => Write("DELETE FROM envelopes WHERE key = $key", ("$key", unchecked((long)key)));

    /// <summary>Returns an envelope's bytes, or null if the envelope is not stored.</summary>
    public byte[]? FindEnvelope(ulong key)
    {
        using var reader = Read("SELECT bytes FROM envelopes WHERE key = $key", ("$key", unchecked((long)key)));
        return reader.Read() ? (byte[])reader[0] : null;
    }
}
