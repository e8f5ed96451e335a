using Google.Protobuf;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Matrix;

/// <summary>Stores each author's success and failure counts, and how many of this peer's own outcomes were published.</summary>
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

    /// <summary>Loads every author's success and failure counts into the in-memory model.</summary>
    /// <param name="model">The empty model to fill.</param>
    /// <param name="self">The id of this peer.</param>
    public void LoadSums(MatrixModel model, string self)
    {
        // Before audiences existed, sums had the words of all queries. This peer's sums become private.
        if (Write("INSERT OR IGNORE INTO counters VALUES ('audiences', 1)") > 0)
        {
            Write("INSERT OR REPLACE INTO sums SELECT '', capability, sums FROM sums WHERE author = $self", ("$self", self));
            Write("DELETE FROM sums WHERE author = $self", ("$self", self));
            Write("DELETE FROM proofs");
        }

        // Earlier versions stored other authors' envelopes in order to serve them. The tables remain, so that those versions still open the file.
        Write("DELETE FROM envelopes");
        Write("DELETE FROM proofs WHERE author <> $self OR capability NOT IN (SELECT capability FROM sums WHERE author = $self)", ("$self", self));
        using var reader = Read("SELECT author, capability, sums FROM sums");
        while (reader.Read())
        {
            if (OutcomeSums.FromWire(MatrixSums.Parser.ParseFrom((byte[])reader[2])) is { } sums)
            {
                model.Merge(reader.GetString(0), reader.GetString(1), sums);
            }
        }
    }

    /// <summary>Records the number of outcomes in the sums that this peer last published for a capability.</summary>
    public void PutPublished(string self, string capability, ulong outcomes) =>
        Write(
            "INSERT OR REPLACE INTO proofs VALUES ($self, $capability, $outcomes, 0)",
            ("$self", self),
            ("$capability", capability),
            ("$outcomes", (long)outcomes)
        );

    /// <summary>Returns the number of outcomes that this peer has published, by capability.</summary>
    public IReadOnlyDictionary<string, ulong> LoadPublished(string self)
    {
        var published = new Dictionary<string, ulong>(StringComparer.Ordinal);
        using var reader = Read("SELECT capability, outcomes FROM proofs WHERE author = $self", ("$self", self));
        while (reader.Read())
        {
            published[reader.GetString(0)] = (ulong)reader.GetInt64(1);
        }

        return published;
    }
}
