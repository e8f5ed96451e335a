using Google.Protobuf;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Matrix;

/// <summary>Stores this peer's success and failure counts, and caches other peers' public counts.</summary>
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
    public void LoadSums(MatrixModel model)
    {
        using var reader = Read("SELECT author, capability, sums FROM sums");
        while (reader.Read())
        {
            if (OutcomeSums.FromWire(MatrixSums.Parser.ParseFrom((byte[])reader[2])) is { } sums)
            {
                model.Merge(reader.GetString(0), reader.GetString(1), sums);
            }
        }
    }
}
