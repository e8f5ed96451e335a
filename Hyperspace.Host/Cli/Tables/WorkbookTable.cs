using System.Globalization;
using System.IO.Compression;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Tables;

/// <summary>A table in a sheet of an XLSX workbook.</summary>
internal sealed class WorkbookTable(string path, byte[] bytes, Sheet sheet, TableOptions options)
    : GridTable(path, sheet.Rows, options, text => text, (_, _) => null)
{
    private const int MaxExactDigits = 15;

    public override string Fit(string text)
    {
        if (text.Length <= TableLimits.MaxCellLength)
        {
            return text;
        }

        var note = $" [Truncated: a cell cannot hold all {text.Length} characters. For the whole text, use a CSV table.]";
        var length = TableLimits.MaxCellLength - note.Length;
        return text[..(char.IsHighSurrogate(text[length - 1]) ? length - 1 : length)] + note;
    }

    public override byte[] Render(IReadOnlyList<string> columns, IEnumerable<JsonObject> rows)
    {
        var positions = new OrderedDictionary<string, int>(columns.Select(KeyValuePair.Create));
        var header = new RowEdit(1, positions.ToDictionary(column => column.Value, column => (object?)column.Key));
        return Edit(WorkbookPackage.CreateEmpty(sheet.Name), Append(rows, positions, firstLine: 2, this).Prepend(header));
    }

    public override byte[] Update(
        IReadOnlyList<string> newColumns,
        IReadOnlyDictionary<int, JsonObject> changesByLine,
        IReadOnlySet<int> removedLines,
        IEnumerable<JsonObject> appended,
        TableFile? source = null
    )
    {
        var positions = GetPositions(newColumns);
        var header = new RowEdit(Header.Line, positions.Skip(Columns.Count).ToDictionary(column => column.Value, column => (object?)column.Key));
        var changed = changesByLine
            .Keys.Union(removedLines)
            .Order()
            .Select(line => new RowEdit(line, removedLines.Contains(line) ? null : ToCells(changesByLine[line], positions)));
        var added = Append(appended, positions, Grid[^1].Line + 1, source as WorkbookTable ?? this);
        return Edit(bytes, changed.Prepend(header).Concat(added));
    }

    private byte[] Edit(byte[] workbook, IEnumerable<RowEdit> edits)
    {
        using var package = new ZipArchive(new MemoryStream(workbook));
        return new WorkbookPackage(package).Edit(sheet.Name, edits);
    }

    private IEnumerable<RowEdit> Append(IEnumerable<JsonObject> rows, OrderedDictionary<string, int> positions, int firstLine, WorkbookTable source)
    {
        var originals = source.IndexFormattedRows();
        var sourcePositions = source.GetPositions([]);
        foreach (var (index, row) in rows.Index())
        {
            var cells = ToCells(row, positions);
            if (originals.Count > 0 && originals.TryGetValue(source.GetKey(row), out var alike))
            {
                // Rows with equal values can differ in their formats, such as their currencies.
                var original = alike.Count > 1 ? alike.Dequeue() : alike.Peek();
                foreach (var (column, from) in sourcePositions)
                {
                    if (original.At(from) is FormattedCell formatted && positions.TryGetValue(column, out var to))
                    {
                        cells[to] = formatted;
                    }
                }
            }

            yield return new(firstLine + index, cells);
        }
    }

    private Dictionary<string, Queue<GridRow>> IndexFormattedRows() =>
        DataRows
            .Index()
            .Where(row => row.Item.Cells.Any(cell => cell is FormattedCell))
            .GroupBy(row => GetKey(Rows[row.Index].Cells), row => row.Item)
            .ToDictionary(group => group.Key, group => new Queue<GridRow>(group));

    private string GetKey(JsonObject row) => string.Join('\0', Columns.Select(column => JsonText.ToCell(row[column])));

    private Dictionary<int, object?> ToCells(JsonObject row, OrderedDictionary<string, int> positions) =>
        row.Where(cell => positions.ContainsKey(cell.Key)).ToDictionary(cell => positions[cell.Key], cell => ToCell(cell.Value));

    private object? ToCell(JsonNode? value)
    {
        var text = JsonText.ToCell(value);
        return value?.GetValueKind() switch
        {
            _ when text.Length == 0 => null,
            JsonValueKind.True or JsonValueKind.False => value.GetValue<bool>(),
            JsonValueKind.Number when ToExactNumber(text) is { } number => number,
            _ => Fit(text),
        };
    }

    // A number that a spreadsheet would round, such as a long ID, is stored as text.
    private static double? ToExactNumber(string json)
    {
        var number = double.Parse(json, CultureInfo.InvariantCulture);
        var digits = json.Split('e', 'E')[0].Trim('-', '0', '.').Count(char.IsAsciiDigit);
        var isExact = digits <= MaxExactDigits || (!double.IsInteger(number) && number.ToString(CultureInfo.InvariantCulture) == json);
        return double.IsFinite(number) && isExact ? number : null;
    }
}
