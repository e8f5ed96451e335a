using Hyperspace.Actors.Network.Access;

namespace Hyperspace.Tests.Circles;

public sealed class UntrustedTextTests
{
    [Theory]
    [InlineData("a\r\nb\u2028c", "a b c")]
    [InlineData("a\u200bb\u202ec\u001bd\U000e0041e\ufe0f", "abcde")]
    [InlineData("  Größe \t 大小 ", "Größe 大小")]
    public void Line_has_no_breaks_and_no_invisible_characters(string text, string expected) => Assert.Equal(expected, UntrustedText.ToLine(text, 80));

    [Fact]
    public void Quote_marks_every_line() => Assert.Equal("> a\n> b\n> c", UntrustedText.Quote("a\rb\u0085c"));
}
