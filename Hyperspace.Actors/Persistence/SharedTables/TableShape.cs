using System.Security.Cryptography;
using Google.Protobuf;
using Hyperspace.Actors.Persistence.SharedTables.Wire;
using Hyperspace.Actors.Persistence.Sqlite;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Persistence.SharedTables;

/// <summary>The columns of an SQLite table, and its rows as the database has them.</summary>
/// <param name="Name">The table's.</param>
/// <param name="Key">Its primary key; <c>rowid</c> where it has none.</param>
/// <param name="Values">The other columns.</param>
internal sealed record TableShape(string Name, IReadOnlyList<string> Key, IReadOnlyList<string> Values)
{
    /// <summary>All columns, the key first.</summary>
    public IEnumerable<string> Columns => Key.Concat(Values);

    /// <summary>Reads it from the file.</summary>
    public static TableShape Of(SqliteConnection file, string table)
    {
        using var command = file.Command("SELECT name, pk FROM pragma_table_info($table) ORDER BY pk, cid", ("$table", table));
        using var column = command.ExecuteReader();
        var (key, values) = (new List<string>(), new List<string>());
        while (column.Read())
        {
            (column.GetInt32(1) > 0 ? key : values).Add(column.GetString(0));
        }

        return new TableShape(table, key.Count > 0 ? key : ["rowid"], values);
    }

    /// <summary>What the database finds a row by: keys are of any length, and those of its indexes are not.</summary>
    public static byte[] IdOf(StoredRow row) => SHA256.HashData(KeyOf(row).ToByteArray());

    /// <summary>The row without its other columns.</summary>
    public static StoredRow KeyOf(StoredRow row) => new() { Table = row.Table, Key = { row.Key } };

    /// <summary>The value for SQLite.</summary>
    public static object? ValueOf(StoredValue? value) =>
        value?.ValueCase switch
        {
            StoredValue.ValueOneofCase.Integer => value.Integer,
            StoredValue.ValueOneofCase.Real => value.Real,
            StoredValue.ValueOneofCase.Text => value.Text,
            StoredValue.ValueOneofCase.Blob => value.Blob.ToByteArray(),
            _ => null,
        };

    /// <summary>The row that a reader is at, which has <see cref="Columns"/>; only its key when it was deleted.</summary>
    public StoredRow Read(SqliteDataReader reader, bool isDeleted) =>
        new()
        {
            Table = Name,
            Key = { Key.Select((column, i) => Stored(column, reader.GetValue(i))) },
            Values = { isDeleted ? [] : Values.Select((column, i) => Stored(column, reader.GetValue(Key.Count + i))) },
        };

    private static StoredValue Stored(string column, object value) =>
        value switch
        {
            long integer => new() { Column = column, Integer = integer },
            double real => new() { Column = column, Real = real },
            string text => new() { Column = column, Text = text },
            byte[] blob => new() { Column = column, Blob = UnsafeByteOperations.UnsafeWrap(blob) },
            _ => new() { Column = column },
        };
}
