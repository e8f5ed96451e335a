namespace Hyperspace.Host.Cli.Common;

/// <summary>Determines how a column adapts to a narrow terminal.</summary>
internal enum ColumnKind
{
    /// <summary>A name, ID, state or time. A value is never cut: if it does not fit, it moves to a line of its own.</summary>
    Label,

    /// <summary>A right-aligned number, which always keeps its width.</summary>
    Number,

    /// <summary>The row's content, which wraps in the remaining width. A table has at most one such column.</summary>
    Text,

    /// <summary>A detail that is shown only if there is space. Later columns are dropped first.</summary>
    Optional,
}

/// <summary>A column's formatted cells, starting with its heading.</summary>
internal sealed class TableColumn(ColumnKind kind, string[] cells)
{
    public ColumnKind Kind => kind;

    public string[] Cells { get; } = cells;

    public int Width { get; set; } = cells.Max(TextLayout.Measure);

    public int HeadingWidth => Cells[0].Length;

    /// <summary>Gives up the space of the widest cells. The width becomes 0 if no value is left in the column.</summary>
    public void Narrow()
    {
        var widest = Cells.Skip(1).Select(TextLayout.Measure).Where(width => width < Width).DefaultIfEmpty().Max();
        Width = widest == 0 ? 0 : Math.Max(HeadingWidth, widest);
    }

    public bool Overflows(int row) => kind == ColumnKind.Label && TextLayout.Measure(Cells[row]) > Width;

    public int GetWidth(int maxTextWidth) => kind == ColumnKind.Text ? Math.Min(Width, maxTextWidth) : Width;

    public string Pad(string cell)
    {
        var padding = new string(' ', Math.Max(0, Width - TextLayout.Measure(cell)));
        return kind == ColumnKind.Number ? padding + cell : cell + padding;
    }
}

/// <summary>Divides a terminal's width among columns, content first. Spectre's tables shrink all columns alike, which splits numbers and hides text.</summary>
internal sealed class TableLayout
{
    private const string Gap = "  ";
    private const int PreferredTextWidth = 40;
    private const int MinTextWidth = 24;
    private const int MaxTextLines = 3;

    private readonly List<TableColumn> _columns;
    private readonly int _width;

    public TableLayout(IEnumerable<TableColumn> columns, int width)
    {
        _columns = [.. columns.Where(column => column.Cells.Skip(1).Any(cell => cell.Length > 0))];
        _width = width;
        if (width == Print.UnlimitedWidth)
        {
            return;
        }

        while (GetWidth(PreferredTextWidth) > width && _columns.FindLast(column => column.Kind == ColumnKind.Optional) is { } optional)
        {
            _columns.Remove(optional);
        }

        while (GetWidth(MinTextWidth) > width && FindWidestLabel() is { } label)
        {
            label.Narrow();
            _columns[0].Width = Math.Max(_columns[0].Width, _columns[0].HeadingWidth);
        }

        if (_columns.Find(column => column.Kind == ColumnKind.Text) is { } text)
        {
            text.Width = Math.Clamp(width - GetWidth(0), text.HeadingWidth, text.Width);
        }
    }

    /// <summary>Returns the lines of a row. Row 0 has the headings.</summary>
    public IEnumerable<string> FormatRow(int row)
    {
        if (Overflows(_columns[0]))
        {
            yield return _columns[0].Cells[row];
        }

        var shown = _columns.FindAll(column => column.Width > 0);
        var boxes = shown.ConvertAll(FormatCell);
        foreach (var line in Enumerable.Range(0, boxes.Max(box => box.Count)))
        {
            var cells = shown.Zip(boxes, (column, box) => column.Pad(box.ElementAtOrDefault(line) ?? ""));
            yield return string.Join(Gap, cells).TrimEnd();
        }

        foreach (var column in _columns.Skip(1).Where(Overflows))
        {
            yield return TextLayout.Wrap($"{Gap}{column.Cells[0].ToLowerInvariant()}:{Gap}{column.Cells[row]}", _width);
        }

        bool Overflows(TableColumn column) => row > 0 && column.Overflows(row);

        IReadOnlyList<string> FormatCell(TableColumn column) =>
            Overflows(column) ? PointToValue(column) : TextLayout.Fit(column.Cells[row], column.Width, MaxTextLines);
    }

    // An empty cell would look like a missing value. The first column's value is directly above its cell.
    private List<string> PointToValue(TableColumn column) => column == _columns[0] ? [] : ["↓"];

    private int GetWidth(int maxTextWidth)
    {
        var shown = _columns.Where(column => column.Width > 0);
        return shown.Sum(column => Gap.Length + column.GetWidth(maxTextWidth)) - Gap.Length;
    }

    private TableColumn? FindWidestLabel() =>
        _columns.Where(column => column.Kind == ColumnKind.Label && column.Width > column.HeadingWidth).MaxBy(column => column.Width);
}
