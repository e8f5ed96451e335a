using Hyperspace.Actors.Circles.Membership;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Persistence.Sqlite;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Circles.Records;

/// <summary>
/// Stores the records of all circles in <c>circles.db</c>. The file is opened on first use. If it is lost, the records are fetched again from other members.
/// This type is thread-safe.
/// </summary>
/// <param name="path">The path of the file, or <see cref="SqliteFile.InMemory"/>.</param>
/// <param name="maxBytes">The maximum total size of one circle's records.</param>
internal sealed class CircleRecordStore(string path, long maxBytes = CircleLimits.MaxRecordBytes) : IDisposable
{
    /// <summary>The name of the file in the data directory.</summary>
    public const string FileName = "circles.db";

    private const int MinDroppedIds = 65_536;

    // A record without a slot uses its ID as the slot. Retracted text must not stay in free pages, hence secure_delete.
    private const string Schema = """
        PRAGMA secure_delete = ON;
        CREATE TABLE IF NOT EXISTS records (
          seq INTEGER PRIMARY KEY AUTOINCREMENT, circle TEXT NOT NULL, id BLOB NOT NULL, author TEXT NOT NULL, slot TEXT NOT NULL, type TEXT NOT NULL,
          wall_ms INTEGER NOT NULL, counter INTEGER NOT NULL, expires_ms INTEGER NOT NULL, size INTEGER NOT NULL, bytes BLOB NOT NULL);
        CREATE UNIQUE INDEX IF NOT EXISTS records_by_id ON records (circle, id);
        CREATE UNIQUE INDEX IF NOT EXISTS records_by_slot ON records (circle, author, slot);
        CREATE TABLE IF NOT EXISTS consumers (name TEXT PRIMARY KEY, seq INTEGER NOT NULL);
        """;

    private readonly Lock _gate = new();
    private readonly Dictionary<string, Usage> _usage = [];
    private readonly SqliteEraser _eraser = new(path);
    private SqliteConnection? _connection;
    private bool _hasDeletedText;
    private bool _isDisposed;

    /// <summary>Whether the store may contain records. A peer without circles never creates the file.</summary>
    public bool Exists => _connection is not null || File.Exists(path);

    private SqliteConnection Connection => _isDisposed ? throw new ObjectDisposedException(FileName) : _connection ??= Open();

    /// <summary>Stores records in one transaction. A record is dropped if its slot holds a later record.</summary>
    /// <param name="circleId">The circle.</param>
    /// <param name="records">The records.</param>
    /// <param name="isJustSigned">
    /// Whether this peer has just signed the records. If true, the records also replace versions that are dated in the future.
    /// </param>
    /// <returns>Whether any record was new.</returns>
    public bool Put(string circleId, IReadOnlyList<SignedEnvelope> records, bool isJustSigned = false)
    {
        lock (_gate)
        {
            var usage = GetUsage(circleId);
            try
            {
                using var transaction = Connection.BeginTransaction();
                var added = records.Count(record => Put(circleId, record, usage, isJustSigned));
                while (usage.Bytes > maxBytes || usage.Count > CircleLimits.MaxRecords)
                {
                    Evict(circleId, usage);
                }

                transaction.Commit();
                if (_hasDeletedText)
                {
                    _hasDeletedText = false;
                    _eraser.Request();
                }

                return added > 0;
            }
            catch (SqliteException)
            {
                _usage.Remove(circleId);
                throw;
            }
        }
    }

    /// <summary>Returns the key under which a record replaces its author's earlier versions.</summary>
    public static string GetSlot(SignedEnvelope record) => record.Slot.Length > 0 ? "/" + record.Slot : record.Id;

    /// <summary>Returns whether a circle record was never stored: the store has no such or later version, and cannot have evicted one.</summary>
    public bool IsMissing(SignedEnvelope record)
    {
        lock (_gate)
        {
            var sql = "SELECT id FROM records WHERE circle = $circle AND author = $author AND slot = $slot AND (wall_ms, counter) >= ($wall, $counter)";
            (string, object)[] author = [("$circle", record.Audience.CircleId!), ("$author", record.Author.ToString()), ("$wall", (long)record.Time.WallMs)];
            if (Query(sql, Blob(0), [.. author, ("$slot", GetSlot(record)), ("$counter", record.Time.Counter)]) is not [])
            {
                return false;
            }

            // Only a large circle has evicted records, and it evicts an author's oldest first.
            var usage = GetUsage(record.Audience.CircleId!);
            return (usage.Bytes < maxBytes / 2 && usage.Count < CircleLimits.MaxRecords / 2)
                || Query("SELECT id FROM records WHERE circle = $circle AND author = $author AND wall_ms < $wall LIMIT 1", Blob(0), author) is not [];
        }
    }

