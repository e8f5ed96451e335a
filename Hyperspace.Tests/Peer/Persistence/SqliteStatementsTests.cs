using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Tests.Persistence;

public sealed class SqliteStatementsTests : IDisposable
{
    private const string Insert = "INSERT INTO notes VALUES ($0, $1)";
    private readonly SqliteStatements _file = new(SqliteFile.Open(SqliteFile.InMemory, "CREATE TABLE notes (id INTEGER PRIMARY KEY, value)"));

    public void Dispose() => _file.Dispose();

    [Fact]
    public void Values_of_every_type_round_trip()
    {
        object?[] values = ["", "grüß 🌍", "a\0b", new string('ü', 5000) + "\0b", Array.Empty<byte>(), new byte[] { 0, 1 }, long.MinValue, 0.1, null];

        foreach (var (id, value) in values.Index())
        {
            Assert.Equal(1, _file.Execute(Insert, id, value));
            Assert.Equal(value, _file.Scalar("SELECT value FROM notes WHERE id = $0", id));
        }
    }

    [Fact]
    public void Parameters_bind_by_name_in_any_order_and_can_repeat()
    {
        _file.Execute("INSERT INTO notes (value, id) VALUES ($1 || $1, $0)", 7, "ab");

        Assert.Equal("abab", _file.Scalar("SELECT value FROM notes WHERE id = 7"));
    }

    [Fact]
    public void Failed_statement_reports_its_error_and_can_be_reused()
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
    public void Sql_with_mismatched_parameters_or_multiple_statements_is_not_executed(string sql)
    {
        Assert.Throws<ArgumentException>(() => _file.Execute(sql, 1));

        Assert.Equal(0L, _file.Scalar("SELECT count(*) FROM notes"));
    }
}
