using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Commands;

namespace Hyperspace.Tests.CommandLine;

public sealed class LessonFormatterTests
{
    private static readonly DateTimeOffset Day = new(2026, 12, 1, 12, 0, 0, TimeSpan.Zero);

    [Fact]
    public void Page_shows_short_ids_evidence_and_the_next_offset()
    {
        var replaced = CreateLesson("Use C++.", helpful: 3, wrong: 1) with { Status = "retired", ReplacedBy = "0123456789abcdef", ToolChanged = true };
        Assert.Equal(
            [
                "5f1c0a7b  Use C++.",
                "          ada, 2026-12-01, project shop, task type ci-fix, helped 3x, wrong 1x, the tool has changed since, "
                    + "retired (replaced by 01234567), circle team",
                "",
                "Showing 21-21 of 30 lessons. For the next page, pass --offset 21.",
            ],
            LessonFormatter.FormatPage(new LessonPage([replaced], 30), offset: 20).Split('\n')
        );
    }

    [Fact]
    public void Match_names_its_kind_its_confirmations_and_another_repository()
    {
        var note = new RecalledItem("note", "n", "0a1b2c3d", "Ada works here.", 1, "12D3KooWabcdef", null, Day, "blog", true, 2, null, null);
        Assert.Equal(
            "0a1b2c3d  Ada works here.\n          note by peer …abcdef, 2026-12-01, project blog, confirmed 2x, from another repository",
            LessonFormatter.FormatMatches([note])
        );
    }

    [Fact]
    public void Text_from_other_peers_cannot_control_the_terminal()
    {
        const string hostile = "a\u001b[2J\rb";
        var lesson = CreateLesson(hostile) with { AuthorName = hostile, Project = hostile, Tools = [hostile], Ratings = [new("peer", hostile, 1, 0)] };
        Assert.All([LessonFormatter.Format(lesson), LessonFormatter.FormatDetails(lesson)], text =>
        {
            Assert.Contains(@"a\u001b[2J\rb", text, StringComparison.Ordinal);
            Assert.DoesNotContain(text, c => c is '\u001b' or '\r');
        });
    }

    private static Lesson CreateLesson(string text, ulong helpful = 0, ulong wrong = 0) =>
        new("5f1c0a7be2d94c33", text, "ci-fix", "peer", "ada", Day, "shop", "team", "active", null, false, [], false, [new("other", "bob", helpful, wrong)]);
}
