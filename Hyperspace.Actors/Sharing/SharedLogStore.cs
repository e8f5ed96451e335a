using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Persistence.Sqlite;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Sharing;

/// <summary>Stores the entries of the <see cref="SharedLog"/> in <c>shared.db</c>. The file is opened on first use. This type is not thread-safe.</summary>
/// <param name="path">The path of the file, or <see cref="SqliteFile.InMemory"/>.</param>
/// <param name="maxEntriesPerKind">The number of entries of each kind to retain.</param>
internal sealed class SharedLogStore(string path, int maxEntriesPerKind = SharingLimits.MaxEntriesPerKind) : IDisposable
{
    /// <summary>The name of the file in the data directory.</summary>
    public const string FileName = "shared.db";

    private const string Schema = """
        PRAGMA cache_size = -256;
        PRAGMA secure_delete = ON;
        PRAGMA wal_autocheckpoint = 128;
        CREATE TABLE IF NOT EXISTS entries (
          hash INTEGER NOT NULL UNIQUE, kind TEXT NOT NULL, recipient_type TEXT NOT NULL, recipient TEXT NOT NULL, id TEXT NOT NULL, summary TEXT NOT NULL,
          first_ms INTEGER NOT NULL, last_ms INTEGER NOT NULL, count INTEGER NOT NULL);
        CREATE INDEX IF NOT EXISTS entries_by_kind ON entries (kind, last_ms);
        """;

    private const string Upsert = """
        INSERT INTO entries VALUES ($hash, $kind, $type, $recipient, $id, $summary, $first, $last, $count)
        ON CONFLICT (hash) DO UPDATE SET last_ms = max(last_ms, excluded.last_ms), count = count + excluded.count
        """;

    private const string Trim =
        "DELETE FROM entries WHERE rowid IN (SELECT rowid FROM entries WHERE kind = $kind ORDER BY last_ms DESC, rowid DESC LIMIT -1 OFFSET $max)";

    private const string Select = """
        SELECT kind, recipient_type, recipient, id, summary, first_ms, last_ms, count FROM entries
        WHERE ($kind = '' OR kind = $kind) AND kind <> $hidden AND last_ms >= $since
          AND ($to = '' OR instr($to, char(10) || recipient || char(10)) OR instr($to, char(10) || recipient_type || char(10)))
          AND instr(lower(summary || ' ' || id), lower($text))
        ORDER BY last_ms DESC, rowid DESC LIMIT $limit OFFSET $offset
        """;

    // The hash is replaced too, because it would confirm a guess of the text.
    private const string EraseText = $"""
        UPDATE entries SET summary = '(deleted)', hash = random()
        WHERE kind IN ('{SharedKinds.Note}', '{SharedKinds.Run}', '{SharedKinds.Lesson}', '{SharedKinds.Vote}')
          AND (id IN (SELECT value FROM json_each($ids)) OR summary IN (SELECT value FROM json_each($summaries)))
        """;

    private readonly SqliteEraser _eraser = new(path);
    private SqliteConnection? _connection;

    private SqliteConnection Connection => _connection ??= Open();

    /// <summary>Adds entries in one transaction, and deletes the oldest entries of each kind that exceeds its limit.</summary>
    public void Add(IReadOnlyList<SharedEntry> entries)
    {
        using var transaction = Connection.BeginTransaction();
        foreach (var entry in entries)
        {
            var key = $"{entry.Kind}\n{entry.To.Type}\n{entry.To.Name}\n{entry.Id}\n{entry.Summary}";
            Connection.Execute(
                Upsert,
                ("$hash", BitConverter.ToInt64(SHA256.HashData(Encoding.UTF8.GetBytes(key)))),
                ("$kind", entry.Kind),
                ("$type", entry.To.Type),
                ("$recipient", entry.To.Name),
                ("$id", entry.Id),
                ("$summary", entry.Summary),
                ("$first", entry.FirstAt.ToUnixTimeMilliseconds()),
                ("$last", entry.At.ToUnixTimeMilliseconds()),
                ("$count", entry.Count)
            );
        }

        foreach (var kind in entries.Select(entry => entry.Kind).Distinct())
        {
            Connection.Execute(Trim, ("$kind", kind), ("$max", maxEntriesPerKind));
        }

        transaction.Commit();
    }

    /// <summary>Returns the matching entries, newest first.</summary>
    public IReadOnlyList<SharedEntry> List(SharedFilter filter)
    {
        using var command = Connection.Command(
            Select,
            ("$kind", filter.Kind ?? ""),
            ("$hidden", filter.IncludesSync || filter.Kind is not null ? "" : SharedKinds.Sync),
            ("$since", filter.Since?.ToUnixTimeMilliseconds() ?? 0),
            ("$to", filter.Recipients is null ? "" : $"\n{string.Join('\n', filter.Recipients)}\n"),
            ("$text", filter.Text ?? ""),
            ("$limit", filter.Limit),
            ("$offset", filter.Offset)
        );
        using var row = command.ExecuteReader();
        var entries = new List<SharedEntry>();
        while (row.Read())
        {
            var (firstAt, at) = (DateTimeOffset.FromUnixTimeMilliseconds(row.GetInt64(5)), DateTimeOffset.FromUnixTimeMilliseconds(row.GetInt64(6)));
            var to = new Recipient(row.GetString(1), row.GetString(2));
            entries.Add(new SharedEntry(row.GetString(0), to, row.GetString(3), row.GetString(4), firstAt, at, row.GetInt64(7)));
        }

        return entries;
    }

    /// <summary>Erases the summary of each note, run, lesson or vote that matches one of the given IDs or summaries.</summary>
    public void Erase(IReadOnlyList<string> ids, IReadOnlyList<string> summaries)
    {
        if (_connection is not null || File.Exists(path))
        {
            Connection.Execute(EraseText, ("$ids", JsonSerializer.Serialize(ids)), ("$summaries", JsonSerializer.Serialize(summaries)));

            // Even if no entry matched, because the log may still hold an entry that was evicted.
            _eraser.Request();
            Connection.TruncateLog(0);
        }
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _eraser.Dispose();
        _connection?.Dispose();
    }

    private SqliteConnection Open()
    {
        try
        {
            return SqliteFile.Open(path, Schema);
        }
        catch (SqliteException e) when (SqliteFile.IsCorruption(e))
        {
            SqliteFile.Move(path, path + ".corrupt");
            return SqliteFile.Open(path, Schema);
        }
    }
}
