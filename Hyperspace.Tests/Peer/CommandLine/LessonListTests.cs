using System.Text;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Host.Cli.Playbooks;
using Hyperspace.Host.Common;

namespace Hyperspace.Tests.CommandLine;

public sealed class LessonListTests : IDisposable
{
    private readonly string _path = Path.GetTempFileName();

    public void Dispose() => File.Delete(_path);

    [Theory]
    [InlineData("- If it is timber:\n  Answer Materials\n- Water is a utility", "If it is timber: Answer Materials", "Water is a utility")]
    [InlineData("- Timber\r\n* Water\r\n+ Gas\r\n\r\n1. Oil\r\n", "Timber", "Water", "Gas", "Oil")]
    [InlineData("- Timber <!-- ask Ann -->\n- <!-- new --> Water\n\n<!--\n- Drills\n-->\n", "Timber", "Water")]
    [InlineData("---\ntags:\n- x\n---\n# Rules\nIntroduction.\n\n```\n- Example\n```\n- Timber\n-\n", "Timber")]
    [InlineData("- Materials are:\n  - timber\n  - sand\n\n  Nothing else.", "Materials are: timber; sand Nothing else.")]
    [InlineData(@"- Never run `rm *` on __init__.py, \*.md &amp; <b>", "Never run `rm *` on __init__.py, *.md & <b>")]
    [InlineData("- Run:\n  ```sh\n  cd app\n  # only once\n  npm ci\n  ```", "Run: `cd app ⏎ # only once ⏎ npm ci`")]
    [InlineData("- Follow [the **policy**][p]<br>and a[0] [x\n\n[p]: https://example.com/p", "Follow [the **policy**](https://example.com/p) and a[0] [x")]
    [InlineData(
        "- Use:\n\n  | Item | Account |\n  |---|---|\n  | Taxi | Travel |\n  | Oak | Wood |",
        "Use: Item: Taxi, Account: Travel; Item: Oak, Account: Wood"
    )]
    [InlineData("- Run ls | wc\n  or a | b", "Run ls | wc or a | b")]
    public void List_has_the_items_that_a_viewer_shows(string markdown, params string[] expected)
    {
        File.WriteAllText(_path, markdown);

        Assert.Equal(expected, LessonList.Read(_path).Lessons.Select(lesson => lesson.Text));
    }

    [Theory]
    [InlineData("- When Café Müller charges £20: Answer Catering", "UTF-8")]
    [InlineData("- a\n<<<<<<< HEAD\n- b\n=======\n- c\n>>>>>>> main\n", "merge conflict")]
    [InlineData("- a\n- b <!-- id:0123456789 {\"befor\":[]} -->", "Line 2 of")]
    [InlineData("- a <!-- id:0123456789 {\"before\":[{\"command\":\"git\"}]} -->", "nearly every action")]
    public void Bad_list_is_refused_with_its_cause(string markdown, string cause)
    {
        File.WriteAllText(_path, markdown, Encoding.Latin1);

        Assert.Contains(cause, Assert.Throws<CommandException>(() => LessonList.Read(_path)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Any_lesson_survives_an_export()
    {
        string[] pieces = [.. @"\`*_[]()<>&#~|+-=.!:{}$ ".Select(c => $"{c}"), "word", " é ", "1. ", "- ", "```", "<!--", "-->", "&amp;", "<a>", "<http://a>"];
        var random = new Random(1);
        var texts = Enumerable.Range(0, 3000).Select(_ => VisibleText.Sanitize(string.Concat(random.GetItems(pieces, random.Next(1, 9)))));
        var valid = texts.Append($"a {new string('[', 900)}").Where(PlaybookRules.IsValidText).Distinct().Order(StringComparer.Ordinal).ToList();
        var details = new LessonDetails(Before: [new("helm upgrade", Unless: ["--atomic", "--> `x`"])]);
        var lessons = valid.Select((text, i) => new ListedLesson(text, i % 2 == 0 ? details : new())).ToList();

        File.WriteAllLines(_path, LessonList.Format("deploy", lessons));
        var list = LessonList.Read(_path);

        Assert.Equal(valid, list.Lessons.Select(lesson => lesson.Text));
        Assert.Equal(lessons.Select(lesson => lesson.Id), list.Lessons.Select(lesson => lesson.Id));
        Assert.Equal(lessons.Select(lesson => lesson.Id), list.Lessons.Select(lesson => lesson.ExportedId));
        File.WriteAllLines(_path, valid.Select(LessonList.FormatItem));
        Assert.Equal(valid, LessonList.Read(_path).Lessons.Select(lesson => lesson.Text));
    }
}
