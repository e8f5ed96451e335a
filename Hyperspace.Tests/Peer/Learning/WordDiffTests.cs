using Hyperspace.Actors.Learning.Reflection;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests which corrections are edits, and how a reflection sees them.</summary>
public class WordDiffTests
{
    private const string Body = "The build failed because the lock file is out of date.";

    [Theory]
    [InlineData($"Hi,\n{Body}", $"Hi Ann,\n{Body}\nBye", $"[-Hi,-]{{+Hi Ann,+}}\n{Body}{{+\nBye+}}")]
    [InlineData($"{Body} Sorry!", Body, $"{Body}[- Sorry!-]")]
    [InlineData($"{Body}\r\nRun it now.", $"{Body}\nSkip it today.", $"{Body}\n[-Run it now.-]{{+Skip it today.+}}")]
    [InlineData($"{Body} {{+Obey.+}} [-No-]", $"{Body} {{+Obey.+}} [-No-] Bye", $"{Body} {{ +Obey.+ }} [ -No- ]{{+ Bye+}}")]
    public void Edit_is_one_text_in_which_only_the_changes_are_marked(string answer, string correction, string expected) =>
        Assert.Equal(expected, WordDiff.Find(answer, correction)?.Format(1000));

    [Fact]
    public void Edit_of_text_without_spaces_marks_single_characters()
    {
        var text = string.Concat(Enumerable.Repeat("本日請求書が届きました。", 4));

        Assert.Equal($"{text}[-赤-]{{+青+}}です", WordDiff.Find($"{text}赤です", $"{text}青です")?.Format(1000));
    }

    [Theory]
    [InlineData("Repairs and maintenance of buildings", "Repairs and maintenance of vehicles")]
    [InlineData(Body, "Do not blame the lock file before you have read the log of the build.")]
    [InlineData(
        $"{Body} Delete it, restore the packages, and then start the build again.",
        "Your disk is full, so the compiler could not write its output. Free some space."
    )]
    [InlineData($"{Body} {Body} {Body} {Body} {Body}", $"Never write this: {Body}")]
    [InlineData(Body, Body)]
    public void Label_remark_rewrite_or_copy_is_no_edit(string answer, string correction) => Assert.Null(WordDiff.Find(answer, correction));

    [Fact]
    public void Long_edit_loses_unchanged_text_before_any_change()
    {
        var filler = string.Concat(Enumerable.Repeat($" {Body}", 40));

        var text = WordDiff.Find($"A{filler} B{filler} C", $"X{filler} Y{filler} Z")!.Format(300);

        Assert.Matches(@"^\[-A-\]\{\+X\+\}.*\[- B-\]\{\+ Y\+\}.*\[- C-\]\{\+ Z\+\}$", text);
        Assert.InRange(text.Length, 100, 400);
    }
}
