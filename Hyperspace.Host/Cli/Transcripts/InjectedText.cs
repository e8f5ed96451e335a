using System.Text;
using System.Text.RegularExpressions;

namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>Removes the text that a coding agent or an IDE adds to a user's message, such as the selected source code or the project's instructions.</summary>
internal static partial class InjectedText
{
    private const string Reminder = "system-reminder";

    /// <summary>Returns the part of a text block that the user wrote.</summary>
    public static string Remove(string text)
    {
        // The Codex IDE extension puts open files and the selection before a heading.
        var at = RequestHeading().Match(text) is { Success: true } heading ? heading.Index + heading.Length : 0;
        var written = new StringBuilder();
        for (var tag = OpeningTag().Match(text, at); tag.Success; tag = OpeningTag().Match(text, at))
        {
            // Selected code can contain the closing tag, so the last closing tag ends the block. Reminders can surround the user's text.
            var name = tag.Groups["name"].Value;
            var closing = $"</{name}>";
            var end = name == Reminder ? text.IndexOf(closing, tag.Index, StringComparison.Ordinal) : text.LastIndexOf(closing, StringComparison.Ordinal);
            var isUnclosed = end < tag.Index;
            var isUsersTag = isUnclosed && !tag.Groups["known"].Success;
            written.Append(text, at, tag.Index - at);
            if (isUsersTag)
            {
                written.Append(tag.ValueSpan);
                at = tag.Index + tag.Length;
            }
            else
            {
                at = isUnclosed ? text.Length : end + closing.Length;
            }
        }

        return written.Append(text, at, text.Length - at).ToString().Trim();
    }

    [GeneratedRegex(@"^## My request(?: for Codex)?:", RegexOptions.Multiline | RegexOptions.RightToLeft | RegexOptions.CultureInvariant)]
    private static partial Regex RequestHeading();

    // Injected tags have compound names, unlike HTML. Unknown tags count only at the start of a line.
    [GeneratedRegex(
        @"(?:(?<known><)(?<name>ide_[a-z_]+|system-reminder)|^<(?<name>[a-z]+(?:[-_][a-z]+)+|terminal|browser))(?:\s[^<>]*)?>",
        RegexOptions.Multiline | RegexOptions.CultureInvariant
    )]
    private static partial Regex OpeningTag();
}
