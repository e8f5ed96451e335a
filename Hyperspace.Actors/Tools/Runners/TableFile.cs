using System.Globalization;
using CsvHelper;
using Microsoft.Data.Sqlite;
using SQLitePCL;

namespace Hyperspace.Actors.Tools.Runners;

/// <summary>
/// A read-only SQLite file, or a CSV file loaded into the in-memory table <c>data</c>. An authorizer (sqlite3_set_authorizer) checks every action, so queries
/// cannot write or open other files.
/// </summary>
internal sealed class TableFile : IDisposable
{
    private const long MaxCsvBytes = 64 * 1024 * 1024;
    private const int MaxColumns = 500;
    private const int MaxTables = 100;
    private const int MaxValueLength = 16 * 1024 * 1024;
    private const int LockTimeoutSeconds = 5;
    private const int InstructionsPerCancellationCheck = 10_000;
    private readonly SqliteConnection _database;
    private readonly SqliteCommand _query;

    private TableFile(SqliteConnection database)
    {
        _database = database;
        _query = database.CreateCommand();
    }

    /// <summary>The tables and views, each formatted as <c>name(column, …)</c>.</summary>
    public IReadOnlyList<string> Tables { get; private set; } = [];

    /// <summary>Opens a SQLite or CSV file.</summary>
    /// <param name="path">The file's full path.</param>
    /// <param name="cancellationToken">Cancels loading the file and all later queries.</param>
    /// <exception cref="InvalidDataException">The file is neither SQLite nor CSV, or is too large.</exception>
    public static TableFile Open(string path, CancellationToken cancellationToken)
    {
        var isDatabase = IsDatabase(path);
        var source = new SqliteConnectionStringBuilder
        {
            DataSource = isDatabase ? path : ":memory:",
            Mode = isDatabase ? SqliteOpenMode.ReadOnly : SqliteOpenMode.Memory,
            Pooling = false,
            DefaultTimeout = LockTimeoutSeconds,
        };
        var table = new TableFile(new SqliteConnection(source.ToString()));
        try
        {
            table._database.Open();
            if (!isDatabase)
            {
                table.Import(path, cancellationToken);
            }

            table.Tables = table.ReadTables();
            table.RestrictToReads(cancellationToken);
            return table;
        }
        catch
        {
            table.Dispose();
            throw;
        }
    }

    /// <summary>Runs a query. Finish reading the results before running the next query.</summary>
    /// <exception cref="SqliteException">The query is invalid, timed out, or is not read-only.</exception>
    public SqliteDataReader Query(string sql)
    {
        _query.CommandText = sql;
        return _query.ExecuteReader();
    }

    public void Dispose()
    {
        _query.Dispose();
        _database.Dispose();
    }

    private static bool IsDatabase(string path)
    {
        var magic = "SQLite format 3\0"u8;
        Span<byte> start = stackalloc byte[magic.Length];
        using var file = File.OpenRead(path);
        return file.ReadAtLeast(start, start.Length, throwOnEndOfStream: false) == start.Length && start.SequenceEqual(magic);
    }

    private void RestrictToReads(CancellationToken cancellationToken)
    {
        Execute("PRAGMA trusted_schema=OFF");
        var database = _database.Handle!;
        raw.sqlite3_limit(database, raw.SQLITE_LIMIT_LENGTH, MaxValueLength);
        raw.sqlite3_limit(database, raw.SQLITE_LIMIT_ATTACHED, 0);
        raw.sqlite3_progress_handler(database, InstructionsPerCancellationCheck, _ => cancellationToken.IsCancellationRequested ? 1 : 0, null);
        raw.sqlite3_set_authorizer(
            database,
            (object _, int action, string _, string _, string _, string _) =>
                action is raw.SQLITE_SELECT or raw.SQLITE_READ or raw.SQLITE_FUNCTION or raw.SQLITE_RECURSIVE ? raw.SQLITE_OK : raw.SQLITE_DENY,
            null
        );
    }

