using System.Text;
using Hyperspace.Host.Cli.Practice;
using Hyperspace.Host.Common;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Reads, judges and counts the cases of <c>hyperspace practice</c>.</summary>
public sealed class PracticeCasesTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("practice-cases-");

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [InlineData("excel.csv", "Task;Expected answer;;\r\n£5, gas;Gas;;\r\n;;;\r\n")]
    [InlineData("title.csv", "Invoices, January\n\ntask,expected\n\"£5, gas\",Gas")]
    [InlineData("pandas.csv", ",task,expected\n0,\"£5, gas\",Gas")]
    [InlineData("excel.tsv", "Task\tLabel\r\n£5, gas\tGas\r\n", "utf-16")]
    [InlineData("langfuse.csv", "id,status,input,expectedOutput\n1,ARCHIVED,old,\n2,ACTIVE,\"\"\"£5, gas\"\"\",\"\"\"Gas\"\"\"")]
    [InlineData("langfuse.json", """[{"status":"ACTIVE","input":[{"role":"user","content":"£5, gas"}],"expectedOutput":"Gas","metadata":null}]""")]
    [InlineData("langsmith.csv", "input_invoice,output_account\n\"£5, gas\",Gas\n")]
    [InlineData("langsmith.jsonl", """{"inputs":{"invoice":"£5, gas"},"outputs":{"account":"Gas"},"metadata":{"dataset_split":["base"]}}""")]
    [InlineData("log.jsonl", """{"task":"£5, gas","answer":"Rent","right":"Gas"}""")]
    [InlineData("evals.jsonl", """{"input":[{"role":"user","content":"£5, gas"}],"ideal":"Gas"}""")]
    [InlineData("tuning.jsonl", """{"messages":[{"role":"user","content":[{"type":"text","text":"£5, gas"}]},{"role":"assistant","content":"Gas"}]}""")]
    public void Export_is_read_without_options(string name, string text, string encoding = "utf-8") =>
        Assert.Equal(
            [("£5, gas", "Gas")],
            CaseFile.Read(Write(name, text, encoding), [], [], needsAnswers: true).Cases.Select(task => (task.Text, task.Expected!))
        );

    [Fact]
    public void Options_name_several_and_nested_columns()
    {
        var task = CaseFile.Read(Write("a.jsonl", """{"a":1,"b":"x","c":{"d":"y","e":0}}"""), ["a", "b"], ["c.d"], needsAnswers: true).Cases[0];
        Assert.Equal(("""{"a":1,"b":"x"}""", "y"), (task.Text, task.Expected));
    }

    [Theory]
    [InlineData("a.csv", "task,expected\n\"two\nlines\",x\n\na,b,c\nd,\n", "Line 5 has 3 fields instead of 2. Line 6 has no expected answer")]
    [InlineData("a.csv", "task,expected\na,b\nc,\"open\nd,e\n", "Line 3 has a misplaced quotation mark")]
    [InlineData("a.jsonl", "{\"task\":\"a\",\"expected\":1}\n\n{broken\n{\"task\":1,\"task\":2}", "Line 3 is not a JSON object. Line 4")]
    [InlineData("a.json", "[\n{\"task\":\"a\",\"expected\":1},\n{\"expected\":1}]", "Line 3 has no task")]
    [InlineData("a.csv", "invoice,account\na,b", "has the columns: invoice, account")]
    public void Bad_row_is_reported_with_its_line(string name, string text, string error) =>
        Assert.Contains(
            error,
            Assert.Throws<CommandException>(() => CaseFile.Read(Write(name, text), [], [], needsAnswers: true)).Message,
            StringComparison.Ordinal
        );

    [Theory]
    [InlineData("Gas", "<think>Rent?</think>\n**gas**.", true)]
    [InlineData("Gas", "Not Gas", false)]
    [InlineData("1.50", "1.5", true)]
    [InlineData("5", "-5", false)]
    [InlineData("""{"a":1,"b":[2]}""", "```json\n{\"b\": [2], \"a\": 1.0}\n```", true)]
    [InlineData("""{"a":1}""", """{"b":1}""", false)]
    [InlineData("""{"text":"Gas"}""", "Gas", true)]
    [InlineData("""["Gas","Fuel"]""", "fuel.", true)]
    [InlineData("""["Gas","Fuel"]""", "Rent", false)]
    [InlineData("""["Gas","Fuel"]""", """["Gas"]""", false)]
    public void Answer_is_compared_as_text_or_json(string expected, string answer, bool isRight) =>
        Assert.Equal(isRight, new PracticeTask("", "", expected).Accepts(answer));

    [Theory]
    [InlineData(65, 15, "The lessons help (95 % interval: +16.7 to +32.8 points).")]
    [InlineData(14, 10, "No gain beyond noise")]
    [InlineData(2, 0, "No gain beyond noise")]
    [InlineData(5, 25, "The lessons do harm")]
    public void Verdict_follows_the_paired_interval(int repaired, int broken, string verdict) =>
        Assert.Contains(verdict, new PracticeReport(["a"], 250, 200, 136, repaired, broken).Describe(), StringComparison.Ordinal);

    [Theory]
    [InlineData("Account #", "Labels")]
    [InlineData("Repairs and maintenance of buildings and grounds", "Labels")]
    [InlineData("A refund takes about # working days.", "Prose")]
    [InlineData("""{"total": #, "remark": "paid in full at the counter"}""", "Structured")]
    public void Only_sentences_that_do_not_recur_are_prose(string expected, string kind) =>
        Assert.Equal(kind, $"{AnswerKinds.Recognize("123456".Select(digit => new PracticeTask($"{digit}", "", expected.Replace('#', digit))))}");

    private string Write(string name, string text, string encoding = "utf-8")
    {
        var path = Path.Combine(_folder.FullName, name);
        File.WriteAllText(path, text, Encoding.GetEncoding(encoding));
        return path;
    }
}