    /// <summary>Returns the IDs of a circle's stored records.</summary>
    public IdSet GetIds(string circleId)
    {
        lock (_gate)
        {
            return GetUsage(circleId).Ids ??= IdSet.Create(Query("SELECT id FROM records WHERE circle = $circle", Blob(0), ("$circle", circleId)));
        }
    }

    /// <summary>Returns the IDs of the records that must not be fetched, because they are stored or were recently dropped.</summary>
    public IdSet GetKnownIds(string circleId)
    {
        lock (_gate)
        {
            var usage = GetUsage(circleId);
            (usage.Dropped, usage.NewlyDropped) = (usage.Dropped.Add(IdSet.Create(usage.NewlyDropped)), []);
            return GetIds(circleId).Union(usage.Dropped.All);
        }
    }

    /// <summary>Finds records by ID, up to a total size. Also returns the number of IDs that were looked up.</summary>
    public (IReadOnlyList<SignedEnvelope> Found, int LookedFor) Find(string circleId, IReadOnlyList<byte[]> ids, int maxTotalBytes)
    {
        lock (_gate)
        {
            var (found, total, lookedFor) = (new List<SignedEnvelope>(), 0, 0);
            for (; lookedFor < ids.Count && total < maxTotalBytes; lookedFor++)
            {
                var sql = "SELECT id, bytes FROM records WHERE circle = $circle AND id = $id";
                if (Query(sql, ToEnvelope, ("$circle", circleId), ("$id", ids[lookedFor])) is [{ } record])
                {
                    found.Add(record);
                    total += record.Bytes.Length;
                }
            }

            return (found, lookedFor);
        }
    }

    /// <summary>Returns the next records of the given types after a position, and the position to continue from.</summary>
    public (IReadOnlyList<SignedEnvelope> Records, long Position) Read(IReadOnlyList<string> types, long after, int limit)
    {
        lock (_gate)
        {
            var rows = Query(
                "SELECT id, bytes, seq FROM records WHERE seq > $after AND instr($types, ' ' || type || ' ') ORDER BY seq LIMIT $limit",
                row => (Record: ToEnvelope(row), Position: row.GetInt64(2)),
                ("$after", after),
                ("$types", $" {string.Join(' ', types)} "),
                ("$limit", limit)
            );
            var position = rows.Count == limit ? rows[^1].Position : Query("SELECT coalesce(max(seq), 0) FROM records", row => row.GetInt64(0))[0];
            return ([.. rows.Select(row => row.Record).OfType<SignedEnvelope>()], Math.Max(after, position));
        }
    }

    /// <summary>Returns a consumer's saved position, or 0.</summary>
    public long GetPosition(string consumer)
    {
        lock (_gate)
        {
            return Query("SELECT seq FROM consumers WHERE name = $name", row => row.GetInt64(0), ("$name", consumer)).SingleOrDefault();
        }
    }

    /// <summary>Saves a consumer's position.</summary>
    public void SavePosition(string consumer, long position)
    {
        lock (_gate)
        {
            Connection.Execute("INSERT OR REPLACE INTO consumers VALUES ($name, $seq)", ("$name", consumer), ("$seq", position));
        }
    }

    /// <summary>Deletes expired records, and the records of all circles except the given ones.</summary>
    public void Prune(IEnumerable<string> circleIds, DateTimeOffset now)
    {
        lock (_gate)
        {
            var sql = "DELETE FROM records WHERE NOT instr($circles, circle) OR expires_ms BETWEEN 1 AND $now";
            if (Exists && Connection.Execute(sql, ("$circles", string.Join(' ', circleIds)), ("$now", now.ToUnixTimeMilliseconds())) > 0)
            {
                _usage.Clear();
                _eraser.Request();
            }
        }
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        lock (_gate)
        {
            _isDisposed = true;
            _eraser.Dispose();
            _connection?.Dispose();
        }
    }

