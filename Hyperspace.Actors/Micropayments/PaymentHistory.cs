using Hyperspace.Actors.Persistence.Sqlite;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Micropayments;

/// <summary>Inspects the SQLite payments journal of a stopped peer.</summary>
public static class PaymentHistory
{
    /// <summary>Returns whether the peer has ever recorded a channel, payment or transaction.</summary>
    /// <exception cref="IOException">The journal cannot be read.</exception>
    public static bool Exists(string dataDirectory)
    {
        var journal = Path.Combine(dataDirectory, SqliteJournals.PaymentsFile);
        if (!File.Exists(journal))
        {
            return false;
        }

        try
        {
            using var connection = new SqliteConnection(new SqliteConnectionStringBuilder { DataSource = journal, Pooling = false }.ToString());
            connection.Open();
            using var query = connection.CreateCommand();

            // The ledger closes rounds even if there are no payments.
            query.CommandText = "SELECT 1 FROM journal WHERE persistence_id <> 'ledger' LIMIT 1";
            return query.ExecuteScalar() is not null;
        }
        catch (SqliteException e)
        {
            throw new IOException($"Cannot check {journal} for open channels. Run 'hyperspace doctor'. Details: {e.Message}", e);
        }
    }
}
