using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Host.Cli.Tables;
using Hyperspace.Host.Common;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Reads, renders and updates tables in CSV and JSON.</summary>
public sealed class TableFileTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("tables-");

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [InlineData("a.csv", "id,text\n007,\"Café, 1,5\"\n8,b")]
    [InlineData("a.csv", "id;text\r\n007;Café, 1,5\r\n8;b\r\n")]
    [InlineData("a.csv", "id|text\r007|Café, 1,5\r8|b")]
    [InlineData("a.csv", "sep=:\nid:text\n007:Café, 1,5\n8:b")]
    [InlineData("a.txt", "id\ttext\n007\tCafé, 1,5\n8\tb")]
    [InlineData("a.csv", "\nInvoices, January\nid;text\n\n007;Café, 1,5\n;\n8;b\n\n")]
    [InlineData("a.csv", ";Invoices;;\n;;;\n;id;text;\n;007;Café, 1,5;\n;8;b;")]
    [InlineData("a.csv", "Invoices,\nid,text\n007,\"Café, 1,5\"\n8,b")]
    [InlineData("a.jsonl", "{\"id\":\"007\",\"text\":\"Café, 1,5\"}\n\n{\"id\":\"8\",\"text\":\"b\",}")]
    [InlineData("a.json", """[{"id":"007","text":"Café, 1,5"},{"id":"8","text":"b"}]""")]
    public void Layout_does_not_change_the_rows(string name, string text)
    {
        var table = TableFile.Read(Write(name, text));
        Assert.Equal(["id", "text"], table.Columns);
        Assert.Equal(["007 Café, 1,5", "8 b"], table.Rows.Select(row => $"{row.Cells["id"]} {row.Cells["text"]}"));
        Assert.Distinct(table.Rows.Select(row => row.Line));
    }

    [Theory]
    [InlineData("Müller, Hans", "Meier, Anna")]
    [InlineData("1,5", "2,5")]
    [InlineData("a,b", "c;d")]
    [InlineData("5\" nails", "plain")]
    public void One_column_can_hold_separators(string first, string second) =>
        Assert.Equal([first, second], TableFile.Read(Write("a.csv", $"name\n{first}\n{second}\n")).Rows.Select(row => $"{row.Cells["name"]}"));

    [Theory]
    [InlineData("Invoices, March 2027\nsupplier,item,amount\nTimber,Planks,12\nWater,Bill,33", "supplier|item|amount")]
    [InlineData("Invoices, March\nSupplier,Item,Note\nTimber,Planks,Oak\nWater,Bill,Cold", "Supplier|Item|Note")]
    [InlineData("Report,March,\nSupplier,Item,Amount\nTimber,Planks,12\nWater,Bill,33", "Supplier|Item|Amount")]
    [InlineData("Report:,March,\nBy:,Ann,\n,,\nsupplier,item,amount\nTimber,Planks,12\nWater,Bill,33", "supplier|item|amount")]
    [InlineData("Invoices, March\n\ntask;expected\nTimber, oak;Materials\nWater, cold;Utilities", "task|expected")]
    [InlineData("Invoices, March\nsupplier;amount\nTimber;12,5\nWater;3,2", "supplier|amount")]
    [InlineData("Invoices, March 2027\n\nsupplier;item;amount\nTimber;Planks;12,5\nWater;Bill;3,2", "supplier|item|amount")]
    [InlineData("Invoices, March 2027\ntask,expected\nTimber,Materials\nWater,Utilities", "task|expected")]
    [InlineData("Invoices, Acme, March\ntask,expected\nTimber,Materials\nWater,Utilities", "task|expected")]
    [InlineData("Report,March\n\ntask,expected\nTimber,Materials\nWater,Utilities", "task|expected")]
    [InlineData("Report,March\n\nSupplier,Amount in EUR\nTimber,12\nWater,3", "Supplier|Amount in EUR")]
    [InlineData("Support tickets\n\ntext\nMy printer broke\nRefund please", "text")]
    [InlineData("Tickets, March\n\ntext\nHello, world\nBye, now", "text")]
    [InlineData("text\n\nMy printer broke\nRefund please", "text")]
    [InlineData("Text\n\nMy printer broke\nI want a refund", "Text")]
    [InlineData("task,expected\n\nTimber,Materials\nWater,Utilities", "task|expected")]
    [InlineData("Supplier,Amount\n\nTimber,12\nWater,3", "Supplier|Amount")]
    [InlineData("Supplier,Account\n\nTimber,Materials\nSand,Materials", "Supplier|Account")]
    [InlineData("Name,City\n\nAnn,Rome\n\nBob,Paris", "Name|City")]
    [InlineData("\"Full\nname\",City\nAnn,Rome\nBob,Paris", "Full\nname|City")]
    [InlineData("Name,Amount\nAnn,unknown\nBob,3", "Name|Amount")]
    [InlineData("name, city\nAnn,Rome\nBob,Paris", "name|city")]
    [InlineData("Name, first;Amount, EUR\nMüller, Jo;12,5\nMeier, Al;3,2", "Name, first|Amount, EUR")]
    [InlineData("Name, first;City\nMüller, Jo;Rome\nMeier, Al;Paris", "Name, first|City")]
    [InlineData("name\tsize,cm\nOak\t1,5\nAsh\t2,5", "name|size,cm")]
    [InlineData("id,tags\nx,a;b\ny,c;d", "id|tags")]
    [InlineData("id, tags\nx, a;b\ny, c;d", "id|tags")]
    [InlineData("sep=;\na,b;c\n1,2;3\n4,5;6", "a,b|c")]
    public void Content_identifies_the_header_and_the_separator(string text, string columns)
    {
        var table = TableFile.Read(Write("a.csv", text));
        Assert.Equal((columns, 2), (string.Join('|', table.Columns), table.Rows.Count));
    }

    [Fact]
    public void Code_page_is_refused_for_a_table_in_utf8()
    {
        var error = Assert.Throws<CommandException>(() => TableFile.Read(Write("a.csv", "name\nCafé"), Encoding.Latin1));

        Assert.EndsWith("Omit --encoding.", error.Message);
        Assert.Equal("Cafe", $"{TableFile.Read(Write("a.csv", "name\nCafe"), Encoding.Latin1).Rows[0].Cells["name"]}");
        Assert.Equal("Café", $"{TableFile.Read(Write("a.csv", "\uFEFFname\nCafé"), Encoding.Latin1).Rows[0].Cells["name"]}");
    }

    [Theory]
    [InlineData("Report,March\n\nTask,Expected\nTimber,Materials\nWater,Utilities", "If it is a title, delete it. Otherwise, delete the empty row below it.")]
    [InlineData("Supplier,Item\nTimber,Planks,Oak\nWater,Bill,Cold", "Otherwise, give each column a name.")]
    [InlineData("Acme Ltd\nSupport tickets\n\ntext\nMy printer broke\nRefund please", "Otherwise, delete the empty row above line 4.")]
    [InlineData("supplier,item,\nTimber,Planks,12\nWater,Bill,3", "no name for column C")]
    [InlineData("id,tags\nx,a;b\ny,c;d\nz,e;f,g", "Line 4 has 3 fields")]
    [InlineData("a,b;c\n1,2;3\n4,5;6", "sep=, or sep=;")]
    [InlineData("task,expected,expected\na,b,c", "duplicate name 'expected' in columns B and C")]
    [InlineData("task,,expected\na,b,c", "no name for column B, which line 2 uses")]
    [InlineData(",task\n0,a\n1,b", "no name for column A")]
    [InlineData("a,b\n1,2\n3\n4,5,6\n7,8", "Line 3 has 1 fields instead of 2. Line 4 has 3 fields")]
    [InlineData("a,b\n1,2\n5\",\"open\n7,8", "Line 3 has a misplaced quotation mark")]
    [InlineData("id,\n1,a\n2,b", "no name for column B")]
    [InlineData("ï»¿id,text\n1,CafÃ©", "opened in the wrong encoding")]
    [InlineData("\n\n", "is empty")]
    public void Bad_table_is_refused_with_its_line(string text, string error) =>
        Assert.Contains(error, Assert.Throws<CommandException>(() => TableFile.Read(Write("a.csv", text))).Message, StringComparison.Ordinal);

    [Theory]
    [InlineData(',', TableLimits.MaxColumns, "2,000 columns")]
    [InlineData('\n', TableLimits.MaxRows + 1, "1,048,576 lines")]
    public void Table_past_a_limit_is_refused(char repeated, int count, string error) =>
        Assert.Contains(
            error,
            Assert.Throws<CommandException>(() => TableFile.Read(Write("a.csv", $"a{new string(repeated, count)}"))).Message,
            StringComparison.Ordinal
        );

    [Theory]
    [InlineData("=1+1", "'=1+1")]
    [InlineData("'=1+1", "''=1+1")]
    [InlineData(" @A1", "' @A1")]
    [InlineData("-1+1", "'-1+1")]
    [InlineData("-12.5", "-12.5")]
    [InlineData("'-12.5", "''-12.5")]
    [InlineData("'tis", "'tis")]
    [InlineData("a,=1\n\"é\"", "\"a,=1\n\"\"é\"\"\"")]
    public void Rendered_text_is_no_formula_and_is_read_unchanged(string value, string stored)
    {
        var bytes = TableFile.Read(Write("a.csv", "sep=;\nid;text\n1;a")).Render(["id", "answer"], [new() { ["id"] = 1, ["answer"] = value }]);
        var text = Encoding.UTF8.GetString(bytes);

        Assert.Equal($"\uFEFFid;answer\r\n1;{stored}\r\n", text);
        Assert.Equal(value, $"{TableFile.ReadResults(Write("b.csv", text), "answer").Rows[0].Cells["answer"]}");
    }

    [Fact]
    public void Update_keeps_titles_formulas_and_unnamed_columns()
    {
        var table = TableFile.ReadResults(Write("a.csv", "Week 1\n\nid;answer;\n1;a;=A4*2\n2;b\n3;c;mine\n"), "answer");

        var bytes = table.Update(
            ["cost"],
            new Dictionary<int, JsonObject>
            {
                [4] = new() { ["answer"] = "=x", ["cost"] = 0.5 },
            },
            new HashSet<int> { 5 },
            [new() { ["id"] = "4" }]
        );

        Assert.Equal("\uFEFFWeek 1\r\n\r\nid;answer;;cost\r\n1;'=x;=A4*2;0.5\r\n3;c;mine;\r\n4;;;\r\n", Encoding.UTF8.GetString(bytes));
    }

    [Theory]
    [InlineData("sep=:\nid:text\n1:a")]
    [InlineData("ï»¿id,text\n1,a")]
    public void Rendered_table_needs_no_hint_to_be_read(string text)
    {
        var table = TableFile.Read(Write("a.csv", text));
        Assert.Equal("\uFEFFid,text\r\n1,a\r\n", Encoding.UTF8.GetString(table.Render(table.Columns, table.Rows.Select(row => row.Cells))));
    }

    [Fact]
    public void Results_in_a_code_page_are_refused_without_naming_the_inputs_option()
    {
        var path = Write("a.csv", "");
        File.WriteAllText(path, "id,answer\n1,é", Encoding.Latin1);

        Assert.EndsWith("('CSV UTF-8' in Excel).", Assert.Throws<CommandException>(() => TableFile.ReadResults(path, "answer")).Message);
    }

    [Fact]
    public void Json_keeps_exact_numbers_and_untouched_lines()
    {
        var table = TableFile.Read(Write("a.jsonl", "{\"n\":12345678901234567890.10}\n{ \"n\": 2 }\n{\"n\":3}"));

        var bytes = table.Update(
            ["a"],
            new Dictionary<int, JsonObject> { [1] = new() { ["a"] = "é" } },
            new HashSet<int> { 3 },
            [new() { ["a"] = 1, ["n"] = 4 }]
        );

        Assert.Equal("{\"n\":12345678901234567890.10,\"a\":\"é\"}\n{ \"n\": 2 }\n{\"n\":4,\"a\":1}\n", Encoding.UTF8.GetString(bytes));
    }

    private string Write(string name, string text)
    {
        var path = Path.Combine(_folder.FullName, name);
        File.WriteAllText(path, text);
        return path;
    }
}
