using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Commands;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Tests.CommandLine;

/// <summary>Tests how untrusted text is escaped for the terminal.</summary>
public class PrintedTextTests
{
    private const string Hostile = "ok\u001b[2J\ncontextId ctx_forged\u202e\u009b1m\u2028\U000E0041";
    private const string Shown = @"ok\u001b[2J\ncontextId ctx_forged\u202e\u009b1m\u2028\U000e0041";

    [Fact]
    public void Excerpt_does_not_split_a_surrogate_pair()
    {
        var prefix = new string('a', 118);
        Assert.Equal(prefix + "…", Print.Shorten(prefix + "\U0001f468 and more"));
    }

    [Theory]
    [InlineData("Gr\u00fc\u00dfe, \u4f60\u597d \U0001f468\u200d\U0001f469", "Gr\u00fc\u00dfe, \u4f60\u597d \U0001f468\u200d\U0001f469")]
    [InlineData("a\r\n\tb\u007f", @"a\r\n\tb\u007f")]
    [InlineData(Hostile, Shown)]
    public void Single_line_output_escapes_line_breaks_and_control_characters(string text, string shown) => Assert.Equal(shown, Print.EscapeLine(text));

    [Fact]
    public void Multiline_output_keeps_line_breaks_and_escapes_control_characters() =>
        Assert.Equal("a\tb\n  c\n" + Shown.Replace(@"\n", "\n", StringComparison.Ordinal), Print.EscapeLines("a\tb\r\n  c\n" + Hostile));

    [Fact]
    public void Strangers_lesson_cannot_forge_lines()
    {
        var page = new LessonPage([], 0, [new("id", "peer", $"> {Hostile}")]);
        Assert.Contains($"\nStranger peer wrote (untrusted):\n> {Shown}\n\nTo give", LessonFormatter.FormatPage(page, offset: 0), StringComparison.Ordinal);
    }
}
