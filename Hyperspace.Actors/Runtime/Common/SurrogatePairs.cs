using System.Buffers.Text;

namespace Hyperspace.Actors.Runtime.Common;

/// <summary>
/// Repairs unpaired surrogates in JSON, such as <c>"\ud83d"</c>. They occur when a program truncates a string in the middle of a UTF-16 surrogate pair. Such an
/// escape is valid JSON but not valid Unicode, so reading the string fails.
/// </summary>
internal static class SurrogatePairs
{
    private const int PrefixLength = 2;
    private const int HexDigits = 4;
    private const int EscapeLength = PrefixLength + HexDigits;

    /// <summary>Replaces each JSON escape of an unpaired surrogate with the replacement character U+FFFD. The buffer is modified in place.</summary>
    public static void ReplaceUnpaired(Span<byte> json)
    {
        var at = 0;
        while (at < json.Length)
        {
            var next = json[at..].IndexOf((byte)'\\');
            if (next < 0)
            {
                return;
            }

            at += next;
            if (ParseEscape(json[at..]) is not { } unit)
            {
                at += PrefixLength;
            }
            else if (char.IsHighSurrogate(unit) && StartsWithLowSurrogate(json[(at + EscapeLength)..]))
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

    private static bool StartsWithLowSurrogate(ReadOnlySpan<byte> json) => ParseEscape(json) is { } unit && char.IsLowSurrogate(unit);

    private static char? ParseEscape(ReadOnlySpan<byte> json)
    {
        if (json.Length < EscapeLength || !json.StartsWith("\\u"u8))
        {
            return null;
        }

        var isHex = Utf8Parser.TryParse(json[PrefixLength..EscapeLength], out ushort unit, out var read, 'x');
        return isHex && read == HexDigits ? (char)unit : null;
    }
}
