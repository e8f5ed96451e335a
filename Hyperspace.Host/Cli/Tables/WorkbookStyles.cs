using System.Xml.Linq;

namespace Hyperspace.Host.Cli.Tables;

/// <summary>Adds number formats to a workbook's styles.</summary>
/// <param name="styles">The root of the styles part, or null if the workbook has none.</param>
internal sealed class WorkbookStyles(XElement? styles)
{
    private const int FirstCustomId = 164;

    private readonly Dictionary<CellFormat, int> _indexes = [];

    /// <summary>Returns the index of a plain cell style with a number format, or null if the workbook has no styles.</summary>
    public int? GetIndex(CellFormat format)
    {
        if (_indexes.TryGetValue(format, out var index))
        {
            return index;
        }

        if (styles?.Element(styles.Name.Namespace + "cellXfs") is not { HasElements: true } cellStyles)
        {
            return null;
        }

        var style = new XElement(cellStyles.Elements().First());
        style.SetAttributeValue("numFmtId", format.Id < FirstCustomId ? format.Id : GetCustomId(styles, format.Code));
        style.SetAttributeValue("applyNumberFormat", 1);
        if (!cellStyles.Elements().Contains(style, XNode.EqualityComparer))
        {
            Add(cellStyles, style);
        }

        return _indexes[format] = cellStyles.Elements().TakeWhile(other => !XNode.DeepEquals(other, style)).Count();
    }

    private static int GetCustomId(XElement styles, string code)
    {
        var space = styles.Name.Namespace;
        if (styles.Element(space + "numFmts") is not { } formats)
        {
            formats = new XElement(space + "numFmts");
            styles.AddFirst(formats);
        }

        if (formats.Elements().FirstOrDefault(format => format.Attribute("formatCode")?.Value == code) is { } known)
        {
            return (int)known.Attribute("numFmtId")!;
        }

        var id = styles.Descendants(space + "numFmt").Select(format => (int)format.Attribute("numFmtId")! + 1).Append(FirstCustomId).Max();
        Add(formats, new XElement(space + "numFmt", new XAttribute("numFmtId", id), new XAttribute("formatCode", code)));
        return id;
    }

    private static void Add(XElement list, XElement item)
    {
        list.Add(item);
        list.SetAttributeValue("count", list.Elements().Count());
    }
}
