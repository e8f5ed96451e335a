using System.Globalization;
using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Tools.Runners;

/// <summary>The built-in <c>table-query</c> tool. Runs a read-only SQL query on a CSV or SQLite file.</summary>
/// <param name="files">The folders that the tool may read.</param>
internal sealed class TableQueryTool(ToolFolders files) : IBuiltinTool
{
    private const int DefaultRows = 100;
    private const int MaxRows = 1000;
    private const int MaxCellLength = 2000;
    private const int MaxTextLength = 200_000;
    private static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(10);
    private static readonly HashSet<string> Extensions = new(StringComparer.OrdinalIgnoreCase) { ".csv", ".tsv", ".db", ".sqlite", ".sqlite3" };

    public string Name => "table-query";

    public string InputSchema { get; } =
        """
            {"type":"object","properties":{
            "file":{"type":"string","minLength":1,"maxLength":1024,"description":"Path of a CSV or SQLite file, either absolute or
             relative to a folder that the tool may read."},
            "sql":{"type":"string","maxLength":20000,"description":"One SELECT statement in SQLite syntax. A CSV file is loaded as
             a table named data, with its first row as column names. Omit sql to list the tables and columns."},
            "limit":{"type":"integer","minimum":1,"maximum":1000,"default":100,"description":"Maximum number of rows to return,
             from 1 to 1000. Default: 100."}
            },"required":["file"],"additionalProperties":false}
            """.ReplaceLineEndings("");

    public IReadOnlyList<string> Settings => ["folder"];

    public LocalTool Local { get; } =
        new(
            "table-query",
            "Answers questions about tables by running a read-only SQL query on a CSV or SQLite file on this machine. "
                + "Call it without sql first to list the tables and columns.",
            ["table-query", "sql", "csv", "sqlite", "data-analysis"],
            ReadsFiles: true
        );

    public Refusal? Validate(JsonElement configuration) => DocumentIndexCache.Validate(configuration);

    public async Task<ToolRunResult> RunAsync(JsonElement configuration, JsonElement parameters, CancellationToken cancellationToken)
    {
        var allowedFolders = files.ForConfiguration(configuration);
        var (path, refusal) = allowedFolders.Resolve(parameters.GetStringOrNull("file") ?? "");
        if (path is null || !File.Exists(path))
        {
            var reason = refusal?.Message ?? "The path is a folder. Specify a file.";
            return ToolRunResult.Failure(ErrorCodes.InvalidParams, reason + allowedFolders.SuggestFiles(Extensions));
        }

        using var timeout = new TimedCancellation(QueryTimeout, RealTime.Clock, cancellationToken);

        // SQLite has no asynchronous API.
        return await Task.Run(() => Run(path, parameters, timeout.Token, cancellationToken), CancellationToken.None).ConfigureAwait(false);
    }

    private static ToolRunResult Run(string path, JsonElement parameters, CancellationToken timeout, CancellationToken cancellationToken)
    {
        try
        {
            using var table = TableFile.Open(path, timeout);
            if (parameters.GetStringOrNull("sql") is not { } sql || string.IsNullOrWhiteSpace(sql))
            {
                return ToolRunResult.Success(string.Join('\n', table.Tables), JsonSerializer.Serialize(new { tables = table.Tables }));
            }

            try
            {
                return ExecuteQuery(table, sql, parameters.GetClampedInt32("limit", DefaultRows, MaxRows));
            }
            catch (SqliteException e) when (!timeout.IsCancellationRequested)
            {
                var denied = e.SqliteErrorCode == SQLitePCL.raw.SQLITE_AUTH || e.Message.Contains("not authorized", StringComparison.Ordinal);
                return ToolRunResult.Failure(
                    ErrorCodes.InvalidParams,
                    denied
                        ? "Only SELECT is allowed. Queries cannot modify the file or open other files."
                        : $"{e.Message} Available tables: {string.Join("; ", table.Tables)}"
                );
            }
        }
        catch (Exception e) when (timeout.IsCancellationRequested && e is SqliteException or OperationCanceledException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return ToolRunResult.Failure(ErrorCodes.Timeout, $"The query timed out after {QueryTimeout.TotalSeconds} seconds. Narrow it with a WHERE clause.");
        }
        catch (Exception e) when (e is SqliteException or IOException or InvalidDataException or UnauthorizedAccessException or CsvHelper.CsvFormatException)
        {
            var reason = e is IOException or UnauthorizedAccessException ? FailureReasons.Describe(e) : e.Message;
            return ToolRunResult.Failure(ErrorCodes.ToolFailed, $"Could not read the file as a table: {reason}");
        }
    }

    private static ToolRunResult ExecuteQuery(TableFile table, string sql, int limit)
    {
        using var reader = table.Query(sql);
        var columns = Enumerable.Range(0, reader.FieldCount).Select(reader.GetName).ToList();
        var rows = new List<IReadOnlyList<object?>>();
        var text = new StringBuilder();
        var isTruncated = false;
        text.AppendJoin(" | ", columns).Append('\n').AppendJoin(" | ", columns.Select(_ => "---")).Append('\n');
        while (reader.Read())
        {
            isTruncated = rows.Count == limit || text.Length > MaxTextLength;
            if (isTruncated)
            {
                break;
            }

            var row = columns.Select((_, i) => ReadValue(reader, i)).ToList();
            rows.Add(row);
            text.AppendJoin(" | ", row.Select(v => Convert.ToString(v, CultureInfo.InvariantCulture)?.ReplaceLineEndings(" ") ?? "")).Append('\n');
        }

        string? truncationNote = null;
        if (isTruncated)
        {
            truncationNote = $"Truncated: the result has more than {rows.Count} rows. Count, group or filter the rows in SQL.";
            text.Append("\n[").Append(truncationNote).Append(']');
        }

        return ToolRunResult.Success(text.ToString(), JsonSerializer.Serialize(new { columns, rows })) with
        {
            TruncationNote = truncationNote,
        };
    }

    private static object? ReadValue(SqliteDataReader reader, int column) =>
        reader.GetValue(column) switch
        {
            DBNull => null,
            byte[] bytes => $"[{bytes.Length} bytes]",
            string text => Truncation.ToLength(text, MaxCellLength),
            // JSON cannot represent infinity.
            double number when !double.IsFinite(number) => number.ToString(CultureInfo.InvariantCulture),
            var value => value,
        };
}
