using System.IO.Compression;
using System.Xml;
using System.Xml.Linq;

namespace Hyperspace.Host.Cli.Tables;

/// <summary>
/// The parts of an XLSX file (ECMA-376). An edit streams one sheet and copies the other parts, so it keeps charts and comments, and needs little memory.
/// </summary>
internal sealed class WorkbookPackage(ZipArchive package)
{
    public const string WorkbookPart = "xl/workbook.xml";

    private const string RelationshipsPart = "xl/_rels/workbook.xml.rels";
    private const string ContentTypesPart = "[Content_Types].xml";
    private const string CalculationChain = "calcChain.xml";
    private const string Main = "http://schemas.openxmlformats.org/spreadsheetml/2006/main";
    private const string Links = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
    private const string Packaging = "http://schemas.openxmlformats.org/package/2006";
    private const string MediaType = "application/vnd.openxmlformats-officedocument.spreadsheetml";

    /// <summary>Returns a workbook with one empty sheet, whose first row stays visible.</summary>
    public static byte[] CreateEmpty(string sheetName)
    {
        Dictionary<string, string> parts = new()
        {
            [ContentTypesPart] = $"""
                <Types xmlns="{Packaging}/content-types">
                  <Default Extension="rels" ContentType="application/vnd.openxmlformats-package.relationships+xml"/>
                  <Default Extension="xml" ContentType="application/xml"/>
                  <Override PartName="/xl/workbook.xml" ContentType="{MediaType}.sheet.main+xml"/>
                  <Override PartName="/xl/worksheets/sheet1.xml" ContentType="{MediaType}.worksheet+xml"/>
                  <Override PartName="/xl/styles.xml" ContentType="{MediaType}.styles+xml"/>
                </Types>
                """,
            ["_rels/.rels"] = $"""
                <Relationships xmlns="{Packaging}/relationships"><Relationship Id="rId1" Type="{Links}/officeDocument" Target="{WorkbookPart}"/></Relationships>
                """,
            [WorkbookPart] = $"""
                <workbook xmlns="{Main}" xmlns:r="{Links}">
                  <bookViews><workbookView/></bookViews>
                  <sheets><sheet {new XAttribute("name", sheetName)} sheetId="1" r:id="rId1"/></sheets>
                </workbook>
                """,
            [RelationshipsPart] = $"""
                <Relationships xmlns="{Packaging}/relationships">
                  <Relationship Id="rId1" Type="{Links}/worksheet" Target="worksheets/sheet1.xml"/>
                  <Relationship Id="rId2" Type="{Links}/styles" Target="styles.xml"/>
                </Relationships>
                """,
            ["xl/worksheets/sheet1.xml"] = $"""
                <worksheet xmlns="{Main}">
                  <sheetViews><sheetView workbookViewId="0"><pane ySplit="1" topLeftCell="A2" activePane="bottomLeft" state="frozen"/></sheetView></sheetViews>
                  <sheetFormatPr defaultColWidth="20" defaultRowHeight="15"/>
                  <sheetData/>
                </worksheet>
                """,
            ["xl/styles.xml"] = $"""
                <styleSheet xmlns="{Main}">
                  <fonts count="1"><font><sz val="11"/><name val="Calibri"/></font></fonts>
                  <fills count="2"><fill><patternFill patternType="none"/></fill><fill><patternFill patternType="gray125"/></fill></fills>
                  <borders count="1"><border><left/><right/><top/><bottom/><diagonal/></border></borders>
                  <cellStyleXfs count="1"><xf numFmtId="0" fontId="0" fillId="0" borderId="0"/></cellStyleXfs>
                  <cellXfs count="1"><xf numFmtId="0" fontId="0" fillId="0" borderId="0" xfId="0"/></cellXfs>
                  <cellStyles count="1"><cellStyle name="Normal" xfId="0" builtinId="0"/></cellStyles>
                </styleSheet>
                """,
        };
        return Pack(output =>
        {
            foreach (var (name, xml) in parts)
            {
                Save(output, name, XElement.Parse(xml));
            }
        });
    }

