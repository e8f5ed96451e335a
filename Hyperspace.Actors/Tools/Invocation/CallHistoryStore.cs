using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts.Activity;
using Hyperspace.Contracts.Money;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>Stores the calls that this peer served. Strangers' calls never evict those of trusted callers.</summary>
/// <param name="path">The path of the file, which is created on first use.</param>
/// <param name="retention">The time after which a call is deleted.</param>
/// <param name="share">Creates the writer that copies the rows to PostgreSQL, or null to use only the file.</param>
internal sealed class CallHistoryStore(string path, TimeSpan retention, Func<IDatabaseMirror>? share = null) : IDisposable
{
    /// <summary>The name of the file in the data directory.</summary>
    public const string FileName = "calls.db";

    private const string Schema = """
        PRAGMA cache_size = -256;
        PRAGMA wal_autocheckpoint = 128;
        CREATE TABLE IF NOT EXISTS calls (
          id INTEGER PRIMARY KEY, trusted INTEGER, at_ms INTEGER, tool TEXT, caller TEXT, earned INTEGER, currency TEXT, ticks INTEGER, error TEXT,
          input_tokens INTEGER, output_tokens INTEGER, arguments TEXT);
        CREATE INDEX IF NOT EXISTS calls_by_trust ON calls (trusted);
        CREATE TABLE IF NOT EXISTS totals (tool TEXT PRIMARY KEY, completed INTEGER, failed INTEGER, at_ms INTEGER);
        """;

    // The earlier calls get lower IDs than all others.
    private const string Merge = """
        INSERT INTO main.calls
        SELECT id - (SELECT max(id) + 1 FROM unshared.calls) + (SELECT coalesce(min(id), 0) FROM main.calls),
          trusted, at_ms, tool, caller, earned, currency, ticks, error, input_tokens, output_tokens, arguments FROM unshared.calls;
        INSERT INTO main.totals SELECT * FROM unshared.totals WHERE true
        ON CONFLICT DO UPDATE SET completed = completed + excluded.completed, failed = failed + excluded.failed, at_ms = max(at_ms, excluded.at_ms)
        """;

    private readonly SqliteDatabase _database = new(path, Schema) { CreateMirror = share };

    /// <summary>The tables that a cluster's database holds.</summary>
    public static SharedStore Shared { get; } = new(FileName, path => SqliteFile.Open(path, Schema), ["calls", "totals"]) { MergeSql = Merge };

    /// <summary>Adds calls in one transaction, and deletes the oldest calls above the limit.</summary>
    public void Add(IReadOnlyList<(bool IsTrusted, CallServed Call)> calls) =>
        _database.Write(file =>
        {
            foreach (var (isTrusted, call) in calls)
            {
                file.Execute(
                    "INSERT INTO calls VALUES (NULL, $0, $1, $2, $3, $4, $5, $6, $7, $8, $9, $10)",
                    isTrusted ? 1 : 0,
                    call.At.ToUnixTimeMilliseconds(),
                    call.Tool,
                    call.Caller?.Value ?? "",
                    unchecked((long)call.Earned.MicroUnits),
                    call.Earned.Currency.Code,
                    call.Duration.Ticks,
                    call.Error is { } error ? AppendDetail(error, call.ErrorDetail) : null,
                    call.InputTokens,
                    call.OutputTokens,
                    call.Arguments
                );
            }

            foreach (var tool in calls.Select(added => added.Call).GroupBy(call => call.Tool))
            {
                file.Execute(
                    "INSERT INTO totals VALUES ($0, $1, $2, $3) ON CONFLICT DO UPDATE SET completed = completed + $1, failed = failed + $2, at_ms = $3",
                    tool.Key,
                    tool.Count(call => call.Ok),
                    tool.Count(call => !call.Ok),
                    tool.Last().At.ToUnixTimeMilliseconds()
                );
            }

            foreach (var isTrusted in calls.Select(call => call.IsTrusted).Distinct())
            {
                file.Execute(
                    "DELETE FROM calls WHERE id IN (SELECT id FROM calls WHERE trusted = $0 ORDER BY id DESC LIMIT -1 OFFSET $1)",
                    isTrusted ? 1 : 0,
                    ToolLimits.MaxLoggedCalls
                );
            }
        });

    /// <summary>Erases the calls that are older than the retention period.</summary>
    public void Expire(DateTimeOffset now)
    {
        var cutoff = now.ToUnixTimeMilliseconds() - (long)retention.TotalMilliseconds;
        if (File.Exists(path))
        {
            _database.Write(file =>
            {
                file.Execute("DELETE FROM totals WHERE at_ms < $0", cutoff);
                if (file.Execute("DELETE FROM calls WHERE at_ms < $0", cutoff) > 0)
                {
                    _database.Erase();
                }
            });
        }
    }

    /// <summary>Returns the matching calls, newest first.</summary>
    public CallHistory List(ListServedCalls query)
    {
        const string Select = "SELECT * FROM calls WHERE $0 IN ('', tool) AND $1 IN ('', caller) ORDER BY id DESC LIMIT $2 OFFSET $3";
        return new(_database.Read(file => file.Query(Select, ToCall, query.Tool ?? "", query.Caller?.Value ?? "", query.Limit, query.Offset)));
    }

    /// <summary>Returns each tool's counts, which include the calls that the history has dropped.</summary>
    public ServedCounts Count()
    {
        const string Select = "SELECT tool, completed, failed FROM totals";
        return new(File.Exists(path) ? _database.Read(file => file.Query(Select, ToCount)) : []);

        static ServedCount ToCount(SqliteDataReader row) => new(row.GetString(0), row.GetInt64(1), row.GetInt64(2));
    }

    public void Dispose() => _database.Dispose();

    private static string AppendDetail(string error, string detail) =>
        Truncation.ToLength(error.Contains(detail, StringComparison.Ordinal) ? error : $"{error} {detail}", ToolLimits.MaxLoggedErrorLength);

    private static CallServed ToCall(SqliteDataReader row)
    {
        var earned = new Amount(unchecked((ulong)(long)row["earned"]), Currency.Parse((string)row["currency"]));
        var error = row["error"] as string;
        return new CallServed((string)row["tool"], new((string)row["caller"]), earned, error is null, new((long)row["ticks"]), error)
        {
            At = DateTimeOffset.FromUnixTimeMilliseconds((long)row["at_ms"]),
            Arguments = (string)row["arguments"],
            InputTokens = (long)row["input_tokens"],
            OutputTokens = (long)row["output_tokens"],
        };
    }
}
