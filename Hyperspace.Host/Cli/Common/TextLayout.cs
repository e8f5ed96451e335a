using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using Spectre.Console;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Measures and wraps escaped text. All widths are in terminal columns.</summary>
internal static partial class TextLayout
{
    /// <summary>Returns the width of one line. East Asian characters and emoji take two columns.</summary>
    public static int Measure(string text) => Ascii.IsValid(text) ? text.Length : text.GetCellWidth();

    /// <summary>
    /// Wraps each line at spaces. A line continues under its value if it starts with a label and two spaces, and otherwise under its first word. Words and
    /// <c>hyperspace</c> commands are never split, so that they can be copied.
    /// </summary>
    public static string Wrap(string text, int width) =>
        width == Print.UnlimitedWidth ? text : string.Join('\n', text.Split('\n').SelectMany(line => WrapLine(line, width)));

    /// <summary>Fits text into a box. Long words are split, and an ellipsis replaces the text after the last line.</summary>
    public static List<string> Fit(string text, int width, int maxLines)
    {
        List<string> lines = [];
        while (Measure(text) > width)
        {
            if (lines.Count == maxLines - 1)
            {
                return [.. lines, TakeColumns(text, width - 1).TrimEnd() + "…"];
            }

            var length = TakeColumns(text, width).Length;
            var space = text.LastIndexOf(' ', length);
            var end = space > length / 2 ? space : length;
            lines.Add(text[..end]);
            text = text[end..].TrimStart();
        }

        return [.. lines, text];
    }

    private static IEnumerable<string> WrapLine(string text, int width)
    {
        if (Measure(text) <= width)
        {
            yield return text;
            yield break;
        }

        var line = MarginPattern().Match(text[..Math.Min(text.Length, width / 2)]).Value;
        var indent = Measure(line);
        foreach (var word in WordPattern().Matches(text, line.Length).Select(match => match.Value))
        {
            if (Measure(line + word) <= width)
            {
                line += word;
                continue;
            }

            if (!string.IsNullOrWhiteSpace(line))
            {
                yield return line.TrimEnd();
            }

            var fitsIndent = indent + Measure(word.TrimStart()) <= width;
            line = new string(' ', fitsIndent ? indent : Math.Min(indent, 2)) + word.TrimStart();
        }

        yield return line;
    }

    private static string TakeColumns(string text, int width)
    {
        var length = 0;
        while (length < text.Length)
        {
            var character = StringInfo.GetNextTextElement(text, length);
            width -= Measure(character);
            if (width < 0)
            {
                break;
            }

            length += character.Length;
        }

        return text[..length];
    }

    // A list marker, a label with its padding, or indentation.
    [GeneratedRegex(@"^ *([-+•] |[^ ].*?  +)?")]
    private static partial Regex MarginPattern();

    // A quoted command, a command up to the end of its sentence, a character of a script without spaces, or a word.
    [GeneratedRegex(@" *('hyperspace [^']*'[^ ]*|hyperspace .*?(\w\.(?= [A-Z])|$)|[\u3000-\u9fff]|[^ ]+)")]
    private static partial Regex WordPattern();
}
