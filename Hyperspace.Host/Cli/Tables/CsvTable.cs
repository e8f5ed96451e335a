using System.Buffers;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Tables;

/// <summary>A table in CSV or TSV.</summary>
internal sealed partial class CsvTable : GridTable
{
    // LibreOffice splits at commas, semicolons and tabs alike, and the rest of a split cell could be a formula.
    private static readonly SearchValues<char> QuotedCharacters = SearchValues.Create($"{CsvRecords.Separators}\"\r\n");

    private readonly char _separator;

    private CsvTable(string path, List<GridRow> grid, char separator, TableOptions options)
        : base(path, grid, options, options.IsRendered ? Unescape : text => text, (header, row) => Validate(header, row, options.IsRendered)) =>
        _separator = separator;

    public static CsvTable Parse(string path, string text, TableOptions options)
    {
        text = RemoveMisreadMark(path, text);
        var separator = CsvRecords.FindSeparator(path, text, options.IsKnownColumn);
        List<GridRow> grid = [];
        var cells = 0;
        foreach (var row in CsvRecords.Read(text, separator))
        {
            cells += row.Cells.Length;
            if (row.Cells.Length > TableLimits.MaxColumns)
            {
                throw TooLarge(path, TableLimits.MaxColumns, "columns");
            }

            grid.Add(cells <= TableLimits.MaxCells ? row : throw TooLarge(path, TableLimits.MaxCells, "cells"));
        }

        // A written file has no sep= line, so its separator must be one that is found without it.
        var usual = path.EndsWith(".tsv", StringComparison.OrdinalIgnoreCase) ? '\t' : ',';
        return new(path, grid, CsvRecords.Separators.Contains(separator, StringComparison.Ordinal) ? separator : usual, options);
    }

    /// <summary>Puts an apostrophe before a text that a spreadsheet would run as a formula, also if apostrophes precede it.</summary>
    public static string Escape(string text) => Formula().IsMatch(text) ? $"'{text}" : text;

    /// <summary>Reverses <see cref="Escape"/>.</summary>
    public static string Unescape(string cell) => cell.StartsWith('\'') && Formula().IsMatch(cell.AsSpan(1)) ? cell[1..] : cell;

    public override byte[] Render(IReadOnlyList<string> columns, IEnumerable<JsonObject> rows) =>
        Write(rows.Select(row => columns.Select(column => Escape(JsonText.ToCell(row[column])))).Prepend(columns.Select(Escape)));

    public override byte[] Update(
        IReadOnlyList<string> newColumns,
        IReadOnlyDictionary<int, JsonObject> changesByLine,
        IReadOnlySet<int> removedLines,
        IEnumerable<JsonObject> appended,
        TableFile? source = null
    )
    {
        var positions = GetPositions(newColumns);
        var width = Width + positions.Count - Columns.Count;
        var names = new JsonObject(positions.Keys.Skip(Columns.Count).Select(name => KeyValuePair.Create(name, (JsonNode?)name)));
        var kept = Grid.Where(row => !removedLines.Contains(row.Line))
            .Select(row => Change(row, row.Line == Header.Line ? names : changesByLine.GetValueOrDefault(row.Line)));
        return Write(kept.Concat(appended.Select(row => Change(new(int.MaxValue, []), row))));

        IEnumerable<string> Change(GridRow row, JsonObject? changes)
        {
            var isPadded = row.Line >= Header.Line && (row.Filled > 0 || changes is not null);
            var cells = Enumerable.Range(0, isPadded ? width : row.Cells.Length).Select(index => (string?)row.At(index) ?? "").ToArray();
            foreach (var (column, value) in changes ?? [])
            {
                if (positions.TryGetValue(column, out var index))
                {
                    cells[index] = Escape(JsonText.ToCell(value));
                }
            }

            return cells;
        }
    }

    // A spreadsheet that opens UTF-8 as Windows-1252 saves the byte order mark as text. It damages every accent too, which would look like a person's edit.
    private static string RemoveMisreadMark(string path, string text)
    {
        const string MisreadMark = "ï»¿";
        var start = text.StartsWith('"') ? 1 : 0;
        if (!text.AsSpan(start).StartsWith(MisreadMark))
        {
            return text;
        }

        var rest = text.Remove(start, MisreadMark.Length);
        return Ascii.IsValid(rest)
            ? rest
            : throw CommandException.Usage($"{path} was opened in the wrong encoding, which damaged its accents. Save it as Windows-1252 to restore them.");
    }

    // Excel can omit the empty cells at a row's end. In a table of unknown origin, a short row more often comes from an unquoted line break.
    private static string? Validate(GridRow header, GridRow row, bool allowsShortRows)
    {
        if (row.IsMalformed)
        {
            return "has a misplaced quotation mark";
        }

        var isShort = !allowsShortRows && header.Cells.Skip(row.Cells.Length).Any(cell => !GridRow.IsBlank(cell));
        var isLong = row.Cells.Skip(header.Cells.Length).Any(cell => !GridRow.IsBlank(cell));
        return isShort || isLong ? $"has {row.Cells.Length} fields instead of {header.Cells.Length}" : null;
    }

    [GeneratedRegex(@"\A(?!-[0-9.,]*([eE][+-]?[0-9]+)?%?\z)['\s]*[=+\-@]")]
    private static partial Regex Formula();

    // Excel needs the byte order mark to read UTF-8, and ignores it if the file has a sep= line.
    private byte[] Write(IEnumerable<IEnumerable<string>> records)
    {
        using var bytes = new MemoryStream();
        using (var writer = new StreamWriter(bytes, Encoding.UTF8))
        {
            foreach (var record in records)
            {
                writer.Write(string.Join(_separator, record.Select(Quote)));
                writer.Write("\r\n");
            }
        }

        return bytes.ToArray();
    }

    private static string Quote(string cell) =>
        cell.AsSpan().ContainsAny(QuotedCharacters) ? $"\"{cell.Replace("\"", "\"\"", StringComparison.Ordinal)}\"" : cell;
}
