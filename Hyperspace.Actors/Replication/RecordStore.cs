using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Persistence.Sqlite;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Replication;

/// <summary>
/// Stores the signed records of one replicated set in their original form, so that they can be served to neighbors. The store holds up to
/// <see cref="MaxTrustedRecords"/> records from trusted authors and <see cref="MaxUntrustedRecords"/> from other authors. When the store is full, the authors
/// with the most records lose their oldest records first. If the store is lost, its records are fetched again from neighbors. This type is not thread-safe.
/// </summary>
internal sealed class RecordStore : IDisposable
{
    /// <summary>The maximum number of records from trusted authors. The value equals the maximum number of ratings that a peer retains.</summary>
    public const int MaxTrustedRecords = 16_384;

    /// <summary>The maximum number of records from untrusted authors. The limit is low because an attacker can create any number of peer identities.</summary>
    public const int MaxUntrustedRecords = 1024;

    private const string Schema = """
        CREATE TABLE IF NOT EXISTS records (
          id BLOB PRIMARY KEY, author TEXT NOT NULL, wall_ms INTEGER NOT NULL, trusted INTEGER NOT NULL, bytes BLOB NOT NULL) WITHOUT ROWID;
        """;

    // A limit can be exceeded temporarily by one eighth.
    private const int SlackDivisor = 8;

    private readonly SqliteConnection _connection;
    private readonly Dictionary<bool, int> _counts = [];

    private RecordStore(SqliteConnection connection)
    {
        _connection = connection;
        using var command = connection.Command("SELECT trusted, count(*) FROM records GROUP BY trusted");
        using var reader = command.ExecuteReader();
        while (reader.Read())
        {
            _counts[reader.GetInt32(0) > 0] = reader.GetInt32(1);
        }
    }

    /// <summary>Returns the name of a set's file in the data directory.</summary>
    public static string GetFileName(string name) => name + ".db";

    /// <summary>Opens or creates <c>{name}.db</c> in the data directory. A corrupt file is replaced with an empty file.</summary>
    /// <param name="directory">The data directory, or null to store the records in memory.</param>
    /// <param name="name">The set's name.</param>
    public static RecordStore Open(string? directory, string name)
    {
        if (directory is null)
        {
            return new RecordStore(SqliteFile.Open(SqliteFile.InMemory, Schema));
        }

        var path = Path.Combine(directory, GetFileName(name));
        try
        {
            return new RecordStore(SqliteFile.Open(path, Schema));
        }
        catch (SqliteException e) when (SqliteFile.IsCorruption(e))
        {
            SqliteFile.Delete(path);
            return new RecordStore(SqliteFile.Open(path, Schema));
        }
    }

    /// <summary>Stores a record.</summary>
    /// <param name="record">The record to store.</param>
    /// <param name="isTrusted">Whether this peer trusts the record's author.</param>
    /// <returns>The ids of the evicted records, which may include the new record.</returns>
    public IReadOnlyList<string> Put(SignedEnvelope record, bool isTrusted)
    {
        var added = _connection.Execute(
            "INSERT OR IGNORE INTO records VALUES ($id, $author, $wall, $trusted, $bytes)",
            ("$id", Convert.FromHexString(record.Id)),
            ("$author", record.Author.ToString()),
            ("$wall", (long)record.Time.WallMs),
            ("$trusted", isTrusted ? 1 : 0),
            ("$bytes", record.Bytes.ToArray())
        );
        var limit = isTrusted ? MaxTrustedRecords : MaxUntrustedRecords;
        var count = _counts.GetValueOrDefault(isTrusted) + added;
        _counts[isTrusted] = count;

        // Evict in batches, because each eviction ranks all records.
        return count > limit + (limit / SlackDivisor) ? Evict(isTrusted, limit) : [];
    }

    /// <summary>Deletes the records that were signed before the given time.</summary>
    public void Expire(DateTimeOffset before)
    {
        foreach (var isTrusted in (bool[])[true, false])
        {
            _counts[isTrusted] =
                _counts.GetValueOrDefault(isTrusted)
                - _connection.Execute(
                    "DELETE FROM records WHERE trusted = $trusted AND wall_ms < $before",
                    ("$trusted", isTrusted ? 1 : 0),
                    ("$before", before.ToUnixTimeMilliseconds())
                );
        }
    }

    /// <summary>Returns the ids of all stored records.</summary>
    public IdSet GetIds()
    {
        using var command = _connection.Command("SELECT id FROM records ORDER BY id");
        using var reader = command.ExecuteReader();
        using var ids = new MemoryStream();
        while (reader.Read())
        {
            ids.Write(reader.GetFieldValue<byte[]>(0));
        }

        return IdSet.FromSorted(ids.ToArray());
    }

    /// <summary>
    /// Looks up records by id, and stops before their total size exceeds <paramref name="maxBytes"/>. Returns the records that were found and the number of ids
    /// that were processed.
    /// </summary>
    public (IReadOnlyList<SignedEnvelope> Found, int LookedFor) Find(IReadOnlyList<byte[]> ids, int maxBytes)
    {
        var (found, bytes) = (new List<SignedEnvelope>(), 0);
        for (var i = 0; i < ids.Count; i++)
        {
            using var command = _connection.Command("SELECT bytes FROM records WHERE id = $id", ("$id", ids[i]));
            if (command.ExecuteScalar() is not byte[] stored)
            {
                continue;
            }

            bytes += stored.Length;
            if (bytes > maxBytes && found.Count > 0)
            {
                return (found, i);
            }

            if (SignedEnvelope.OpenStored(stored, Convert.ToHexStringLower(ids[i])) is { } record)
            {
                found.Add(record);
            }
        }

        return (found, ids.Count);
    }

    /// <inheritdoc/>
    public void Dispose() => _connection.Dispose();

    private List<string> Evict(bool isTrusted, int limit)
    {
        using var command = _connection.Command(
            """
            DELETE FROM records WHERE trusted = $trusted AND id NOT IN (
              SELECT id FROM (
                SELECT id, wall_ms, row_number() OVER (PARTITION BY author ORDER BY wall_ms DESC, id) AS place FROM records WHERE trusted = $trusted)
              ORDER BY place, wall_ms DESC, id LIMIT $most)
            RETURNING id
            """,
            ("$trusted", isTrusted ? 1 : 0),
            ("$most", limit)
        );
        using var reader = command.ExecuteReader();
        var evicted = new List<string>();
        while (reader.Read())
        {
            evicted.Add(Convert.ToHexStringLower(reader.GetFieldValue<byte[]>(0)));
        }

        _counts[isTrusted] -= evicted.Count;
        return evicted;
    }
}
