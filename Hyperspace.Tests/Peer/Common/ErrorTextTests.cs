using FsCheck;
using FsCheck.Xunit;
using Hyperspace.Contracts;

namespace Hyperspace.Tests.Common;

/// <summary>Tests the <c>CODE: message</c> form of failures.</summary>
public class ErrorTextTests
{
    [Theory]
    [InlineData("TIMEOUT: No reply: retry.", "TIMEOUT")]
    [InlineData("TIMEOUT: ", "TIMEOUT")]
    [InlineData("TIMEOUT", "TIMEOUT")]
    [InlineData("TIMEOUTS are common", "")]
    [InlineData("Could not read notes.txt: access denied", "")]
    [InlineData(": no code", "")]
    [InlineData("", "")]
    public void Code_is_the_uppercase_word_before_the_separator(string text, string code)
    {
        Assert.Equal(code, ErrorText.GetCode(text));
        Assert.Equal(text, ErrorText.Parse(text).ToErrorText());
    }

    [Property]
    public bool Any_text_survives_parsing_and_formatting_with_its_control_characters_escaped(NonNull<string> text) =>
        ErrorText.Parse(text.Get).ToErrorText() == TerminalText.Escape(text.Get);

    [Property]
    public bool Any_message_survives_formatting_and_parsing(NonNull<string> message) =>
        ErrorText.Parse(ErrorText.Format(ErrorCodes.ToolFailed, message.Get)) == new Refusal(ErrorCodes.ToolFailed, message.Get);
}
