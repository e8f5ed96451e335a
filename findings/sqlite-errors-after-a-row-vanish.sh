#!/usr/bin/env bash
# Microsoft.Data.Sqlite 10.0.0 (NuGet) suppresses errors in statements that follow the first statement that returns
#   rows.
# Expected: ExecuteNonQuery throws if any statement in the command fails, as it does for "INSERT …; INSERT …".
# Actual: After a SELECT, a RETURNING clause or a PRAGMA that returns a row (busy_timeout, journal_mode), a failed write
#   raises no error and the remaining statements are skipped.
# Source: ExecuteNonQuery disposes the reader at the first row. SqliteDataReader.Dispose runs the remaining statements
#   and swallows their exceptions.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat > try.cs <<'CS'
#:package Microsoft.Data.Sqlite@10.0.0
using Microsoft.Data.Sqlite;
using var connection = new SqliteConnection("Data Source=:memory:");
connection.Open();
using var command = connection.CreateCommand();
command.CommandText = "CREATE TABLE paid (id UNIQUE)";
command.ExecuteNonQuery();
foreach (var first in new[] { "PRAGMA user_version = 1", "PRAGMA busy_timeout = 1000" })
{
    command.CommandText = $"{first}; INSERT INTO paid VALUES (1); INSERT INTO paid VALUES (1); INSERT INTO paid VALUES (2)";
    try
    {
        command.ExecuteNonQuery();
        Console.WriteLine($"{first}: no error");
    }
    catch (SqliteException e)
    {
        Console.WriteLine($"{first}: error {e.SqliteErrorCode}");
    }

    command.CommandText = "SELECT count(*) FROM paid";
    Console.WriteLine($"rows: {command.ExecuteScalar()} of 2");
    command.CommandText = "DELETE FROM paid";
    command.ExecuteNonQuery();
}
CS
diff - <(dotnet run try.cs) <<'SEEN' && echo 'Seen again.'
PRAGMA user_version = 1: error 19
rows: 1 of 2
PRAGMA busy_timeout = 1000: no error
rows: 1 of 2
SEEN
