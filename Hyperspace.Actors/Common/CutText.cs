using System.Text;
using System.Text.Unicode;

namespace Hyperspace.Actors.Common;

/// <summary>Truncates strings to a size limit without splitting a character.</summary>
public static class CutText
{
    /// <summary>
    /// Truncates a string to a maximum length and appends a notice with the number of omitted characters. A string that fits is returned unchanged.
    /// </summary>
    public static string ToLength(string text, int length)
    {
        if (text.Length <= length)
        {
            return text;
        }

        const int Note = 40;
        var kept = Math.Max(0, length - Note);
        kept -= kept > 0 && char.IsHighSurrogate(text[kept - 1]) ? 1 : 0;
        return $"{text.AsSpan(0, kept)}\n[truncated: {text.Length - kept} more characters]";
    }

    /// <summary>Returns the longest prefix of a string that fits in the given number of UTF-8 bytes.</summary>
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
