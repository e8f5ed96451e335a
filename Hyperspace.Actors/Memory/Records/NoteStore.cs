using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Memory.Records;

/// <summary>The records to add to one vnode and the IDs to delete from it, atomically.</summary>
internal sealed record MemoryChange(int Vnode, IReadOnlyList<SignedEnvelope> Added, IReadOnlyList<string> Removed);

/// <summary>Extra storage space that this peer grants to one author of notes, in addition to the free quota.</summary>
/// <param name="Author">The author's peer id.</param>
/// <param name="Bytes">The additional quota, in bytes.</param>
/// <param name="Until">The time until which new notes can use the quota. Notes that are already stored remain after that time.</param>
internal sealed record StorageGrant(string Author, long Bytes, DateTimeOffset Until);

/// <summary>Stores the replicas that this peer hosts for the note ring in <c>memory.db</c>. Writes are synced to disk. This type is thread-safe.</summary>
/// <param name="directory">The data directory.</param>
/// <param name="createMirror">Creates the writer for <see cref="Shared"/>, or null to use only the local file.</param>
internal sealed class NoteStore(string directory, Func<StoreOutboxWriter>? createMirror = null) : IDisposable
{
    /// <summary>The name of the database file in the data directory.</summary>
    public const string FileName = "memory.db";

    /// <summary>The maximum size of the write-ahead log while no write is pending, in bytes.</summary>
    public const int MaxIdleLogBytes = 512 * 1024;

    private const int MaxPageBytes = 256 * 1024;

    // PostgreSQL identifies a grant by its rowid, which VACUUM preserves only in a table with an index.
    private const string Schema = """
        PRAGMA secure_delete=ON;
        CREATE TABLE IF NOT EXISTS records (
          vnode INTEGER NOT NULL, id BLOB NOT NULL, author TEXT NOT NULL, bytes BLOB NOT NULL,
          PRIMARY KEY (vnode, id)) WITHOUT ROWID;
        CREATE TABLE IF NOT EXISTS grants (author TEXT NOT NULL, bytes INTEGER NOT NULL, until_ms INTEGER NOT NULL);
        CREATE INDEX IF NOT EXISTS records_by_author ON records (author, vnode, id);
        CREATE INDEX IF NOT EXISTS grants_by_expiry ON grants (until_ms);
        """;

    private readonly SqliteDatabase _database = new(Path.Combine(directory, FileName), Schema)
    {
        IsSynced = true,
        MaxIdleLogBytes = MaxIdleLogBytes,
        CreateMirror = createMirror,
    };

    /// <summary>The tables that are copied to PostgreSQL if the peer uses PostgreSQL. Every table of this store is copied.</summary>
    public static SharedStore Shared { get; } = new(FileName, path => SqliteFile.Open(path, Schema), ["records", "grants"]);

    /// <summary>Writes a change. Changes are applied in call order.</summary>
    /// <exception cref="SqliteException">The change was not written, for example because the disk is full.</exception>
    /// <exception cref="DatabaseException">The change was written to the local file but not yet to the peer's database.</exception>
    public Task WriteAsync(MemoryChange change) =>
        _database.WriteAsync(file =>
        {
            foreach (var record in change.Added)
            {
                const string Insert = "INSERT OR IGNORE INTO records VALUES ($0, $1, $2, $3)";
                file.Execute(Insert, change.Vnode, Convert.FromHexString(record.Id), record.Author.ToString(), record.Bytes.ToArray());
            }

            if (change.Removed.Sum(id => file.Execute("DELETE FROM records WHERE vnode = $0 AND id = $1", change.Vnode, Convert.FromHexString(id))) > 0)
            {
                _database.Erase();
            }
        });

