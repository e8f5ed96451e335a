using System.Collections;
using System.CommandLine;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.Unicode;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Tables;

/// <summary>A row of a table.</summary>
/// <param name="Line">The row's line in its file, or its number in a workbook. No two rows have the same.</param>
/// <param name="Cells">The values by column name. An empty cell of a CSV file or a workbook is an empty string.</param>
internal sealed record TableRow(int Line, JsonObject Cells);

/// <summary>A row that cannot be used. The reason continues a sentence that starts with its line.</summary>
internal sealed record BadRow(int Line, string Reason);

/// <summary>A table in CSV, TSV, XLSX, JSON Lines or a JSON array.</summary>
internal abstract class TableFile
{
    private const int MaxListedFaults = 10;
    private const string SaveRemedy = "Save it as UTF-8 ('CSV UTF-8' in Excel)";
    private const string EncodingRemedy = $"{SaveRemedy}, or name its encoding, as in --encoding windows-1252.";

    /// <summary>The column names, in the file's order.</summary>
    public abstract IReadOnlyList<string> Columns { get; }

    /// <summary>The rows, without empty ones. To save memory, each access creates the row's <see cref="TableRow.Cells"/> again.</summary>
    public abstract IReadOnlyList<TableRow> Rows { get; }

    /// <summary>The rows that are missing from <see cref="Rows"/>. Only <see cref="Parse"/> returns a table that has any.</summary>
    public List<BadRow> BadRows { get; } = [];

    /// <summary>A sentence for the user that names the header's line if text above it was skipped, and otherwise null.</summary>
    public virtual string? Notice => null;

    /// <summary>Creates <c>--encoding</c>.</summary>
    public static Option<Encoding?> CreateEncodingOption() =>
        new("--encoding")
        {
            Description = "The table's encoding, such as windows-1252 (default: UTF-8, or what a byte order mark says).",
            HelpName = "NAME",
            CustomParser = argument =>
            {
                var name = argument.Tokens[0].Value;
                var encoding = BoundedReader.FindEncoding(name.StartsWith("cp125", StringComparison.OrdinalIgnoreCase) ? $"windows-{name[2..]}" : name);
                if (encoding is null)
                {
                    argument.AddError($"Unknown --encoding '{name}'. Use a name such as windows-1252, windows-1251, shift_jis or utf-16.");
                }

                return encoding;
            },
        };

    /// <summary>Creates <c>--sheet</c>.</summary>
    public static Option<string?> CreateSheetOption() => new("--sheet") { Description = "The sheet of a workbook (default: the only one with a table)." };

    /// <inheritdoc cref="Read(string, TableOptions)"/>
    public static TableFile Read(string path, Encoding? encoding = null) => Read(path, new TableOptions { Encoding = encoding });

    /// <summary>Reads a table.</summary>
    /// <exception cref="CommandException">The file cannot be read, is empty, exceeds a limit, or has a bad header or row.</exception>
    public static TableFile Read(string path, TableOptions options) => Parse(path, UserFile.ReadBytes(path, TableLimits.MaxFileBytes), options).Validate(path);

    /// <summary>Reads a file that <see cref="Render"/> wrote and a person may have edited. Cells have the values that were rendered.</summary>
    /// <param name="path">The file.</param>
    /// <param name="keyColumn">A rendered column, which identifies the header and the sheet.</param>
    /// <exception cref="CommandException">The file cannot be read, is empty, exceeds a limit, or has a bad header or row.</exception>
    public static TableFile ReadResults(string path, string keyColumn)
    {
        var bytes = UserFile.ReadBytes(path, TableLimits.MaxResultsBytes);
        var options = new TableOptions
        {
            IsKnownColumn = name => name == keyColumn,
            SkipsUnnamedColumns = true,
            IsRendered = true,
        };
        return Parse(path, bytes, options).Validate(path);
    }

