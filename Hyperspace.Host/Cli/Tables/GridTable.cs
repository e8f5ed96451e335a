using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Tables;

/// <summary>A table whose header names its columns: a CSV file or a sheet.</summary>
internal abstract class GridTable : TableFile
{
    private const int MaxEchoedLength = 80;

    private readonly OrderedDictionary<string, int> _positions = [];

    /// <param name="path">The file, for errors.</param>
    /// <param name="grid">All rows of the file.</param>
    /// <param name="options">The choices for reading.</param>
    /// <param name="decode">Converts a stored text to its value.</param>
    /// <param name="validate">Returns the fault of a row, given the header and the row, or null if it has none.</param>
    protected GridTable(string path, List<GridRow> grid, TableOptions options, Func<string, string> decode, Func<GridRow, GridRow, string?> validate)
    {
        Grid = grid;
        var found = HeaderRow.Find(grid, options.IsKnownColumn);
        Header = found?.Row ?? new(1, []);
        if (found?.Remedy is { } remedy)
        {
            throw CommandException.Usage($"Line {Header.Line} of {path} could be a title or the header. If it is a title, delete it. Otherwise, {remedy}.");
        }

        foreach (var row in grid.Where(row => row.Line > Header.Line && row.Filled > 0))
        {
            if (validate(Header, row) is { } fault)
            {
                BadRows.Add(new(row.Line, fault));
            }
            else
            {
                DataRows.Add(row);
            }
        }

        Width = grid.Where(row => row.Line >= Header.Line).Select(row => row.Cells.Length).DefaultIfEmpty().Max();
        ReadHeader(path, [.. Header.Names.Select(decode)], options.SkipsUnnamedColumns);
        if ((long)DataRows.Count * _positions.Count > TableLimits.MaxCells)
        {
            throw TooLarge(path, TableLimits.MaxCells, "cells");
        }

        Columns = [.. _positions.Keys];
        Rows = new RowList<GridRow>(DataRows, row => ToTableRow(row, decode));
    }

    public override IReadOnlyList<string> Columns { get; }

    public override IReadOnlyList<TableRow> Rows { get; }

    public override string? Notice =>
        Grid.Exists(row => row.Line < Header.Line && row.Filled > 0) ? $"The header is line {Header.Line}. The text above it is skipped as a title." : null;

    protected List<GridRow> Grid { get; }

    protected GridRow Header { get; }

    protected List<GridRow> DataRows { get; } = [];

    /// <summary>The number of columns, including those without a name.</summary>
    protected int Width { get; }

    /// <summary>Returns a column's letters, such as A for 0 and AA for 26.</summary>
    public static string GetLetters(int index) => $"{(index < 26 ? "" : GetLetters((index / 26) - 1))}{(char)('A' + (index % 26))}";

    /// <summary>Returns the index of each column, after adding those of <paramref name="newColumns"/> that the table lacks.</summary>
    protected OrderedDictionary<string, int> GetPositions(IEnumerable<string> newColumns) =>
        new(_positions.Concat(newColumns.Except(Columns).Select((name, index) => KeyValuePair.Create(name, Width + index))));

    private TableRow ToTableRow(GridRow row, Func<string, string> decode)
    {
        var cells = new JsonObject();
        foreach (var (name, index) in _positions)
        {
            cells[name] = GridRow.ToJson(row.At(index) is string text ? decode(text) : row.At(index));
        }

        return new(row.Line, cells);
    }

    private void ReadHeader(string path, string[] names, bool skipsUnnamed)
    {
        var place = $"The header of {path}, in line {Header.Line},";
        if (Header.IsMalformed)
        {
            throw CommandException.Usage($"{place} has a misplaced quotation mark. Correct it.");
        }

        for (var index = 0; index < Width; index++)
        {
            if (names.ElementAtOrDefault(index) is { Length: > 0 } name)
            {
                if (!_positions.TryAdd(name, index))
                {
                    var columns = $"columns {GetLetters(_positions[name])} and {GetLetters(index)}";
                    throw CommandException.Usage($"{place} has the duplicate name '{Truncation.ToLength(name, MaxEchoedLength)}' in {columns}. Rename one.");
                }
            }
            else if (!skipsUnnamed && DataRows.Find(row => !GridRow.IsBlank(row.At(index))) is { } used)
            {
                throw CommandException.Usage($"{place} has no name for column {GetLetters(index)}, which line {used.Line} uses. Name or delete the column.");
            }
        }
    }
}
