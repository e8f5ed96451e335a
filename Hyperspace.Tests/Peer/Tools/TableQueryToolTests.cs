using System.Text.Json;
using Hyperspace.Actors.Tools.Runners;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Tests.Tools;

public sealed class TableQueryToolTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("hyperspace-tables-").FullName;

    public TableQueryToolTests()
    {
        File.WriteAllText(Path.Combine(_folder, "sales.csv"), "name,city,zip,amount\nAda,Paris,00750,3.5\n\"Bo, Jr\",Rome,00118,4\nCy,Paris,00751,\n");
        Directory.CreateDirectory(Path.Combine(_folder, ".ssh"));
        File.WriteAllText(Path.Combine(_folder, ".ssh", "hidden.csv"), "a\n1\n");
        Directory.CreateDirectory(Path.Combine(_folder, "data"));
        File.WriteAllText(Path.Combine(_folder, "data", "own.csv"), "a\n1\n");
        File.CreateSymbolicLink(Path.Combine(_folder, "link.csv"), "/etc/passwd");
        using var database = new SqliteConnection($"Data Source={Path.Combine(_folder, "t.db")};Pooling=False");
        database.Open();
        using var command = database.CreateCommand();
        command.CommandText = "CREATE TABLE t (a, b); INSERT INTO t VALUES (1, 'x'), (2, x'00ff')";
        command.ExecuteNonQuery();
    }

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Theory]
    [InlineData("sales.csv", "SELECT city, sum(amount) FROM data GROUP BY city ORDER BY city", """[["Paris",3.5],["Rome",4]]""")]
    [InlineData("sales.csv", "SELECT max(zip), count(amount) FROM data", """[["00751",2]]""")]
    [InlineData("sales.csv", "SELECT name FROM data WHERE amount > 3.9", """[["Bo, Jr"]]""")]
    [InlineData("t.db", "SELECT a, b FROM t ORDER BY a", """[[1,"x"],[2,"[2 bytes]"]]""")]
    public async Task Sql_query_returns_rows_from_csv_and_sqlite_files(string file, string sql, string rows)
    {
        var run = await RunAsync(new { file, sql });
        Assert.True(run.Ok, run.Error);
        Assert.Equal(rows, JsonDocument.Parse(run.Structured!).RootElement.GetProperty("rows").GetRawText());
    }

    [Fact]
    public async Task Call_without_sql_lists_the_tables_and_columns() =>
        Assert.Equal(
            ["data(name, city, zip, amount)", "t(a, b)"],
            [(await RunAsync(new { file = "sales.csv" })).Content, (await RunAsync(new { file = "t.db" })).Content]
        );

    [Theory]
    [InlineData("INSERT INTO t VALUES (3, 3)")]
    [InlineData("DELETE FROM t")]
    [InlineData("DROP TABLE t")]
    [InlineData("CREATE TEMP TABLE z (a)")]
    [InlineData("ATTACH '/tmp/hyperspace-attached.db' AS other")]
    [InlineData("VACUUM INTO '/tmp/hyperspace-copy.db'")]
    [InlineData("PRAGMA writable_schema = ON")]
    [InlineData("SELECT load_extension('x')")]
    public async Task Statement_that_writes_or_opens_another_file_is_rejected(string sql)
    {
        var before = await File.ReadAllBytesAsync(Path.Combine(_folder, "t.db"));
        var run = await RunAsync(new { file = "t.db", sql });
        Assert.StartsWith("INVALID_PARAMS: Only SELECT is allowed", run.Error, StringComparison.Ordinal);
        Assert.Equal(before, await File.ReadAllBytesAsync(Path.Combine(_folder, "t.db")));
    }

    [Theory]
    [InlineData("/etc/passwd", "outside the folders")]
    [InlineData("../x.csv", "outside the folders")]
    [InlineData(".ssh/hidden.csv", "hidden")]
    [InlineData("link.csv", "cannot read hidden files, links")]
    [InlineData("data/own.csv", "the peer's data directory")]
    [InlineData("none.csv", "Available files: sales.csv, t.db")]
    public async Task Only_files_in_allowed_folders_can_be_read(string file, string expectedError)
    {
        var run = await RunAsync(new { file });
        Assert.False(run.Ok);
        Assert.Contains(expectedError, run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Invalid_query_error_lists_the_available_tables() =>
        Assert.Contains(
            "no such column: town'. Available tables: data(name, city",
            (await RunAsync(new { file = "sales.csv", sql = "SELECT town FROM data" })).Error,
            StringComparison.Ordinal
        );

    [Fact]
    public async Task Long_result_is_truncated_with_a_notice()
    {
        const string Sql = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n";
        var run = await RunAsync(
            new
            {
                file = "t.db",
                sql = Sql,
                limit = 3,
            }
        );
        Assert.Equal("[[1],[2],[3]]", JsonDocument.Parse(run.Structured!).RootElement.GetProperty("rows").GetRawText());
        Assert.Contains("more than 3 rows", run.TruncationNote, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Endless_query_stops_when_the_caller_cancels()
    {
        using var caller = new CancellationTokenSource(TimeSpan.FromMilliseconds(200));
        const string Sql = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => RunAsync(new { file = "t.db", sql = Sql }, caller.Token));
    }

    private Task<ToolRunResult> RunAsync(object parameters, CancellationToken cancellationToken = default)
    {
        var tool = new TableQueryTool(new ToolFolders([_folder], Path.Combine(_folder, "data")));
        return tool.RunAsync(JsonSerializer.SerializeToElement(new { local = true }), JsonSerializer.SerializeToElement(parameters), cancellationToken);
    }
}
