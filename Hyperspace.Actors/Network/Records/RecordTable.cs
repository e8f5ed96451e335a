using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Network.Records;

/// <summary>The properties of a record that decide its status.</summary>
internal sealed record RecordHeader(string Id, string Type, string Author, string Slot, RecordStatus Status)
{
    /// <summary>The record's position in the store. A record gets a new position when its status changes.</summary>
    public long Position { get; init; }

    /// <summary>The audience under which the record is stored.</summary>
    public Audience Audience { get; init; } = Audience.Private;

    /// <summary>The ID of the circle for which the record was signed, or an empty string.</summary>
    public string CircleId { get; init; } = "";

    /// <summary>The ID by which approvals and takedowns name the record.</summary>
    public string ReviewId { get; init; } = Id;

    /// <summary>The timestamp that orders the versions of the slot.</summary>
    public HybridTime Time { get; init; }

    /// <summary>Whether the circle's members may receive the record.</summary>
    public bool IsServed => Status is RecordStatus.Accepted or RecordStatus.Pending;
}

/// <summary>The quota that a record counts against. The numbers are stored, in the column <c>is_history</c>.</summary>
internal enum RecordQuota
{
    /// <summary>Text and decisions, which are limited per author and synced to disk.</summary>
    Author = 0,

    /// <summary>History, of which the oldest is evicted.</summary>
    History = 1,

    /// <summary>The vectors of notes. They are limited per author too, but never take the place of text.</summary>
    Vectors = 2,
}

/// <summary>
/// The schema of <c>records.db</c>, and the statements that read and write its rows. A condition's parameters are named <c>$0</c>, <c>$1</c>, …
/// </summary>
internal static class RecordTable
{
    private const string Header =
        $"id, type, author, slot, status, position, audience, circle, wall_ms, counter, iif(type = '{EnvelopeTypes.Capabilities}', bytes, NULL)";

    /// <summary>The SQL that creates the tables. A withheld record leaves its slot free for the accepted version.</summary>
    public const string Schema = """
        CREATE TABLE IF NOT EXISTS records (
            position INTEGER PRIMARY KEY AUTOINCREMENT, id BLOB NOT NULL, type TEXT NOT NULL, author TEXT NOT NULL, slot TEXT NOT NULL,
            status INTEGER NOT NULL, audience TEXT NOT NULL, circle TEXT NOT NULL, wall_ms INTEGER NOT NULL, counter INTEGER NOT NULL,
            expires_ms INTEGER, is_history INTEGER NOT NULL, bytes BLOB NOT NULL);
        CREATE INDEX IF NOT EXISTS records_by_id ON records (id, status, circle);
        CREATE INDEX IF NOT EXISTS records_by_slot ON records (slot, author);
        CREATE INDEX IF NOT EXISTS records_by_position ON records (position, type, status);
        CREATE INDEX IF NOT EXISTS records_by_expiry ON records (expires_ms) WHERE expires_ms IS NOT NULL;
        CREATE INDEX IF NOT EXISTS records_by_author ON records (circle, author, wall_ms) WHERE circle <> '';
        CREATE INDEX IF NOT EXISTS unaccepted_records ON records (status, position) WHERE status > 0;
        CREATE TABLE IF NOT EXISTS policies (circle TEXT PRIMARY KEY, fingerprint TEXT NOT NULL);
        CREATE TABLE IF NOT EXISTS usage (
            audience TEXT, is_history INTEGER, author TEXT, bytes INTEGER, PRIMARY KEY (audience, is_history, author)) WITHOUT ROWID;
        CREATE TRIGGER IF NOT EXISTS record_added AFTER INSERT ON records BEGIN
            INSERT INTO usage VALUES (new.audience, new.is_history, new.author, length(new.bytes)) ON CONFLICT DO UPDATE SET bytes = bytes + excluded.bytes;
        END;
        CREATE TRIGGER IF NOT EXISTS record_deleted AFTER DELETE ON records BEGIN
            UPDATE usage SET bytes = bytes - length(old.bytes) WHERE (audience, is_history, author) = (old.audience, old.is_history, old.author);
        END;
        """;

    /// <summary>The tables that a peer with several processes also stores in PostgreSQL.</summary>
    public static SharedStore Shared { get; } = new(RecordStore.FileName, path => SqliteFile.Open(path, Schema), ["records", "policies"]);

    /// <summary>Returns whether records of a type accumulate without anybody writing them, so that old ones must make way.</summary>
    public static bool IsHistory(string type) =>
        type
            is EnvelopeTypes.Trajectory
                or EnvelopeTypes.RunVerdict
                or EnvelopeTypes.MemoryCursors
                or EnvelopeTypes.RunBody
                or EnvelopeTypes.Outcomes
                or EnvelopeTypes.Usage
                or EnvelopeTypes.Feedback
                or EnvelopeTypes.Holdout
                or EnvelopeTypes.Rating
                or EnvelopeTypes.Settlement
                or EnvelopeTypes.MatrixDelta;

    /// <summary>Returns the quota that records of a type count against.</summary>
    public static RecordQuota GetQuota(string type) =>
        type switch
        {
            EnvelopeTypes.MemoryVectors => RecordQuota.Vectors,
            _ when IsHistory(type) => RecordQuota.History,
            _ => RecordQuota.Author,
        };

