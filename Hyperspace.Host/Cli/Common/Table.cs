using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Common;

/// <summary>The columns of a listing. Values are formatted and escaped with <see cref="Print.Format"/>, and a column without values is omitted.</summary>
/// <param name="emptyMessage">The message to print if there are no rows, or null to print nothing.</param>
internal sealed class Table<T>(string? emptyMessage = null)
{
    private readonly List<(string Heading, ColumnKind Kind, Func<T, object?> Select)> _columns = [];

    /// <inheritdoc cref="ColumnKind.Label"/>
    public Table<T> Label(string heading, Func<T, object?> select) => Add(heading, ColumnKind.Label, select);

    /// <inheritdoc cref="ColumnKind.Number"/>
    public Table<T> Number(string heading, Func<T, object?> select) => Add(heading, ColumnKind.Number, select);

    /// <inheritdoc cref="ColumnKind.Text"/>
    public Table<T> Text(string heading, Func<T, object?> select) => Add(heading, ColumnKind.Text, select);

    /// <inheritdoc cref="ColumnKind.Optional"/>
    public Table<T> Optional(string heading, Func<T, object?> select) => Add(heading, ColumnKind.Optional, select);

    /// <summary>Prints the rows at the terminal's width. Redirected output has every column, and one complete line for each row.</summary>
    public void Print(IReadOnlyList<T> rows)
    {
        if (rows.Count > 0)
        {
            Terminal.Out.WriteLine(Format(rows, Common.Print.Width));
        }
        else if (emptyMessage is not null)
        {
            Common.Print.Lines(emptyMessage);
        }
    }

    /// <summary>Formats the headings and at least one row for a terminal of the specified width.</summary>
    public string Format(IReadOnlyList<T> rows, int width)
    {
        var columns = _columns.Select(c => new TableColumn(c.Kind, [c.Heading, .. rows.Select(row => Common.Print.Format(c.Select(row)))]));
        var layout = new TableLayout(columns, width);
        return string.Join('\n', Enumerable.Range(0, rows.Count + 1).SelectMany(layout.FormatRow));
    }

    private Table<T> Add(string heading, ColumnKind kind, Func<T, object?> select)
    {
        _columns.Add((heading, kind, select));
        return this;
    }
}
