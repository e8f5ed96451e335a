using Hyperspace.Actors.Access;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Persistence.Sqlite;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Replication;

/// <summary>
/// Stores the signed records of one replicated set in their original form, so that they can be served to neighbors. The store holds up to
/// <see cref="MaxTrustedRecords"/> records from trusted authors. The records of all strangers share a quota in bytes. When the store is full, the authors with
/// the most records lose their oldest records first. If the store is lost, its records are fetched again from neighbors. This type is not thread-safe.
/// </summary>
internal sealed class RecordStore : IDisposable
{
    /// <summary>The maximum number of records from trusted authors. The value equals the maximum number of ratings that a peer retains.</summary>
    public const int MaxTrustedRecords = 16_384;

    // Strangers can cause writes, so the write-ahead log counts toward their quota.
    private const long MaxLogBytes = StrangerLimits.MaxRatingBytes / 16;

    // The ID, the author and the timestamp.
    private const int RowOverhead = 100;

    private const string Schema = """
        CREATE TABLE IF NOT EXISTS records (
          id BLOB PRIMARY KEY, author TEXT NOT NULL, wall_ms INTEGER NOT NULL, trusted INTEGER NOT NULL, bytes BLOB NOT NULL) WITHOUT ROWID;
        """;

    // Eviction ranks all records, so it frees an eighth of the capacity at a time.
    private const int SlackDivisor = 8;

    private readonly SqliteConnection _connection;
    private readonly IPeerDirectory _directory;
    private readonly long _maxStrangerBytes;

    // The number of trusted records, and the bytes of strangers' records.
    private (long Trusted, long Strangers) _usage;

    private RecordStore(SqliteConnection connection, IPeerDirectory directory, long maxStrangerBytes)
    {
        (_connection, _directory, _maxStrangerBytes) = (connection, directory, maxStrangerBytes);
        connection.CreateFunction("is_trusted", (string author) => directory.IsTrusted(author));
        connection.CreateFunction("cost", (bool isTrusted, long bytes) => GetCost(isTrusted, bytes));
        try
        {
            ApplyDirectory();
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }

    /// <summary>Returns the name of a set's file in the data directory.</summary>
    public static string GetFileName(string name) => name + ".db";

    /// <summary>Opens or creates <c>{name}.db</c> in the data directory. A corrupt file is replaced with an empty file.</summary>
    /// <param name="directory">The data directory, or null to store the records in memory.</param>
    /// <param name="name">The set's name.</param>
    /// <param name="peers">The user's trust decisions.</param>
    /// <param name="maxStrangerBytes">The maximum disk space for the records of all strangers together.</param>
    public static RecordStore Open(string? directory, string name, IPeerDirectory peers, long maxStrangerBytes)
    {
        var path = directory is null ? SqliteFile.InMemory : Path.Combine(directory, GetFileName(name));
        try
        {
            return new RecordStore(SqliteFile.Open(path, Schema), peers, maxStrangerBytes);
        }
        catch (SqliteException e) when (SqliteFile.IsCorruption(e))
        {
            SqliteFile.Delete(path);
            return new RecordStore(SqliteFile.Open(path, Schema), peers, maxStrangerBytes);
        }
    }

    /// <summary>Stores a record.</summary>
    /// <returns>The ids of the evicted records, which may include the new record.</returns>
    public IReadOnlyList<string> Put(SignedEnvelope record)
    {
        var isTrusted = _directory.IsTrusted(record.Author.ToString());
        var cost = GetCost(isTrusted, record.Bytes.Length);
        if (!isTrusted && cost > _maxStrangerBytes / 2)
        {
            return [record.Id];
        }

        cost *= _connection.Execute(
            "INSERT OR IGNORE INTO records VALUES ($id, $author, $wall, $trusted, $bytes)",
            ("$id", Convert.FromHexString(record.Id)),
            ("$author", record.Author.ToString()),
            ("$wall", (long)record.Time.WallMs),
            ("$trusted", isTrusted ? 1 : 0),
            ("$bytes", record.Bytes.ToArray())
        );
        _usage = isTrusted ? (_usage.Trusted + cost, _usage.Strangers) : (_usage.Trusted, _usage.Strangers + cost);
        return EnforceLimits();
    }

    /// <summary>Moves the records of authors whose trust has changed to their new quota. Call this method after each change of the directory.</summary>
    public void ApplyDirectory()
    {
        _connection.Execute("UPDATE records SET trusted = NOT trusted WHERE trusted <> is_trusted(author)");
        Measure();
        EnforceLimits();
    }

    /// <summary>Deletes the records that were signed before the given time.</summary>
    public void Expire(DateTimeOffset before)
    {
        _connection.Execute("DELETE FROM records WHERE wall_ms < $before", ("$before", before.ToUnixTimeMilliseconds()));
        Measure();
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

    private static long GetCost(bool isTrusted, long bytes) => isTrusted ? 1 : SqliteFile.EstimateRowBytes(bytes + RowOverhead);

    private void Measure()
    {
        using var command = _connection.Command("SELECT total(trusted), total(iif(trusted, 0, cost(0, length(bytes)))) FROM records");
        using var reader = command.ExecuteReader();
        reader.Read();
        _usage = ((long)reader.GetDouble(0), (long)reader.GetDouble(1));
    }

    private List<string> EnforceLimits()
    {
        List<string> evicted =
        [
            .. _usage.Trusted > MaxTrustedRecords + (MaxTrustedRecords / SlackDivisor) ? Evict(isTrusted: true, MaxTrustedRecords) : [],
            .. _usage.Strangers > _maxStrangerBytes ? Evict(isTrusted: false, _maxStrangerBytes - (_maxStrangerBytes / SlackDivisor)) : [],
        ];
        if (evicted.Count > 0)
        {
            Measure();
        }

        _connection.TruncateLog(MaxLogBytes);
        return evicted;
    }

    private List<string> Evict(bool isTrusted, long limit)
    {
        using var command = _connection.Command(
            """
            DELETE FROM records WHERE id IN (
              SELECT id FROM (
                SELECT id, sum(size) OVER (ORDER BY place, wall_ms DESC, id) AS used FROM (
                  SELECT id, wall_ms, cost(trusted, length(bytes)) AS size, row_number() OVER (PARTITION BY author ORDER BY wall_ms DESC, id) AS place
                  FROM records WHERE trusted = $trusted))
              WHERE used > $limit)
            RETURNING id
            """,
            ("$trusted", isTrusted ? 1 : 0),
            ("$limit", limit)
        );
        using var reader = command.ExecuteReader();
        var evicted = new List<string>();
        while (reader.Read())
        {
            evicted.Add(Convert.ToHexStringLower(reader.GetFieldValue<byte[]>(0)));
        }

        return evicted;
    }
}
