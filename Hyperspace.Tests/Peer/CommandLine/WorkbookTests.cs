using System.IO.Compression;
using System.Text.Json.Nodes;
using System.Xml.Linq;
using Hyperspace.Host.Cli.Practice;
using Hyperspace.Host.Cli.Tables;
using Hyperspace.Host.Common;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Reads, renders and updates XLSX workbooks.</summary>
public sealed class WorkbookTests : IDisposable
{
    private const string Main = "http://schemas.openxmlformats.org/spreadsheetml/2006/main";
    private const string Links = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
    private const string Styles = $"""
        <styleSheet xmlns="{Main}">
          <numFmts><numFmt numFmtId="164" formatCode="000"/><numFmt numFmtId="165" formatCode="#,##0.00 [$€-407]"/></numFmts>
          <cellXfs><xf numFmtId="0"/><xf numFmtId="14"/><xf numFmtId="164"/><xf numFmtId="165"/><xf numFmtId="20"/><xf numFmtId="0" fillId="2"/></cellXfs>
        </styleSheet>
        """;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("workbooks-");

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [InlineData("""<c t="inlineStr"><is><t>007</t></is></c>""", "\"007\"")]
    [InlineData("<c><v>-12.5</v></c>", "-12.5")]
    [InlineData("""<c t="b"><v>1</v></c>""", "true")]
    [InlineData("""<c s="1"><v>46388</v></c>""", "\"2027-01-01\"")]
    [InlineData("""<c s="1"><v>46388.75</v></c>""", "\"2027-01-01T18:00:00\"")]
    [InlineData("""<c s="4"><v>0.5</v></c>""", "\"12:00:00\"")]
    [InlineData("""<c s="2"><v>7</v></c>""", "\"007\"")]
    [InlineData("""<c s="3"><v>20</v></c>""", "20")]
    [InlineData("<c><f>1+2</f><v>3</v></c>", "3")]
    [InlineData("""<c t="e"><f>1/0</f><v>#DIV/0!</v></c>""", "\"#DIV/0!\"")]
    public void Cell_has_the_value_that_a_person_sees_and_keeps_it_when_rendered(string cell, string json)
    {
        var table = TableFile.Read(Create(("Data", $"{Row("a")}<row>{cell}</row>")));
        var rendered = Write(table.Render(table.Columns, table.Rows.Select(row => row.Cells)));

        Assert.Equal(json, table.Rows[0].Cells["a"]!.ToJsonString());
        Assert.Equal(json, TableFile.Read(rendered).Rows[0].Cells["a"]!.ToJsonString());
        if (XElement.Parse(cell) is var original && original.Attribute("s") is not null)
        {
            Assert.Matches($"""s="1"><v>{original.Value}</v>""", ReadPart(rendered, "xl/worksheets/sheet1.xml"));
        }
    }

    [Theory]
    [InlineData("=1+1")]
    [InlineData(" 'a\r\n<b> ")]
    [InlineData("_x0041_ \u001b 😀")]
    public void Rendered_text_is_read_unchanged(string text)
    {
        var rendered = Write(TableFile.Read(Create(("Data", Row("a")))).Render(["a"], [new() { ["a"] = text }]));
        Assert.Equal(text, $"{TableFile.ReadResults(rendered, "a").Rows[0].Cells["a"]}");
    }

    [Fact]
    public void Long_text_ends_with_a_note_and_a_long_number_keeps_its_digits()
    {
        var table = TableFile.Read(Create(("Data", Row("a"))));
        var text = new string('x', 40_000);

        var cells = TableFile.Read(Write(table.Render(["a", "b"], [new() { ["a"] = text, ["b"] = 12345678901234567 }]))).Rows[0].Cells;

        Assert.Equal(table.Fit(text), $"{cells["a"]}");
        Assert.Equal(TableLimits.MaxCellLength, table.Fit(text).Length);
        Assert.Contains("all 40000 characters", table.Fit(text), StringComparison.Ordinal);
        Assert.Equal("12345678901234567", $"{cells["b"]}");
    }

    [Fact]
    public void Update_changes_only_the_given_cells()
    {
        const string Own = """<row r="4"><c r="A4"><v>1</v></c><c r="B4" s="5"><v>0</v></c><c r="C4"><f>A4*2</f><v>2</v></c></row>""";
        var path = Create(("Pivot", Row("x", "y") + Row("1", "2")), ("Data", $"{Row("Week 1")}<row/>{Row("id", "answer")}{Own}{Row("2", "b")}"));
        var source = TableFile.Read(Create(("Data", $"""{Row("id")}<row><c s="2"><v>7</v></c></row>""")));
        var changes = new Dictionary<int, JsonObject>
        {
            [4] = new() { ["answer"] = "new", ["cost"] = 0.5 },
        };

        var updated = Write(TableFile.ReadResults(path, "answer").Update(["cost"], changes, new HashSet<int> { 5 }, [source.Rows[0].Cells], source));

        Assert.Equal(
            ["""4 {"id":1,"answer":"new","cost":0.5}""", """6 {"id":"007","answer":"","cost":""}"""],
            TableFile.ReadResults(updated, "answer").Rows.Select(row => $"{row.Line} {row.Cells.ToJsonString()}")
        );
        Assert.Matches("""Week 1.*<c r="B4" s="5".*<f>A4\*2</f>.*<c r="D4">.*<v>7</v>.*<pageMargins""", ReadPart(updated, "xl/worksheets/sheet2.xml"));
        Assert.Equal(ReadPart(path, "xl/worksheets/sheet1.xml"), ReadPart(updated, "xl/worksheets/sheet1.xml"));
    }

