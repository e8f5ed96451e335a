using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Persistence.Sqlite;
using Hyperspace.Contracts.Micropayments;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Micropayments;

/// <summary>Inspects the SQLite payments journal of a stopped peer.</summary>
public static class PaymentHistory
{
    /// <summary>Returns whether the peer has ever recorded a channel, payment or transaction.</summary>
    /// <exception cref="IOException">The journal cannot be read.</exception>
    public static bool Exists(string dataDirectory) => Read(dataDirectory, false, query =>
        {
            // The ledger closes rounds even if there are no payments.
            query.CommandText = "SELECT 1 FROM journal WHERE persistence_id <> 'ledger' LIMIT 1";
            return query.ExecuteScalar() is not null;
        });

    /// <summary>Returns the earnings of the incoming funded channels, as of the last escrow reads that were persisted.</summary>
    /// <exception cref="IOException">The journal cannot be read.</exception>
    public static IReadOnlyList<ChannelEarnings> ReadEarnings(string dataDirectory, DateTimeOffset now) =>
        Read<IReadOnlyList<ChannelEarnings>>(dataDirectory, [], query =>
        {
            query.CommandText = $"""
                WITH latest AS (
                    SELECT persistence_id, max(sequence_number) AS number, manifest, snapshot FROM snapshot
                    WHERE persistence_id GLOB '{PayeeChannelActor.PersistenceIdPrefix}*' GROUP BY persistence_id)
                SELECT * FROM latest
                UNION ALL
                SELECT persistence_id, sequence_number, journal.manifest, message FROM journal LEFT JOIN latest USING (persistence_id)
                WHERE persistence_id GLOB '{PayeeChannelActor.PersistenceIdPrefix}*' AND deleted = 0 AND sequence_number > coalesce(number, 0)
                ORDER BY 1, 2
                """;
            using var rows = query.ExecuteReader();
            var channels = new Dictionary<ChannelId, PayeeChannelState>();
            while (rows.Read())
            {
                var id = new ChannelId(rows.GetString(0)[PayeeChannelActor.PersistenceIdPrefix.Length..]);
                var record = ChannelJournal.Format.FromBytes(rows.GetString(2), rows.GetFieldValue<byte[]>(3));
                channels[id] = (record as PayeeChannelSnapshot)?.State ?? (channels.GetValueOrDefault(id) ?? new(id)).Apply(record);
            }

            return [.. channels.Values.Where(channel => channel.OnChain).Select(channel => channel.ToEarnings((ulong)now.ToUnixTimeSeconds()))];
        });

    private static T Read<T>(string dataDirectory, T empty, Func<SqliteCommand, T> read)
    {
        var journal = Path.Combine(dataDirectory, SqliteJournals.PaymentsFile);
        if (!File.Exists(journal))
        {
            return empty;
        }

        try
        {
            using var connection = SqliteFile.OpenExisting(journal);
            using var query = connection.CreateCommand();
            return read(query);
        }
        catch (SqliteException e)
        {
            throw new IOException($"Cannot check {journal} for open channels. Run 'hyperspace doctor'. Details: {e.Message}", e);
        }
    }
}
