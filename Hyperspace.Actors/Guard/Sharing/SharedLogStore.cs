using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Guard.Sharing;

/// <summary>Stores the entries of the <see cref="SharedLog"/> in <c>shared.db</c>. The file is opened on first use.</summary>
/// <param name="path">The path of the file, or <see cref="SqliteFile.InMemory"/>.</param>
/// <param name="maxEntriesPerKind">The number of entries of each kind to retain.</param>
/// <param name="share">Creates the writer that copies the rows to PostgreSQL, or null to use only the file.</param>
internal sealed class SharedLogStore(string path, int maxEntriesPerKind = SharingLimits.MaxEntriesPerKind, Func<IDatabaseMirror>? share = null) : IDisposable
{
    /// <summary>The name of the file in the data directory.</summary>
    public const string FileName = "shared.db";

    private const string Schema = """
        PRAGMA cache_size = -256;
        PRAGMA wal_autocheckpoint = 128;
        CREATE TABLE IF NOT EXISTS entries (
          hash INTEGER NOT NULL UNIQUE, kind TEXT NOT NULL, recipient_type TEXT NOT NULL, recipient TEXT NOT NULL, id TEXT NOT NULL, summary TEXT NOT NULL,
          first_ms INTEGER NOT NULL, last_ms INTEGER NOT NULL, count INTEGER NOT NULL);
        CREATE INDEX IF NOT EXISTS entries_by_kind ON entries (kind, last_ms);
        CREATE INDEX IF NOT EXISTS entries_by_time ON entries (last_ms);
        """;

    private const string Upsert = """
        INSERT INTO entries VALUES ($0, $1, $2, $3, $4, $5, $6, $7, $8)
        ON CONFLICT (hash) DO UPDATE SET last_ms = max(last_ms, excluded.last_ms), count = count + excluded.count
        """;

    private const string Trim =
        "DELETE FROM entries WHERE rowid IN (SELECT rowid FROM entries WHERE kind = $0 ORDER BY last_ms DESC, rowid DESC LIMIT -1 OFFSET $1)";

    private const string Select = "SELECT kind, recipient_type, recipient, id, summary, first_ms, last_ms, count FROM entries";

    private const string Filter = """
        kind <> $1 AND last_ms >= $2
          AND ($3 = '' OR instr($3, char(10) || recipient || char(10)) OR instr($3, char(10) || recipient_type || char(10)))
          AND instr(lower(summary || ' ' || id), lower($4))
        ORDER BY last_ms DESC, rowid DESC LIMIT $5 OFFSET $6
        """;

    // The hash is replaced too, because it would confirm a guess of the text.
    private const string EraseText = $"""
        UPDATE entries SET summary = '(deleted)', hash = random()
        WHERE kind IN ('{SharedKinds.Note}', '{SharedKinds.Run}', '{SharedKinds.Lesson}', '{SharedKinds.Vote}', '{SharedKinds.Call}')
          AND (id IN (SELECT value FROM json_each($0)) OR summary IN (SELECT value FROM json_each($1)))
        """;

    private const string ExpireText = $"""
        UPDATE entries SET summary = '(expired)', hash = random() WHERE last_ms < $0 AND summary <> '(expired)'
          AND kind IN ('{SharedKinds.Call}', '{SharedKinds.Result}', '{SharedKinds.Task}', '{SharedKinds.Fetch}', '{SharedKinds.Search}', '{SharedKinds.Run}')
        """;

    private const string Merge = """
        INSERT INTO main.entries SELECT * FROM unshared.entries WHERE true ON CONFLICT (hash)
        DO UPDATE SET first_ms = min(first_ms, excluded.first_ms), last_ms = max(last_ms, excluded.last_ms), count = count + excluded.count
        """;

    private readonly SqliteDatabase _database = new(path, Schema) { CreateMirror = share };

    /// <summary>The table that a cluster's database holds.</summary>
    public static SharedStore Shared { get; } = new(FileName, path => SqliteFile.Open(path, Schema), ["entries"]) { MergeSql = Merge };

    /// <summary>Creates a peer's store.</summary>
    public static SharedLogStore Create(PeerOptions options, ILogger log) =>
        new(Path.Combine(options.DataDirectory, FileName), share: Shared.GetWriterFactory(options, log));

    /// <summary>Adds entries in one transaction, and deletes the oldest entries of each kind that exceeds its limit.</summary>
    public void Add(IReadOnlyList<SharedEntry> entries) =>
        _database.Write(file =>
        {
            foreach (var (kind, to, id, summary, firstAt, at, count) in entries)
            {
                var hash = BitConverter.ToInt64(SHA256.HashData(Encoding.UTF8.GetBytes($"{kind}\n{to.Type}\n{to.Name}\n{id}\n{summary}")));
                file.Execute(Upsert, hash, kind, to.Type, to.Name, id, summary, firstAt.ToUnixTimeMilliseconds(), at.ToUnixTimeMilliseconds(), count);
            }

            foreach (var kind in entries.Select(entry => entry.Kind).Distinct())
            {
                file.Execute(Trim, kind, maxEntriesPerKind);
            }
        });

    /// <summary>Returns the matching entries, newest first.</summary>
    public IReadOnlyList<SharedEntry> List(SharedFilter filter)
    {
        var hidden = filter.IncludesSync || filter.Kind is not null ? "" : SharedKinds.Sync;
        var since = filter.Since?.ToUnixTimeMilliseconds() ?? 0;
        var to = filter.Recipients is null ? "" : $"\n{string.Join('\n', filter.Recipients)}\n";
        var query = $"{Select} WHERE {(string.IsNullOrEmpty(filter.Kind) ? "$0 = ''" : "kind = $0")} AND {Filter}";
        return _database.Read(file => file.Query(query, ToEntry, filter.Kind ?? "", hidden, since, to, filter.Text ?? "", filter.Limit, filter.Offset));
    }

    /// <summary>Erases the summary of each note, run, lesson, vote or call that matches one of the given IDs or summaries.</summary>
    public void Erase(IReadOnlyList<string> ids, IReadOnlyList<string> summaries)
    {
        var erased = _database.Write(file =>
        {
            // Even if no entry matches, because the log may still hold an entry that was evicted.
            _database.Erase();
            return file.Execute(EraseText, JsonSerializer.Serialize(ids), JsonSerializer.Serialize(summaries));
        });

        // Otherwise a failover could bring the text back.
        if (erased > 0)
        {
            _database.FlushAsync().GetAwaiter().GetResult();
        }
    }

    /// <summary>Erases the text of the calls, tasks, searches and runs from before a Unix time in milliseconds.</summary>
    public void Expire(long beforeMs) =>
        _database.Write(file =>
        {
            if (file.Execute(ExpireText, beforeMs) > 0)
            {
                _database.Erase();
            }
        });

    /// <inheritdoc/>
    public void Dispose() => _database.Dispose();

    private static SharedEntry ToEntry(SqliteDataReader row)
    {
        var firstAt = DateTimeOffset.FromUnixTimeMilliseconds(row.GetInt64(5));
        var at = DateTimeOffset.FromUnixTimeMilliseconds(row.GetInt64(6));
        return new(row.GetString(0), new Recipient(row.GetString(1), row.GetString(2)), row.GetString(3), row.GetString(4), firstAt, at, row.GetInt64(7));
    }
}