    [Fact]
    public void Hidden_sheets_and_notes_are_skipped_and_a_second_table_needs_a_choice()
    {
        var table = Row("question", "label") + Row("a", "b");
        var other = Row("x", "y") + Row("1", "2");
        Assert.Equal(["question", "label"], TableFile.Read(Create(("Notes", Row("Read me")), ("hidden", other), ("Data", table))).Columns);

        var path = Create(("Rates", other), ("Data", table));
        Assert.Contains("'Rates', 'Data'. Name the table's with --sheet", Refuse(path), StringComparison.Ordinal);
        Assert.Equal(["x", "y"], TableFile.Read(path, new TableOptions { Sheet = "rates" }).Columns);
        Assert.Equal("b", Assert.Single(CaseFile.Read(path, [], [], needsAnswers: true).Cases).Expected);
    }

    [Fact]
    public void Formula_without_a_result_is_refused() =>
        Assert.Contains("cell A2", Refuse(Create(("Data", $"""{Row("a")}<row><c r="A2"><f>1+2</f><v/></c></row>"""))), StringComparison.Ordinal);

    [Fact]
    public void Damaged_and_old_workbooks_are_refused()
    {
        Assert.Contains("is damaged", Refuse(Write(File.ReadAllBytes(Create(("Data", Row("a"))))[..200])), StringComparison.Ordinal);
        Assert.Contains("is damaged", Refuse(Create(("Data", "<row>"))), StringComparison.Ordinal);
        Assert.Contains("older format", Refuse(Write([0xD0, 0xCF, 0x11, 0xE0, .. new byte[600]])), StringComparison.Ordinal);
    }

    [Fact]
    public void Workbook_that_unpacks_past_the_limit_is_refused()
    {
        var bytes = File.ReadAllBytes(Create(("Data", Row("a"))));
        const int UnpackedSizeOffset = 24;
        BitConverter.TryWriteBytes(bytes.AsSpan(bytes.AsSpan().LastIndexOf("PK\u0001\u0002"u8) + UnpackedSizeOffset), TableLimits.MaxUnpackedBytes);
        Assert.Contains("512 MiB when it is unpacked", Refuse(Write(bytes)), StringComparison.Ordinal);
    }

    private static string Refuse(string path) => Assert.Throws<CommandException>(() => TableFile.Read(path)).Message;

    private static string Row(params string[] cells) => $"<row>{string.Concat(cells.Select(text => $"""<c t="inlineStr"><is><t>{text}</t></is></c>"""))}</row>";

    private static string ReadPart(string path, string name)
    {
        using var package = ZipFile.OpenRead(path);
        using var reader = new StreamReader(package.GetEntry(name)!.Open());
        return reader.ReadToEnd();
    }

    // A sheet with the name "hidden" is hidden.
    private string Create(params (string Name, string Rows)[] sheets)
    {
        Dictionary<string, string> parts = new() { ["[Content_Types].xml"] = "<Types/>", ["xl/styles.xml"] = Styles };
        var list = "";
        var links = $"""<Relationship Id="s" Type="{Links}/styles" Target="styles.xml"/>""";
        foreach (var (number, (name, rows)) in Enumerable.Range(1, sheets.Length).Zip(sheets))
        {
            list += $"""<sheet name="{name}" sheetId="{number}" state="{(name == "hidden" ? name : "visible")}" r:id="r{number}"/>""";
            links += $"""<Relationship Id="r{number}" Type="{Links}/worksheet" Target="worksheets/sheet{number}.xml"/>""";
            parts[$"xl/worksheets/sheet{number}.xml"] = $"""<worksheet xmlns="{Main}"><sheetData>{rows}</sheetData><pageMargins/></worksheet>""";
        }

        parts["xl/workbook.xml"] = $"""<workbook xmlns="{Main}" xmlns:r="{Links}"><sheets>{list}</sheets></workbook>""";
        parts["xl/_rels/workbook.xml.rels"] =
            $"""<Relationships xmlns="http://schemas.openxmlformats.org/package/2006/relationships">{links}</Relationships>""";
        var path = Write([]);
        using var package = ZipFile.Open(path, ZipArchiveMode.Update);
        foreach (var (name, xml) in parts)
        {
            using var writer = new StreamWriter(package.CreateEntry(name).Open());
            writer.Write(xml);
        }

        return path;
    }

    private string Write(byte[] bytes)
    {
        var path = Path.Combine(_folder.FullName, $"{Guid.NewGuid()}.xlsx");
        File.WriteAllBytes(path, bytes);
        return path;
    }
}
