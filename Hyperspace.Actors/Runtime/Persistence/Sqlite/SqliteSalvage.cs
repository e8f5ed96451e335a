using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Runtime.Persistence.Sqlite;

/// <summary>Copies the readable rows of a damaged file into the tables of a new one, whatever its schema.</summary>
internal static class SqliteSalvage
{
    /// <summary>Copies each row to the table whose columns it fits. A page does not name its table, so the caller must tell similar tables apart.</summary>
    /// <param name="damaged">The path of the damaged file.</param>
    /// <param name="file">The new file, with its empty tables.</param>
    /// <param name="isValid">Returns whether a row belongs to the named table, and is intact.</param>
    public static void Copy(string damaged, SqliteStatements file, Func<string, object?[], bool> isValid)
    {
        const string Tables = "SELECT name, wr FROM pragma_table_list WHERE schema = 'main' AND name NOT LIKE 'sqlite_%'";
        const string Columns = """SELECT type, "notnull", pk FROM pragma_table_info($0)""";
        var tables = file.Query(Tables, row => (Name: row.GetString(0), HasRowId: !row.GetBoolean(1)))
            .ConvertAll(table => new Table(table.Name, table.HasRowId, file.Query(Columns, row => ToColumn(row, table.HasRowId), table.Name)));
        foreach (var (id, values) in SqlitePageScanner.ReadRows(damaged))
        {
            if (tables.Find(table => table.HasRowId && table.Fits(values) && isValid(table.Name, values)) is { } found)
            {
                file.Execute(found.Insert, [.. values.Zip(found.Columns, (value, column) => column.IsRowId ? id : value)]);
            }
        }

        // The pages of these tables look like those of an index, so only SQL can read them.
        foreach (var table in tables.Where(table => !table.HasRowId))
        {
            foreach (var values in ReadUntilDamage(damaged, table.Name).Where(values => table.Fits(values) && isValid(table.Name, values)))
            {
                file.Execute(table.Insert, values.AsSpan());
            }
        }
    }

    private static Column ToColumn(SqliteDataReader row, bool hasRowId) =>
        new(row.GetString(0), IsRequired: row.GetBoolean(1) || row.GetBoolean(2), IsRowId: hasRowId && row.GetBoolean(2) && row.GetString(0) == "INTEGER");

    private static List<object?[]> ReadUntilDamage(string damaged, string table)
    {
        var rows = new List<object?[]>();
        try
        {
            using var file = new SqliteStatements(SqliteFile.OpenExisting(damaged));
            using var reader = file.Read($"SELECT * FROM {table}");
            while (reader.Read())
            {
                rows.Add([.. Enumerable.Range(0, reader.FieldCount).Select(index => reader.IsDBNull(index) ? null : reader[index])]);
            }
        }
        catch (SqliteException e) when (SqliteFile.IsCorruption(e) || e.SqliteErrorCode == SQLitePCL.raw.SQLITE_ERROR)
        {
            // The rest of the table is lost, or its schema.
        }

        return rows;
    }

    private sealed record Table(string Name, bool HasRowId, List<Column> Columns)
    {
        public string Insert { get; } = $"INSERT OR IGNORE INTO {Name} VALUES ({string.Join(", ", Columns.Select((_, index) => $"${index}"))})";

        public bool Fits(object?[] values) => values.Length == Columns.Count && Columns.Zip(values).All(pair => pair.First.Fits(pair.Second));
    }

    private sealed record Column(string Type, bool IsRequired, bool IsRowId)
    {
        public bool Fits(object? value) =>
            value switch
            {
                null => IsRowId || !IsRequired,
                string => Type == "TEXT",
                byte[] => Type == "BLOB",
                _ => !IsRowId && Type is "INTEGER" or "REAL",
            };
    }
}
