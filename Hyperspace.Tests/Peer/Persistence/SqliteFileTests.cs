using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Tests.Persistence;

public class SqliteFileTests
{
    [Theory]
    [InlineData("PRAGMA user_version = 1")]
    [InlineData("PRAGMA busy_timeout = 1000")]
    [InlineData("SELECT 1")]
    public void Failing_statement_throws_regardless_of_the_preceding_statement(string before)
    {
        using var connection = SqliteFile.Open(SqliteFile.InMemory, "CREATE TABLE t (a UNIQUE)");
        Assert.Equal(2, connection.Execute($"{before}; INSERT INTO t VALUES (1); INSERT INTO t VALUES (2)"));
        Assert.Throws<SqliteException>(() => connection.Execute($"{before}; INSERT INTO t VALUES (1)"));
    }
}