    /// <summary>Returns the slot of the empty record with which a run's peer confirms sealed feedback.</summary>
    public static string GetReceiptSlot(string recordId) => $"receipt/{recordId}";

    /// <summary>Returns whether a record is sealed feedback that was neither confirmed nor withdrawn.</summary>
    public static bool IsUndelivered(this SqliteStatements file, RecordHeader header) =>
        header is { Type: EnvelopeTypes.Feedback, Status: RecordStatus.Private or RecordStatus.Accepted }
        && file.Scalar("SELECT 1 FROM records WHERE slot = $0", GetReceiptSlot(header.Id)) is null
        && file.Scalar("SELECT bytes FROM records WHERE id = $0", Convert.FromHexString(header.Id)) is byte[] bytes
        && SignedEnvelope.OpenStored(bytes, header.Id) is { Payload.IsEmpty: false };

    /// <summary>Returns a clause that selects the records of some types without reading other records.</summary>
    public static string OfTypes(IEnumerable<string> types) => $"INDEXED BY records_by_position WHERE {HasType(types)}";

    /// <summary>Returns a clause that selects the records of some types that have a status, without reading accepted records for another status.</summary>
    public static string OfStatus(IEnumerable<string> types, RecordStatus status) =>
        (status > RecordStatus.Accepted ? $"INDEXED BY unaccepted_records WHERE status > 0 AND {HasType(types)}" : OfTypes(types))
        + $" AND status = {(int)status}";

    /// <summary>Returns the condition that a record has one of some types.</summary>
    public static string HasType(IEnumerable<string> types) => $"type IN ('{string.Join("', '", types)}')";

    /// <summary>Adds a row.</summary>
    public static void Insert(this SqliteStatements file, RecordHeader header, SignedEnvelope record, long? expiresMs) =>
        file.Execute(
            "INSERT INTO records VALUES (NULL, $0, $1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11)",
            Convert.FromHexString(header.Id),
            header.Type,
            header.Author,
            header.Slot,
            (int)header.Status,
            header.Audience.Value,
            header.CircleId,
            (long)header.Time.WallMs,
            (long)header.Time.Counter,
            expiresMs,
            (int)GetQuota(header.Type),
            record.Bytes.ToArray()
        );

    /// <summary>Copies the records of a damaged file that still have a valid signature to a new file, and returns their number.</summary>
    public static int Salvage(string damaged, string path)
    {
        using var database = new SqliteDatabase(path, Schema) { IsSynced = true };
        var ids = new HashSet<string>();
        database.Write(file =>
        {
            foreach (var (_, row) in SqlitePageScanner.ReadRows(damaged))
            {
                if (row is not [null, _, _, _, _, long status, string audience, string circle, _, _, var expiresMs, .., byte[] bytes])
                {
                    continue;
                }

                if (SignedEnvelope.OpenAnyAudience(bytes, null, out _) is not { } record)
                {
                    continue;
                }

                if (ids.Add(record.Id))
                {
                    var header = new RecordHeader(record.Id, record.Type, record.Author.ToString(), record.SlotOrId, (RecordStatus)status)
                    {
                        Audience = Audience.FromWire(audience) ?? Audience.Private,
                        CircleId = circle,
                        Time = record.Time,
                    };
                    file.Insert(header, record, expiresMs as long?);
                }
            }

            // Without a fingerprint, each circle's policy is applied again.
            file.Execute("INSERT INTO policies SELECT DISTINCT circle, '' FROM records WHERE circle <> ''");
        });
        database.Writer.Connection.Execute("PRAGMA wal_checkpoint(TRUNCATE)");
        return ids.Count;
    }

    /// <summary>Returns the headers of the rows that match a clause.</summary>
    public static List<RecordHeader> Headers(this SqliteStatements file, string clause, params ReadOnlySpan<object?> values) =>
        file.Query($"SELECT {Header} FROM records {clause}", ToHeader, values);

    /// <summary>Returns the rows that match a clause. The record is null if its bytes are damaged.</summary>
    public static List<(RecordHeader Header, SignedEnvelope? Record)> Rows(this SqliteStatements file, string clause, params ReadOnlySpan<object?> values) =>
        file.Query($"SELECT {Header}, bytes FROM records {clause}", ToRow, values);

    private static (RecordHeader, SignedEnvelope?) ToRow(SqliteDataReader row)
    {
        var header = ToHeader(row);
        return (header, SignedEnvelope.OpenStored(row.GetFieldValue<byte[]>(11), header.Id));
    }

    private static RecordHeader ToHeader(SqliteDataReader row)
    {
        var id = Convert.ToHexStringLower(row.GetFieldValue<byte[]>(0));
        var capabilities = row[10] is byte[] bytes ? SignedEnvelope.OpenStored(bytes, id) : null;
        return new RecordHeader(id, Type: row.GetString(1), Author: row.GetString(2), Slot: row.GetString(3), (RecordStatus)row.GetInt32(4))
        {
            ReviewId = capabilities is null ? id : CirclePolicy.GetReviewId(capabilities),
            Position = row.GetInt64(5),
            Audience = new Audience(row.GetString(6)),
            CircleId = row.GetString(7),
            Time = new HybridTime((ulong)row.GetInt64(8), (uint)row.GetInt64(9)),
        };
    }
}