    /// <summary>Stores a quota grant and deletes expired grants.</summary>
    public async Task GrantAsync(StorageGrant grant, DateTimeOffset now)
    {
        object[] values = [grant.Author, grant.Bytes, grant.Until.ToUnixTimeMilliseconds()];
        try
        {
            await _database
                .WriteAsync(file =>
                {
                    file.Execute("DELETE FROM grants WHERE until_ms <= $0", now.ToUnixTimeMilliseconds());
                    file.Execute("INSERT INTO grants VALUES ($0, $1, $2)", values);
                })
                .ConfigureAwait(false);
        }
        catch (DatabaseException)
        {
            // The grant's price is refunded, so delete the row before it can reach the database later.
            const string Same = "SELECT max(rowid) FROM grants WHERE (author, bytes, until_ms) = ($0, $1, $2)";
            _database.Write(file => file.Execute($"DELETE FROM grants WHERE rowid = ({Same})", values));
            throw;
        }
    }

    /// <summary>Returns the stored quota grants, some of which may have expired.</summary>
    public IReadOnlyList<StorageGrant> GetGrants() =>
        _database.Read(file =>
            file.Query("SELECT * FROM grants", row => new StorageGrant(
                row.GetString(0),
                row.GetInt64(1),
                DateTimeOffset.FromUnixTimeMilliseconds(row.GetInt64(2))
            ))
        );

    /// <summary>Loads all records of a vnode.</summary>
    public IReadOnlyList<SignedEnvelope> Load(int vnode) =>
        [.. _database.Read(file => file.Query("SELECT id, bytes FROM records WHERE vnode = $0", ToEnvelope, vnode)).OfType<SignedEnvelope>()];

    /// <summary>Returns records of a vnode by their IDs. Missing records are omitted.</summary>
    public IReadOnlyList<SignedEnvelope> Find(int vnode, IReadOnlyList<string> ids) => Find(ids.Select(id => (vnode, id)), long.MaxValue);

    /// <summary>Returns records by vnode and ID, until a total size is reached. Missing records are omitted.</summary>
    public IReadOnlyList<SignedEnvelope> Find(IEnumerable<(int Vnode, string Id)> records, long maxBytes) =>
        _database.Read(file =>
            records
                .SelectMany(key =>
                    file.Query("SELECT id, bytes FROM records WHERE vnode = $0 AND id = $1", ToEnvelope, key.Vnode, Convert.FromHexString(key.Id))
                )
                .OfType<SignedEnvelope>()
                .TakeWhile((record, i) => (maxBytes -= record.Bytes.Length) >= 0 || i == 0)
                .ToList()
        );

    /// <summary>Returns the storage that each author uses in each vnode.</summary>
    public IReadOnlyList<(int Vnode, string Author, StorageUsage Usage)> GetUsage() =>
        _database.Read(file =>
            file.Query("SELECT vnode, author, length(bytes), count(*) FROM records GROUP BY 1, 2, 3", row =>
                (row.GetInt32(0), row.GetString(1), StorageUsage.Of(row.GetInt32(2), row.GetInt64(3)))
            )
        );

    /// <summary>Returns about 256 KiB of an author's records, ordered by vnode and ID. The page starts after the given vnode and ID.</summary>
    public IReadOnlyList<(int Vnode, SignedEnvelope Record)> GetByAuthor(string author, int vnode, string after) =>
        _database.Read(file =>
        {
            const string Page = "SELECT id, bytes, vnode FROM records WHERE author = $0 AND (vnode, id) > ($1, $2) ORDER BY vnode, id";
            using var rows = file.Read(Page, author, vnode, Convert.FromHexString(after));
            var page = new List<(int, SignedEnvelope)>();
            var bytes = 0;
            while (bytes < MaxPageBytes && rows.Read())
            {
                if (ToEnvelope(rows) is { } envelope)
                {
                    page.Add((rows.GetInt32(2), envelope));
                    bytes += envelope.Bytes.Length;
                }
            }

            return page;
        });

    /// <inheritdoc/>
    public void Dispose() => _database.Dispose();

    private static SignedEnvelope? ToEnvelope(SqliteDataReader row) =>
        SignedEnvelope.OpenStored(row.GetFieldValue<byte[]>(1), Convert.ToHexStringLower(row.GetFieldValue<byte[]>(0)));
}
