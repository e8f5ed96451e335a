using System.Globalization;
using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Tools.Runners;

/// <summary>Built-in <c>table-query</c>: SQL over a CSV or SQLite file, which it only reads.</summary>
/// <param name="files">What may be read.</param>
internal sealed class TableQuery(ToolFolders files) : IBuiltinTool
{
    private const int DefaultRows = 100;
    private const int MaxRows = 1000;
    private const int MaxCell = 2000;
    private const int MaxText = 200_000;
    private static readonly TimeSpan LongestQuery = TimeSpan.FromSeconds(10);
    private static readonly HashSet<string> Extensions = new(StringComparer.OrdinalIgnoreCase) { ".csv", ".tsv", ".db", ".sqlite", ".sqlite3" };

    public string Name => "table-query";

    public string InputSchema { get; } =
        """
            {"type":"object","properties":{
            "file":{"type":"string","minLength":1,"maxLength":1024,"description":"Path of a CSV or SQLite file."},
            "sql":{"type":"string","maxLength":20000,"description":"One SELECT in SQLite's SQL. A CSV file is the table data.
             Leave it out to see tables and columns."},
            "limit":{"type":"integer","minimum":1,"maximum":1000,"default":100,"description":"Most rows."}
            },"required":["file"],"additionalProperties":false}
            """.ReplaceLineEndings("");

    public IReadOnlyList<string> Settings => ["folder"];

    public LocalTool Local { get; } =
        new(
            "table-query",
            "Answers questions about tables: runs a read-only SQL query over a CSV or SQLite file on this machine. "
                + "Call it without sql first to see tables and columns.",
            ["table-query", "sql", "csv", "sqlite", "data-analysis"],
            ReadsFiles: true
        );

    public Refusal? Accept(JsonElement configuration) => DocumentFolders.Accept(configuration);

    public async Task<ToolRun> RunAsync(JsonElement configuration, JsonElement parameters, CancellationToken cancellationToken)
    {
        var open = files.Of(configuration);
        var (path, refusal) = open.Find(parameters.TextOf("file") ?? "");
        if (path is null || !File.Exists(path))
        {
            var why = refusal?.Message ?? "That is a folder; name a file in it.";
            return ToolRun.Failure(ErrorCodes.InvalidParams, why + open.Suggest(Extensions));
        }

        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(LongestQuery);

        // SQLite has no asynchronous calls.
        return await Task.Run(() => Run(path, parameters, timeout.Token, cancellationToken), CancellationToken.None).ConfigureAwait(false);
    }

    private static ToolRun Run(string path, JsonElement parameters, CancellationToken timeout, CancellationToken cancellationToken)
    {
        try
        {
            using var table = TableFile.Open(path, timeout);
            if (parameters.TextOf("sql") is not { } sql || string.IsNullOrWhiteSpace(sql))
            {
                return ToolRun.Success(string.Join('\n', table.Tables), JsonSerializer.Serialize(new { tables = table.Tables }));
            }

            try
            {
                return Show(table, sql, parameters.NumberOf("limit", DefaultRows, MaxRows));
            }
            catch (SqliteException e) when (!timeout.IsCancellationRequested)
            {
                var denied = e.SqliteErrorCode == SQLitePCL.raw.SQLITE_AUTH || e.Message.Contains("not authorized", StringComparison.Ordinal);
                return ToolRun.Failure(
                    ErrorCodes.InvalidParams,
                    denied
                        ? "Only SELECT is allowed: the file is never changed, and no other is opened."
                        : $"{e.Message} There is: {string.Join("; ", table.Tables)}"
                );
            }
        }
        catch (Exception e) when (timeout.IsCancellationRequested && e is SqliteException or OperationCanceledException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return ToolRun.Failure(ErrorCodes.Timeout, $"The query took longer than {LongestQuery.TotalSeconds} seconds; narrow it down with WHERE.");
        }
        catch (Exception e) when (e is SqliteException or IOException or InvalidDataException or UnauthorizedAccessException or CsvHelper.CsvFormatException)
        {
            return ToolRun.Failure(ErrorCodes.ToolFailed, $"The file can't be read as a table: {e.Message}");
        }
    }

    private static ToolRun Show(TableFile table, string sql, int limit)
    {
        using var reader = table.Query(sql);
        var columns = Enumerable.Range(0, reader.FieldCount).Select(reader.GetName).ToList();
        var (rows, text, isCut) = (new List<IReadOnlyList<object?>>(), new StringBuilder(), false);
        text.AppendJoin(" | ", columns).Append('\n').AppendJoin(" | ", columns.Select(_ => "---")).Append('\n');
        while (!isCut && reader.Read())
        {
            if (isCut = rows.Count == limit || text.Length > MaxText)
            {
                break;
            }

            var row = columns.Select((_, i) => ValueOf(reader, i)).ToList();
            rows.Add(row);
            text.AppendJoin(" | ", row.Select(v => Convert.ToString(v, CultureInfo.InvariantCulture)?.ReplaceLineEndings(" ") ?? "")).Append('\n');
        }

        var more = isCut ? $"There are more than {rows.Count} rows; let SQL count, group or filter them." : null;
        return ToolRun.Success($"{text}{(more is null ? "" : $"\n[{more}]")}", JsonSerializer.Serialize(new { columns, rows })) with { LeftOut = more };
    }

    private static object? ValueOf(SqliteDataReader reader, int column) =>
        reader.GetValue(column) switch
        {
            DBNull => null,
            byte[] bytes => $"[{bytes.Length} bytes]",
            string text => CutText.ToLength(text, MaxCell),
            // JSON has no infinity.
            double number when !double.IsFinite(number) => number.ToString(CultureInfo.InvariantCulture),
            var value => value,
        };
}
