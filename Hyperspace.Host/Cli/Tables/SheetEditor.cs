using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using System.Xml;
using System.Xml.Linq;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Tables;

/// <summary>A change to a sheet's row.</summary>
/// <param name="Line">The row's number.</param>
/// <param name="Cells">The new values by column index, in the types of <see cref="GridRow.Cells"/>. Null empties the row.</param>
internal sealed record RowEdit(int Line, Dictionary<int, object?>? Cells);

/// <summary>Copies a sheet's XML row by row, and changes the values of cells. A changed cell keeps its style.</summary>
internal sealed partial class SheetEditor(WorkbookStyles styles, bool starts1904)
{
    private const int DaysFrom1900To1904 = 1462;

    public static XmlWriterSettings WriterSettings { get; } = new() { Encoding = new UTF8Encoding(false), NewLineHandling = NewLineHandling.Entitize };

    /// <summary>Copies a sheet, and applies edits that are in ascending order.</summary>
    public void Copy(Stream from, Stream to, IEnumerable<RowEdit> edits)
    {
        using var reader = XmlReader.Create(from);
        using var writer = XmlWriter.Create(to, WriterSettings);
        reader.MoveToContent();
        writer.WriteStartElement(reader.Prefix, reader.LocalName, reader.NamespaceURI);
        writer.WriteAttributes(reader, defattr: false);
        reader.Read();
        while (reader.MoveToContent() == XmlNodeType.Element)
        {
            switch (reader.LocalName)
            {
                case "sheetData":
                    CopyRows(reader, writer, edits);
                    break;

                // The used range is optional, and the edits can extend it.
                case "dimension":
                    reader.Skip();
                    break;
                default:
                    writer.WriteNode(reader, defattr: false);
                    break;
            }
        }

        writer.WriteEndElement();
    }

    private static int ParseColumn(string reference) =>
        reference.TakeWhile(char.IsAsciiLetterUpper).Aggregate(0, (sum, letter) => (sum * 26) + letter - 'A' + 1) - 1;

    // Other cells take their formula from such a cell.
    private static bool SharesFormula(XElement cell) => cell.Element(cell.Name.Namespace + "f")?.Attribute("ref")?.Value.Contains(':') == true;

    private static string Escape(string text) => NeedsEscape().Replace(text, match => $"_x{(int)match.Value[0]:X4}_");

    // These are the characters that XML cannot hold, and an underscore that would start an escape.
    [GeneratedRegex(@"[\x00-\x08\x0B-\x1F\uFFFE\uFFFF]|[\uD800-\uDBFF](?![\uDC00-\uDFFF])|(?<![\uD800-\uDBFF])[\uDC00-\uDFFF]|_(?=x[0-9A-Fa-f]{4}_)")]
    private static partial Regex NeedsEscape();

    private void CopyRows(XmlReader reader, XmlWriter writer, IEnumerable<RowEdit> edits)
    {
        var rowName = XName.Get("row", reader.NamespaceURI);
        writer.WriteStartElement(reader.Prefix, reader.LocalName, reader.NamespaceURI);
        using var pending = edits.GetEnumerator();
        var hasEdit = pending.MoveNext();
        var line = 0;
        var isEmpty = reader.IsEmptyElement;
        reader.Read();
        while (!isEmpty && reader.MoveToContent() == XmlNodeType.Element)
        {
            line = reader.GetAttribute("r") is { } number ? int.Parse(number, CultureInfo.InvariantCulture) : line + 1;
            InsertBefore(line);
            if (hasEdit && pending.Current.Line == line)
            {
                Apply((XElement)XNode.ReadFrom(reader), pending.Current).WriteTo(writer);
                hasEdit = pending.MoveNext();
            }
            else
            {
                writer.WriteNode(reader, defattr: false);
            }
        }

        InsertBefore(int.MaxValue);
        writer.WriteEndElement();
        if (!isEmpty)
        {
            reader.ReadEndElement();
        }

        void InsertBefore(int end)
        {
            for (; hasEdit && pending.Current.Line < end; hasEdit = pending.MoveNext())
            {
                Apply(new XElement(rowName), pending.Current).WriteTo(writer);
            }
        }
    }

    private XElement Apply(XElement row, RowEdit edit)
    {
        var cellName = row.Name.Namespace + "c";
        SortedDictionary<int, XElement> cells = [];
        var column = -1;
        foreach (var cell in row.Elements(cellName))
        {
            column = cell.Attribute("r") is { } reference ? ParseColumn(reference.Value) : column + 1;
            cells[column] = cell;
        }

        foreach (var (index, value) in edit.Cells ?? cells.Keys.ToDictionary(index => index, _ => (object?)null))
        {
            if (value is not null)
            {
                cells.TryAdd(index, new XElement(cellName));
            }

            if (cells.TryGetValue(index, out var cell))
            {
                SetValue(cell, value, $"{GridTable.GetLetters(index)}{edit.Line}");
            }
        }

        row.SetAttributeValue("r", edit.Line);
        row.SetAttributeValue("spans", null);
        row.ReplaceNodes(cells.Values);
        return row;
    }

    private void SetValue(XElement cell, object? value, string reference)
    {
        var space = cell.Name.Namespace;
        if (SharesFormula(cell))
        {
            if (value is not null)
            {
                throw new CommandException($"Cannot write cell {reference}, because other cells share its formula. Replace these formulas with their values.");
            }

            cell.Elements(space + "v").Remove();
            return;
        }

        var style = cell.Attribute("s")?.Value;

        // In the text format, a code that a person types over this one keeps its zeros.
        if (value is string and [>= '0' and <= '9', ..] && style is null or "0")
        {
            style = styles.GetIndex(CellFormat.Text)?.ToString(CultureInfo.InvariantCulture);
        }

        if (value is FormattedCell formatted)
        {
            var index = styles.GetIndex(formatted.Format);
            var offset = formatted.IsDate && starts1904 ? DaysFrom1900To1904 : 0;
            style = index?.ToString(CultureInfo.InvariantCulture);
            value = index is null ? formatted.Value : formatted.Number - offset;
        }

        cell.RemoveAll();
        cell.SetAttributeValue("r", reference);
        cell.SetAttributeValue("s", style);
        switch (value)
        {
            // An inline string is never a formula.
            case string text:
                var content = new XElement(space + "t", new XAttribute(XNamespace.Xml + "space", "preserve"), Escape(text));
                cell.Add(new XAttribute("t", "inlineStr"), new XElement(space + "is", content));
                break;
            case bool flag:
                cell.Add(new XAttribute("t", "b"), new XElement(space + "v", flag ? 1 : 0));
                break;
            case double number:
                cell.Add(new XElement(space + "v", number));
                break;
        }
    }
}