    /// <summary>Returns the first cell of a sheet whose formula has no stored result, as in a file that a program wrote, or null if there is none.</summary>
    public string? FindUncalculatedCell(string sheetName)
    {
        using var reader = XmlReader.Create(Open(FindSheetPart(sheetName)), new() { CloseInput = true, IgnoreWhitespace = true });
        string? cell = null;
        var isText = false;
        while (reader.Read())
        {
            if (reader is { NodeType: XmlNodeType.Element, LocalName: "c" })
            {
                cell = reader.GetAttribute("r");
                isText = reader.GetAttribute("t") == "str";
            }
            else if (reader is { NodeType: XmlNodeType.Element, LocalName: "f", Depth: 4 } && !isText)
            {
                reader.Skip();
                if (reader.LocalName != "is" && (reader.LocalName != "v" || reader.ReadElementContentAsString().Length == 0))
                {
                    return cell;
                }
            }
            else if (reader is { NodeType: XmlNodeType.EndElement, LocalName: "sheetData" })
            {
                break;
            }
        }

        return null;
    }

    /// <summary>Returns the workbook with edited rows, which must be in ascending order.</summary>
    public byte[] Edit(string sheetName, IEnumerable<RowEdit> edits)
    {
        var sheetPart = FindSheetPart(sheetName);
        var stylesPart = FindPart(link => link.Attribute("Type")?.Value.EndsWith("/styles", StringComparison.Ordinal) == true);
        Dictionary<string, XElement> changed = new[] { ContentTypesPart, RelationshipsPart, WorkbookPart, stylesPart }
            .OfType<string>()
            .ToDictionary(name => name, Load);

        // Excel rebuilds the list of formulas, which would be invalid if a formula were overwritten.
        changed[ContentTypesPart].Elements().Concat(changed[RelationshipsPart].Elements()).Where(NamesCalculationChain).Remove();
        var workbook = changed[WorkbookPart];
        workbook.Element(workbook.Name.Namespace + "calcPr")?.SetAttributeValue("fullCalcOnLoad", 1);

        var starts1904 = (bool?)workbook.Element(workbook.Name.Namespace + "workbookPr")?.Attribute("date1904") == true;
        var editor = new SheetEditor(new WorkbookStyles(stylesPart is null ? null : changed[stylesPart]), starts1904);
        return Pack(output =>
        {
            foreach (var entry in package.Entries.Where(entry => entry.Name != CalculationChain && !changed.ContainsKey(entry.FullName)))
            {
                using var from = entry.Open();
                using var to = output.CreateEntry(entry.FullName).Open();
                if (entry.FullName == sheetPart)
                {
                    editor.Copy(from, to, edits);
                }
                else
                {
                    from.CopyTo(to);
                }
            }

            // The sheet's edits have added styles.
            foreach (var (name, xml) in changed)
            {
                Save(output, name, xml);
            }
        });
    }

    private static bool NamesCalculationChain(XElement element) =>
        element.Attributes().Any(attribute => attribute.Value.EndsWith(CalculationChain, StringComparison.Ordinal));

    private static byte[] Pack(Action<ZipArchive> write)
    {
        using var bytes = new MemoryStream();
        using (var output = new ZipArchive(bytes, ZipArchiveMode.Create))
        {
            write(output);
        }

        return bytes.ToArray();
    }

    private static void Save(ZipArchive output, string name, XElement xml)
    {
        using var part = output.CreateEntry(name).Open();
        using var writer = XmlWriter.Create(part, SheetEditor.WriterSettings);
        xml.Save(writer);
    }

    private string FindSheetPart(string sheetName)
    {
        var sheet = Load(WorkbookPart).Descendants().First(element => element.Name.LocalName == "sheet" && element.Attribute("name")?.Value == sheetName);
        var id = sheet.Attributes().First(attribute => attribute.Name.LocalName == "id").Value;
        return FindPart(link => link.Attribute("Id")?.Value == id) ?? throw new InvalidDataException($"The sheet '{sheetName}' is missing.");
    }

    private string? FindPart(Func<XElement, bool> isLink) =>
        Load(RelationshipsPart).Elements().FirstOrDefault(isLink)?.Attribute("Target")?.Value switch
        {
            null => null,
            ['/', .. var absolute] => absolute,
            var relative => $"xl/{relative}",
        };

    private XElement Load(string name)
    {
        using var reader = XmlReader.Create(Open(name), new() { CloseInput = true });
        return XElement.Load(reader);
    }

    private Stream Open(string name) => package.GetEntry(name)?.Open() ?? throw new InvalidDataException($"The workbook has no part {name}.");
}
