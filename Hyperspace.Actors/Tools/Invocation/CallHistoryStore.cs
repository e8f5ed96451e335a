using Hyperspace.Actors.Common;
using Hyperspace.Actors.Persistence.Sqlite;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts.Activity;
using Hyperspace.Contracts.Money;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>Stores the calls that this peer served. Strangers' calls never evict those of trusted callers. This type is not thread-safe.</summary>
/// <param name="path">The path of the file, which is created on first use.</param>
/// <param name="retention">The time after which a call is deleted.</param>
internal sealed class CallHistoryStore(string path, TimeSpan retention) : IDisposable
{
    /// <summary>The name of the file in the data directory.</summary>
    public const string FileName = "calls.db";

    private const string Schema = """
        PRAGMA cache_size = -256;
        PRAGMA secure_delete = ON;
        PRAGMA wal_autocheckpoint = 128;
        CREATE TABLE IF NOT EXISTS calls (
          id INTEGER PRIMARY KEY, trusted INTEGER, at_ms INTEGER, tool TEXT, caller TEXT, earned INTEGER, currency TEXT, ticks INTEGER, error TEXT,
          input_tokens INTEGER, output_tokens INTEGER, arguments TEXT);
        CREATE INDEX IF NOT EXISTS calls_by_trust ON calls (trusted);
        """;

    private readonly SqliteEraser _eraser = new(path);
    private SqliteConnection? _connection;

    private SqliteConnection Connection => _connection ??= SqliteFile.Open(path, Schema);

    /// <summary>Adds calls in one transaction, and deletes the oldest calls above the limit.</summary>
    public void Add(IReadOnlyList<(bool IsTrusted, CallServed Call)> calls)
    {
        using var transaction = Connection.BeginTransaction();
        foreach (var (isTrusted, call) in calls)
        {
            Connection.Execute(
                "INSERT INTO calls VALUES (NULL, $trusted, $at, $tool, $caller, $earned, $currency, $ticks, $error, $input, $output, $arguments)",
                ("$trusted", isTrusted),
                ("$at", call.At.ToUnixTimeMilliseconds()),
                ("$tool", call.Tool),
                ("$caller", call.Caller?.Value ?? ""),
                ("$earned", unchecked((long)call.Earned.MicroUnits)),
                ("$currency", call.Earned.Currency.Code),
                ("$ticks", call.Duration.Ticks),
                ("$error", call.Error is { } error ? Truncation.ToLength(error, CallLog.MaxErrorLength) : DBNull.Value),
                ("$input", call.InputTokens),
                ("$output", call.OutputTokens),
                ("$arguments", call.Arguments)
            );
        }

        foreach (var isTrusted in calls.Select(call => call.IsTrusted).Distinct())
        {
            Connection.Execute(
                "DELETE FROM calls WHERE id IN (SELECT id FROM calls WHERE trusted = $trusted ORDER BY id DESC LIMIT -1 OFFSET $max)",
                ("$trusted", isTrusted),
                ("$max", ToolLimits.MaxLoggedCalls)
            );
        }

        transaction.Commit();
    }

    /// <summary>Erases the calls that are older than the retention period.</summary>
    public void Expire(DateTimeOffset now)
    {
        var cutoff = now.ToUnixTimeMilliseconds() - (long)retention.TotalMilliseconds;
        if (File.Exists(path) && Connection.Execute("DELETE FROM calls WHERE at_ms < $cutoff", ("$cutoff", cutoff)) > 0)
        {
            _eraser.Request();
        }
    }

    /// <summary>Returns the matching calls, newest first.</summary>
    public CallHistory List(ListServedCalls query)
    {
        using var command = Connection.Command(
            "SELECT * FROM calls WHERE $tool IN ('', tool) AND $caller IN ('', caller) ORDER BY id DESC LIMIT $limit OFFSET $offset",
            ("$tool", query.Tool ?? ""),
            ("$caller", query.Caller?.Value ?? ""),
            ("$limit", query.Limit),
            ("$offset", query.Offset)
        );
        using var row = command.ExecuteReader();
        List<CallServed> calls = [];
        while (row.Read())
        {
            var (earned, error) = (new Amount(unchecked((ulong)(long)row["earned"]), Currency.Parse((string)row["currency"])), row["error"] as string);
            var call = new CallServed((string)row["tool"], new((string)row["caller"]), earned, error is null, new((long)row["ticks"]), error)
            {
                At = DateTimeOffset.FromUnixTimeMilliseconds((long)row["at_ms"]),
                Arguments = (string)row["arguments"],
                InputTokens = (long)row["input_tokens"],
                OutputTokens = (long)row["output_tokens"],
            };
            calls.Add(call);
        }

        return new(calls);
    }

    public void Dispose()
    {
        _eraser.Dispose();
        _connection?.Dispose();
    }
}
