using System.Text;
using System.Text.Unicode;

namespace Hyperspace.Actors.Common;

/// <summary>Truncates texts to a limit, never inside a character, with a note.</summary>
public static class CutText
{
    /// <summary>The text, of which so many characters are kept at most, with a note of how many are missing.</summary>
    public static string ToLength(string text, int length)
    {
        if (text.Length <= length)
        {
            return text;
        }

        const int Note = 40;
        var kept = Math.Max(0, length - Note);
        kept -= kept > 0 && char.IsHighSurrogate(text[kept - 1]) ? 1 : 0;
        return $"{text.AsSpan(0, kept)}\n[cut: {text.Length - kept} more characters]";
    }

    /// <summary>The longest beginning of a text that has at most so many bytes in UTF-8.</summary>
    public static string ToBytes(string text, int bytes)
    {
        if (Encoding.UTF8.GetByteCount(text) <= bytes)
        {
            return text;
        }

        Utf8.FromUtf16(text, new byte[bytes], out var read, out _);
        return text[..read];
    }
}
