using Hyperspace.Actors.Persistence.Journal;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Persistence.Sqlite;

/// <summary>
/// Reads all events of a SQLite journal in the order they were written, one page at a time. SQLite allows only one write transaction at a time, so a new event
/// always has a higher position than those already read. The persistence plugin's own query API is not used, for three reasons. First, it polls the file every
/// second even when idle. Second, it serves only one journal per configuration. Third, it fails on events written by a later version of Hyperspace. This type
/// is not thread-safe.
/// </summary>
internal sealed class JournalReader : IJournalReader
{
    private const string Columns = "ordering, persistence_id, sequence_number, created, identifier, manifest, message";
    private readonly SqliteConnection _connection;
    private bool _hasTable;

    /// <summary>Opens an existing journal file for reading.</summary>
    public JournalReader(string path) => _connection = SqliteFile.OpenReadOnly(path);

    /// <summary>Opens the payments journal of a data directory for reading.</summary>
    public static JournalReader OpenPayments(string dataDirectory) => new(Path.Combine(dataDirectory, SqliteJournals.PaymentsFile));

    public IReadOnlyList<JournalRow> Read(long ordering, int limit, long last = long.MaxValue)
    {
        using var command = _connection.CreateCommand();
        command.CommandText = $"SELECT {Columns} FROM journal WHERE ordering > $after AND ordering <= $last ORDER BY ordering LIMIT $limit";
        command.Parameters.AddWithValue("$after", ordering);
        command.Parameters.AddWithValue("$last", last);
        command.Parameters.AddWithValue("$limit", limit);
        return ReadRows(command);
    }

    public IReadOnlyList<string> GetNewestPersistenceIds(string prefix, int limit)
    {
        if (!HasTable())
        {
            return [];
        }

        // The unary plus signs stop SQLite from scanning every event with the prefix. It uses the index of first events instead, which is already sorted.
        using var command = _connection.Command(
            """
            SELECT persistence_id FROM journal WHERE sequence_number = 1 AND +persistence_id >= $prefix AND +persistence_id < $end
            ORDER BY ordering DESC LIMIT $limit
            """,
            ("$prefix", prefix),
            ("$end", prefix + "\U0010FFFF"),
            ("$limit", limit)
        );
        using var reader = command.ExecuteReader();
        var ids = new List<string>();
        while (reader.Read())
        {
            ids.Add(reader.GetString(0));
        }

        return ids;
    }

    public IReadOnlyDictionary<string, long> GetLastSequenceNumbers(string prefix, string suffix)
    {
        var numbers = new Dictionary<string, long>(StringComparer.Ordinal);
        if (!HasTable())
        {
            return numbers;
        }

        using var command = _connection.Command(
            """
            SELECT persistence_id, max(sequence_number) FROM journal
            WHERE persistence_id >= $prefix AND persistence_id < $end AND persistence_id LIKE $pattern GROUP BY persistence_id
            """,
            ("$prefix", prefix),
            ("$end", prefix + "\U0010FFFF"),
            ("$pattern", $"{prefix}_%{suffix}")
        );
        using var reader = command.ExecuteReader();
        while (reader.Read())
        {
            numbers[reader.GetString(0)] = reader.GetInt64(1);
        }

        return numbers;
    }

    public JournalRow? Find(long ordering)
    {
        using var command = _connection.CreateCommand();
        command.CommandText = $"SELECT {Columns} FROM journal WHERE ordering = $ordering";
        command.Parameters.AddWithValue("$ordering", ordering);
        return ReadRows(command) is [var row] ? row : null;
    }

    public (string Manifest, byte[] Payload)? ReadSnapshot(string persistenceId)
    {
        using var command = _connection.Command(
            "SELECT manifest, snapshot FROM snapshot WHERE persistence_id = $id ORDER BY sequence_number DESC LIMIT 1",
            ("$id", persistenceId)
        );
        using var row = command.ExecuteReader();
        return row.Read() ? (row.GetString(0), row.GetFieldValue<byte[]>(1)) : null;
    }

    public void Dispose() => _connection.Dispose();

    private List<JournalRow> ReadRows(SqliteCommand command)
    {
        var rows = new List<JournalRow>();
        if (!HasTable())
        {
            return rows;
        }

        using var reader = command.ExecuteReader();
        while (reader.Read())
        {
            rows.Add(
                new JournalRow(
                    reader.GetInt64(0),
                    reader.GetString(1),
                    reader.GetInt64(2),
                    new DateTimeOffset(reader.GetInt64(3), TimeSpan.Zero),
                    reader.IsDBNull(4) ? 0 : reader.GetInt32(4),
                    reader.IsDBNull(5) ? "" : reader.GetString(5),
                    reader.GetFieldValue<byte[]>(6)
                )
            );
        }

        return rows;
    }

    // The journal plugin creates the table when it starts.
    private bool HasTable()
    {
        if (!_hasTable)
        {
            using var command = _connection.CreateCommand();
            command.CommandText = "SELECT count(*) FROM sqlite_master WHERE type = 'table' AND name = 'journal'";
            _hasTable = (long)command.ExecuteScalar()! > 0;
        }

        return _hasTable;
    }
}