    private List<string> ReadTables()
    {
        using var reader = Query(
            $"""
            SELECT m.name || '(' || (SELECT group_concat(c.name, ', ') FROM pragma_table_info(m.name) c) || ')'
            FROM sqlite_master m WHERE m.type IN ('table', 'view') AND m.name NOT LIKE 'sqlite_%' ORDER BY m.name LIMIT {MaxTables}
            """
        );
        var tables = new List<string>();
        while (reader.Read())
        {
            tables.Add(reader.IsDBNull(0) ? "" : reader.GetString(0));
        }

        return tables;
    }

    /// <summary>Imports a CSV file in two passes. The first pass detects the numeric columns.</summary>
    private void Import(string path, CancellationToken cancellationToken)
    {
        if (new FileInfo(path).Length > MaxCsvBytes)
        {
            throw new InvalidDataException($"the CSV file exceeds {MaxCsvBytes >> 20} MiB. Import it into a SQLite file.");
        }

        var names = new List<string>();
        var isNumeric = Array.Empty<bool>();
        foreach (var row in ReadRows(path, cancellationToken))
        {
            if (names.Count == 0)
            {
                names = GetColumnNames(row);
                isNumeric = [.. names.Select(_ => true)];
                continue;
            }

            for (var i = 0; i < Math.Min(row.Length, isNumeric.Length); i++)
            {
                isNumeric[i] &= row[i].Length == 0 || IsNumber(row[i]);
            }
        }

        if (names.Count == 0)
        {
            throw new InvalidDataException("the file is empty.");
        }

        var columns = names.Zip(isNumeric, (name, number) => $"\"{name.Replace("\"", "\"\"", StringComparison.Ordinal)}\" {(number ? "NUMERIC" : "TEXT")}");
        Execute($"CREATE TABLE data ({string.Join(", ", columns)})");
        using var transaction = _database.BeginTransaction();
        using var insert = _database.CreateCommand();
        insert.CommandText = $"INSERT INTO data VALUES ({string.Join(", ", names.Select((_, i) => $"$p{i}"))})";
        var values = names.Select((_, i) => insert.Parameters.Add($"$p{i}", SqliteType.Text)).ToList();
        foreach (var row in ReadRows(path, cancellationToken).Skip(1))
        {
            for (var i = 0; i < values.Count; i++)
            {
                values[i].Value = i < row.Length && row[i].Length > 0 ? row[i] : DBNull.Value;
            }

            insert.ExecuteNonQuery();
        }

        transaction.Commit();
    }

    private static IEnumerable<string[]> ReadRows(string path, CancellationToken cancellationToken)
    {
        using var reader = CsvReader.FromFile(
            path,
            new CsvReaderOptions
            {
                HasHeader = false,
                TrimWhitespace = true,
                MaxRecordSize = MaxValueLength,
            }
        );
        while (reader.Read())
        {
            cancellationToken.ThrowIfCancellationRequested();
            var row = reader.Current.ToArray();
            if (row.Length > MaxColumns || Array.Exists(row, value => value.Contains('\0', StringComparison.Ordinal)))
            {
                throw new InvalidDataException($"expected a SQLite file or a CSV file with at most {MaxColumns} columns.");
            }

            yield return row;
        }
    }

    private static List<string> GetColumnNames(string[] header)
    {
        var taken = new HashSet<string>(StringComparer.OrdinalIgnoreCase);
        return
        [
            .. header.Select(
                (text, i) =>
                {
                    var name = text.Length > 0 ? text : $"column{i + 1}";
                    while (!taken.Add(name))
                    {
                        name += "_";
                    }

                    return name;
                }
            ),
        ];
    }

    // Treat values such as 007 as text, so that they keep their leading zeros.
    private static bool IsNumber(string text) =>
        decimal.TryParse(text, NumberStyles.AllowLeadingSign | NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out _)
        && !(text.TrimStart('-', '+') is ['0', >= '0' and <= '9', ..])
        && text[0] != '+';

    private void Execute(string sql)
    {
        using var command = _database.CreateCommand();
        command.CommandText = sql;
        command.ExecuteNonQuery();
    }
}