    private bool Put(string circleId, SignedEnvelope record, Usage usage, bool isJustSigned)
    {
        var id = Convert.FromHexString(record.Id);
        (string, object)[] slot = [("$circle", circleId), ("$author", record.Author.ToString()), ("$slot", GetSlot(record))];
        (string, object)[] version = [("$wall", (long)record.Time.WallMs), ("$counter", record.Time.Counter), ("$id", id)];
        var count = usage.Count;
        Delete(
            "circle = $circle AND author = $author AND slot = $slot AND ((wall_ms, counter, id) < ($wall, $counter, $id) OR wall_ms > $latest)",
            usage,
            [.. slot, .. version, ("$latest", isJustSigned ? (long)(record.Time.WallMs + HybridTime.MaxSkewMs) : long.MaxValue)]
        );
        _hasDeletedText |= usage.Count < count && record.Type is EnvelopeTypes.MemoryForget or EnvelopeTypes.PlaybookDelta or EnvelopeTypes.Trajectory;
        var isNew =
            Connection.Execute(
                "INSERT OR IGNORE INTO records VALUES (NULL, $circle, $id, $author, $slot, $type, $wall, $counter, $expires, length($bytes), $bytes)",
                [.. slot, .. version, ("$type", record.Type), ("$expires", (long)Math.Min(record.ExpiresMs, long.MaxValue)), ("$bytes", record.Bytes.ToArray())]
            ) > 0;
        if (isNew)
        {
            (usage.Count, usage.Bytes, usage.Ids) = (usage.Count + 1, usage.Bytes + record.Bytes.Length, null);
        }
        else
        {
            usage.Drop(id);
        }

        return isNew;
    }

    // Evicts a tenth of one author's records at a time, because finding that author reads the whole circle.
    private void Evict(string circleId, Usage usage)
    {
        var measure = usage.Bytes > maxBytes ? "sum(size)" : "count(*)";
        var (author, count) = Query(
            $"SELECT author, count(*) FROM records WHERE circle = $circle GROUP BY author ORDER BY {measure} DESC LIMIT 1",
            row => (row.GetString(0), row.GetInt32(1)),
            ("$circle", circleId)
        )[0];
        Delete(
            "seq IN (SELECT seq FROM records WHERE circle = $circle AND author = $author ORDER BY wall_ms, counter LIMIT $limit)",
            usage,
            [("$circle", circleId), ("$author", author), ("$limit", (count / 10) + 1)]
        );
    }

    private void Delete(string condition, Usage usage, (string, object)[] parameters)
    {
        foreach (var (id, size) in Query($"DELETE FROM records WHERE {condition} RETURNING id, size", row => (Blob(0)(row), row.GetInt64(1)), parameters))
        {
            (usage.Count, usage.Bytes, usage.Ids) = (usage.Count - 1, usage.Bytes - size, null);
            usage.Drop(id);
        }
    }

    private Usage GetUsage(string circleId) =>
        _usage.TryGetValue(circleId, out var usage)
            ? usage
            : _usage[circleId] = Query(
                "SELECT count(*), coalesce(sum(size), 0) FROM records WHERE circle = $circle",
                row => new Usage { Count = row.GetInt32(0), Bytes = row.GetInt64(1) },
                ("$circle", circleId)
            )[0];

    private List<T> Query<T>(string sql, Func<SqliteDataReader, T> map, params ReadOnlySpan<(string Name, object Value)> parameters)
    {
        using var command = Connection.Command(sql, parameters);
        using var reader = command.ExecuteReader();
        var rows = new List<T>();
        while (reader.Read())
        {
            rows.Add(map(reader));
        }

        return rows;
    }

    private SqliteConnection Open()
    {
        try
        {
            return SqliteFile.Open(path, Schema);
        }
        catch (SqliteException e) when (SqliteFile.IsCorruption(e))
        {
            SqliteFile.Delete(path);
            return SqliteFile.Open(path, Schema);
        }
    }

    private static Func<SqliteDataReader, byte[]> Blob(int column) => row => row.GetFieldValue<byte[]>(column);

    private static SignedEnvelope? ToEnvelope(SqliteDataReader row) => SignedEnvelope.OpenStored(Blob(1)(row), Convert.ToHexStringLower(Blob(0)(row)));

    private sealed class Usage
    {
        public int Count { get; set; }

        public long Bytes { get; set; }

        public IdSet? Ids { get; set; }

        public RecentIdSet Dropped { get; set; } = RecentIdSet.Empty(MinDroppedIds);

        // Merged into Dropped in bulk, because each merge copies the whole set.
        public List<byte[]> NewlyDropped { get; set; } = [];

        public void Drop(byte[] id)
        {
            if (NewlyDropped.Count < MinDroppedIds)
            {
                NewlyDropped.Add(id);
            }
        }
    }
}
