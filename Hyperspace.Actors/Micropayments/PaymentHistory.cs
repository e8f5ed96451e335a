using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts.Micropayments;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Micropayments;

/// <summary>Inspects the SQLite payments journal of a stopped peer.</summary>
public static class PaymentHistory
{
    // Selects each incoming channel's latest snapshot, followed by its later events.
    private const string PayeeRecordsQuery = $"""
        WITH latest AS (
            SELECT persistence_id, max(sequence_number) AS number, manifest, snapshot FROM snapshot
            WHERE persistence_id GLOB '{PayeeChannelActor.PersistenceIdPrefix}*' GROUP BY persistence_id)
        SELECT * FROM latest
        UNION ALL
        SELECT persistence_id, sequence_number, journal.manifest, message FROM journal LEFT JOIN latest USING (persistence_id)
        WHERE persistence_id GLOB '{PayeeChannelActor.PersistenceIdPrefix}*' AND deleted = 0 AND sequence_number > coalesce(number, 0)
        ORDER BY 1, 2
        """;

    /// <summary>Returns whether the peer has ever recorded a channel, payment or transaction.</summary>
    /// <exception cref="IOException">The journal cannot be read.</exception>
    public static bool Exists(string dataDirectory) => Read(dataDirectory, HasPaymentEvents, ifMissing: false);

    /// <summary>Returns the earnings of the incoming funded channels, as of the last escrow reads that were persisted.</summary>
    /// <exception cref="IOException">The journal cannot be read.</exception>
    public static IReadOnlyList<ChannelEarnings> ReadEarnings(string dataDirectory, DateTimeOffset now) =>
        Read(dataDirectory, query => QueryEarnings(query, now), ifMissing: []);

    private static bool HasPaymentEvents(SqliteCommand query)
    {
        // The ledger closes rounds even if there are no payments.
        query.CommandText = "SELECT 1 FROM journal WHERE persistence_id <> 'ledger' LIMIT 1";
        return query.ExecuteScalar() is not null;
    }

    private static List<ChannelEarnings> QueryEarnings(SqliteCommand query, DateTimeOffset now)
    {
        var nowSeconds = (ulong)now.ToUnixTimeSeconds();
        var funded = ReplayPayeeChannels(query).Values.Where(channel => channel.OnChain);
        return [.. funded.Select(channel => channel.ToEarnings(nowSeconds))];
    }

    private static Dictionary<ChannelId, PayeeChannelState> ReplayPayeeChannels(SqliteCommand query)
    {
        query.CommandText = PayeeRecordsQuery;
        using var rows = query.ExecuteReader();
        var channels = new Dictionary<ChannelId, PayeeChannelState>();
        while (rows.Read())
        {
            var persistenceId = rows.GetString(0);
            var manifest = rows.GetString(2);
            var payload = rows.GetFieldValue<byte[]>(3);

            var id = new ChannelId(persistenceId[PayeeChannelActor.PersistenceIdPrefix.Length..]);
            var record = ChannelJournal.Format.FromBytes(manifest, payload);
            if (record is PayeeChannelSnapshot snapshot)
            {
                channels[id] = snapshot.State;
            }
            else
            {
                var state = channels.GetValueOrDefault(id) ?? new PayeeChannelState(id);
                channels[id] = state.Apply(record);
            }
        }

        return channels;
    }

    private static T Read<T>(string dataDirectory, Func<SqliteCommand, T> read, T ifMissing)
    {
        var journal = Path.Combine(dataDirectory, SqliteJournals.PaymentsFile);
        if (!File.Exists(journal))
        {
            return ifMissing;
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
