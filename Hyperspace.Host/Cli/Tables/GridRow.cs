using System.Globalization;
using System.Text.Json.Nodes;

namespace Hyperspace.Host.Cli.Tables;

/// <summary>A record of a CSV file, or a row of a sheet.</summary>
/// <param name="Line">The line at which the record starts, or the row's number.</param>
/// <param name="Cells">Each cell is null, a string, a double, a bool or a <see cref="FormattedCell"/>.</param>
/// <param name="IsMalformed">Whether a quotation mark makes the cells uncertain.</param>
internal sealed record GridRow(int Line, object?[] Cells, bool IsMalformed = false)
{
    /// <summary>The number of cells that are not blank.</summary>
    public int Filled => Cells.Count(cell => !IsBlank(cell));

    /// <summary>The cells as column names.</summary>
    public IEnumerable<string> Names => Cells.Select(cell => $"{ToJson(cell)}".Trim());

    public static bool IsBlank(object? cell) => cell is null || (cell is string text && string.IsNullOrWhiteSpace(text));

    public static bool StartsWithSpace(object? cell) => cell is string text && text.StartsWith(' ');

    public static JsonNode ToJson(object? cell) =>
        cell switch
        {
            FormattedCell formatted => ToJson(formatted.Value),
            double number => JsonValue.Create(number),
            bool flag => JsonValue.Create(flag),
            _ => JsonValue.Create(Convert.ToString(cell, CultureInfo.InvariantCulture) ?? ""),
        };

    /// <summary>Returns a cell, or null if the row ends before it.</summary>
    public object? At(int index) => index < Cells.Length ? Cells[index] : null;
}

/// <summary>A workbook's number that has a number format.</summary>
/// <param name="Value">The value that a table's row has: the number, or the text of a date, a time or a code such as 007.</param>
/// <param name="Number">The stored number. A date counts the days of the 1900 date system.</param>
/// <param name="Format">The number format.</param>
/// <param name="IsDate">Whether the number depends on the workbook's date system.</param>
internal sealed record FormattedCell(object Value, double Number, CellFormat Format, bool IsDate = false);

/// <summary>A number format of a workbook. A spreadsheet shows a built-in format, which has an ID below 164, in the user's locale.</summary>
internal sealed record CellFormat(int Id, string Code)
{
    public static readonly CellFormat Text = new(49, "@");
}
