using System.Security.Cryptography;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Persistence.SharedTables.Wire;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Runtime.Persistence.SharedTables;

/// <summary>Describes the columns of a SQLite table, and converts the table's rows to and from the form that is stored in PostgreSQL.</summary>
/// <param name="Name">The name of the table.</param>
/// <param name="Key">The primary key columns, or <c>rowid</c> if the table has no primary key.</param>
/// <param name="Values">The non-key columns.</param>
internal sealed record SqliteTableSchema(string Name, IReadOnlyList<string> Key, IReadOnlyList<string> Values)
{
    /// <summary>All columns, starting with the key columns.</summary>
    public IEnumerable<string> Columns => Key.Concat(Values);

    /// <summary>Reads a table's columns from a SQLite file.</summary>
    public static SqliteTableSchema Load(SqliteConnection file, string table)
    {
        using var command = file.Command("SELECT name, pk FROM pragma_table_info($table) ORDER BY pk, cid", ("$table", table));
        using var column = command.ExecuteReader();
        var key = new List<string>();
        var values = new List<string>();
        while (column.Read())
        {
            (column.GetInt32(1) > 0 ? key : values).Add(column.GetString(0));
        }

        return new SqliteTableSchema(table, key.Count > 0 ? key : ["rowid"], values);
    }

    /// <summary>
    /// Computes a row's id in the database by hashing the row's key. A hash is used because keys can have any length, whereas PostgreSQL limits the size of
    /// index entries.
    /// </summary>
    public static byte[] ComputeRowId(StoredRow row) => SHA256.HashData(ToKeyOnlyRow(row).ToByteArray());

    /// <summary>Returns a copy of a row that contains only the key columns.</summary>
    public static StoredRow ToKeyOnlyRow(StoredRow row) => new() { Table = row.Table, Key = { row.Key } };

    /// <summary>Converts a stored value to a SQLite parameter value.</summary>
    public static object? ToSqliteValue(StoredValue? value) =>
        value?.ValueCase switch
        {
            StoredValue.ValueOneofCase.Integer => value.Integer,
            StoredValue.ValueOneofCase.Real => value.Real,
            StoredValue.ValueOneofCase.Text => value.Text,
            StoredValue.ValueOneofCase.Blob => value.Blob.ToByteArray(),
            _ => null,
        };

    /// <summary>Reads the current row from a reader that returns <see cref="Columns"/>. For a deleted row, reads only the key.</summary>
    public StoredRow Read(SqliteDataReader reader, bool isDeleted) =>
        new()
        {
            Table = Name,
            Key = { Key.Select((column, i) => ToStoredValue(column, reader.GetValue(i))) },
            Values = { isDeleted ? [] : Values.Select((column, i) => ToStoredValue(column, reader.GetValue(Key.Count + i))) },
        };

    private static StoredValue ToStoredValue(string column, object value) =>
        value switch
        {
            long integer => new() { Column = column, Integer = integer },
            double real => new() { Column = column, Real = real },
            string text => new() { Column = column, Text = text },
            byte[] blob => new() { Column = column, Blob = UnsafeByteOperations.UnsafeWrap(blob) },
            _ => new() { Column = column },
        };
}