    /// <summary>Parses a file's bytes, and collects its <see cref="BadRows"/>.</summary>
    /// <exception cref="CommandException">The file is no table, exceeds a limit or has a bad header.</exception>
    public static TableFile Parse(string path, byte[] bytes, TableOptions options)
    {
        if (WorkbookReader.IsPackage(bytes))
        {
            return new WorkbookTable(path, bytes, WorkbookReader.Read(path, bytes, options), options);
        }

        // A code page accepts any bytes, so decoding would not fail.
        var isUnmarkedUtf8 = !bytes.AsSpan().StartsWith(Encoding.UTF8.Preamble) && !Ascii.IsValid(bytes) && Utf8.IsValid(bytes);
        if (options.Encoding is { IsSingleByte: true } codePage && isUnmarkedUtf8)
        {
            throw CommandException.Usage($"{path} is UTF-8, and reading it as {codePage.WebName} would damage its text. Omit --encoding.");
        }

        var text = UserFile.Decode(bytes, path, options.Encoding, options.IsRendered ? $"{SaveRemedy}." : EncodingRemedy);
        if (Math.Max(text.AsSpan().Count('\n'), text.AsSpan().Count('\r')) > TableLimits.MaxRows)
        {
            throw TooLarge(path, TableLimits.MaxRows, "lines");
        }

        return Path.GetExtension(path).ToLowerInvariant() switch
        {
            ".csv" or ".tsv" => CsvTable.Parse(path, text, options),
            ".json" or ".jsonl" or ".ndjson" => JsonTable.Parse(text),
            _ when text.AsSpan().TrimStart().StartsWith('{') => JsonTable.Parse(text),
            _ when options.LineColumn is { } column => JsonTable.FromLines(text, column),
            _ => CsvTable.Parse(path, text, options),
        };
    }

    /// <summary>Throws an error that lists the first rows, if there are any.</summary>
    public static void ThrowIfAny(string path, IEnumerable<BadRow> rows)
    {
        var faults = rows.OrderBy(row => row.Line).ToList();
        if (faults.Count > 0)
        {
            var listed = string.Join(' ', faults.Take(MaxListedFaults).Select(row => $"Line {row.Line} {row.Reason}."));
            throw CommandException.Usage($"Bad rows in {path}: {faults.Count}. {listed} No request was sent. Correct or remove them.");
        }
    }

    /// <summary>Creates the error for a table that exceeds one of the <see cref="TableLimits"/>.</summary>
    public static CommandException TooLarge(string path, int limit, string unit) =>
        CommandException.Usage(FormattableString.Invariant($"{path} exceeds the limit of {limit:N0} {unit}. Split the table."));

    /// <summary>Returns a text as this format stores it. Only a workbook changes a text, if it exceeds <see cref="TableLimits.MaxCellLength"/>.</summary>
    public virtual string Fit(string text) => text;

    /// <summary>Returns a new file in this table's format. Rows that hold the values of a row of this workbook keep its number formats.</summary>
    public abstract byte[] Render(IReadOnlyList<string> columns, IEnumerable<JsonObject> rows);

    /// <summary>Returns the file that was read, with only the given changes.</summary>
    /// <param name="newColumns">Columns to add after all others, unless the table has them.</param>
    /// <param name="changesByLine">The new values of cells. Null empties a cell.</param>
    /// <param name="removedLines">The rows to remove. In a workbook they become empty, so that formulas and comments stay with their cells.</param>
    /// <param name="appended">The rows to add. Values of columns that the table lacks are left out.</param>
    /// <param name="source">The table from which the added rows come, and whose number formats they keep.</param>
    public abstract byte[] Update(
        IReadOnlyList<string> newColumns,
        IReadOnlyDictionary<int, JsonObject> changesByLine,
        IReadOnlySet<int> removedLines,
        IEnumerable<JsonObject> appended,
        TableFile? source = null
    );

    private TableFile Validate(string path)
    {
        ThrowIfAny(path, BadRows);
        return Columns.Count > 0 ? this : throw CommandException.Usage($"{path} is empty. A table needs a header, and a row for each task.");
    }

    /// <summary>A list that creates each row when it is accessed.</summary>
    protected sealed class RowList<T>(IReadOnlyList<T> stored, Func<T, TableRow> create) : IReadOnlyList<TableRow>
    {
        public int Count => stored.Count;

        public TableRow this[int index] => create(stored[index]);

        public IEnumerator<TableRow> GetEnumerator() => stored.Select(create).GetEnumerator();

        IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
    }
}
