using System.Buffers.Text;

namespace Hyperspace.Actors.Common;

/// <summary>
/// Half a surrogate pair in JSON (<c>"\ud83d"</c>, as programs write that cut text between two UTF-16 units) is valid there and no text
/// anywhere else: reading it fails.
/// </summary>
internal static class SurrogatePairs
{
    private const int Escape = 6;

    /// <summary>Writes U+FFFD in place of each half, as readers of other encodings do.</summary>
    public static void Mend(Span<byte> json)
    {
        for (var at = 0; at < json.Length; )
        {
            var next = json[at..].IndexOf((byte)'\\');
            if (next < 0)
            {
                return;
            }

            at += next;
            if (UnitAt(json[at..]) is not { } unit)
            {
                at += 2;
            }
            else if (char.IsHighSurrogate(unit) && at + Escape < json.Length && UnitAt(json[(at + Escape)..]) is { } low && char.IsLowSurrogate(low))
            {
                at += 2 * Escape;
            }
            else
            {
                if (char.IsSurrogate(unit))
                {
                    "\\ufffd"u8.CopyTo(json[at..]);
                }

                at += Escape;
            }
        }
    }

    private static char? UnitAt(ReadOnlySpan<byte> json) =>
        json.Length >= Escape && json[0] == '\\' && json[1] == 'u' && Utf8Parser.TryParse(json[2..Escape], out ushort unit, out var read, 'x') && read == 4
            ? (char)unit
            : null;
}
