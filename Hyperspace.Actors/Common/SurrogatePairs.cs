using System.Buffers.Text;

namespace Hyperspace.Actors.Common;

/// <summary>
/// Repairs unpaired surrogates in JSON, such as <c>"\ud83d"</c>. They occur when a program truncates a string in the middle of a UTF-16 surrogate pair. Such an
/// escape is valid JSON but not valid Unicode, so reading the string fails.
/// </summary>
internal static class SurrogatePairs
{
    private const int EscapeLength = 6;

    /// <summary>Replaces each JSON escape of an unpaired surrogate with the replacement character U+FFFD. The buffer is modified in place.</summary>
    public static void ReplaceUnpaired(Span<byte> json)
    {
        for (var at = 0; at < json.Length; )
        {
            var next = json[at..].IndexOf((byte)'\\');
            if (next < 0)
            {
                return;
            }

            at += next;
            if (ParseEscape(json[at..]) is not { } unit)
            {
                at += 2;
            }
            else if (
                char.IsHighSurrogate(unit)
                && at + EscapeLength < json.Length
                && ParseEscape(json[(at + EscapeLength)..]) is { } low
                && char.IsLowSurrogate(low)
            )
            {
                at += 2 * EscapeLength;
            }
            else
            {
                if (char.IsSurrogate(unit))
                {
                    "\\ufffd"u8.CopyTo(json[at..]);
                }

                at += EscapeLength;
            }
        }
    }

    private static char? ParseEscape(ReadOnlySpan<byte> json) =>
        json.Length >= EscapeLength
        && json[0] == '\\'
        && json[1] == 'u'
        && Utf8Parser.TryParse(json[2..EscapeLength], out ushort unit, out var read, 'x')
        && read == 4
            ? (char)unit
            : null;
}
