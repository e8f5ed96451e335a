using Hyperspace.Actors.Persistence.Sqlite;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Tests.Persistence;

public sealed class SqliteStatementsTests : IDisposable
{
    private const string Insert = "INSERT INTO notes VALUES ($0, $1)";
    private readonly SqliteStatements _file = new(SqliteFile.Open(SqliteFile.InMemory, "CREATE TABLE notes (id INTEGER PRIMARY KEY, value)"));

    public void Dispose() => _file.Dispose();

    [Fact]
    public void Each_value_is_read_as_it_was_written()
    {
        object?[] values = ["", "grüß 🌍", "a\0b", new string('ü', 5000) + "\0b", Array.Empty<byte>(), new byte[] { 0, 1 }, long.MinValue, 0.1, null];

        foreach (var (id, value) in values.Index())
        {
            Assert.Equal(1, _file.Execute(Insert, id, value));
            Assert.Equal(value, _file.Scalar("SELECT value FROM notes WHERE id = $0", id));
        }
    }

    [Fact]
    public void Parameters_go_by_their_names_in_any_order_and_more_than_once()
    {
        _file.Execute("INSERT INTO notes (value, id) VALUES ($1 || $1, $0)", 7, "ab");

        Assert.Equal("abab", _file.Scalar("SELECT value FROM notes WHERE id = 7"));
    }

    [Fact]
    public void A_statement_that_failed_tells_why_and_runs_again()
    {
        _file.Execute(Insert, 1, "a");

        Assert.Contains("UNIQUE", Assert.Throws<SqliteException>(() => _file.Execute(Insert, 1, "b")).Message, StringComparison.Ordinal);
        Assert.Equal(1, _file.Execute(Insert, 2, "b"));
        Assert.Throws<SqliteException>(() => _file.Execute("DELETE FROM nothing"));
    }

    [Theory]
    [InlineData("INSERT INTO notes VALUES ($0, $1)")]
    [InlineData("INSERT INTO notes VALUES ($1, 1)")]
    [InlineData("INSERT INTO notes VALUES ($0, 1); DELETE FROM notes")]
    public void What_would_be_run_in_part_is_not_run(string sql)
    {
        Assert.Throws<ArgumentException>(() => _file.Execute(sql, 1));

        Assert.Equal(0L, _file.Scalar("SELECT count(*) FROM notes"));
    }
}
