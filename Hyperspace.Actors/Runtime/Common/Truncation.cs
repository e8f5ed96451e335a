using System.Text;
using System.Text.Unicode;

namespace Hyperspace.Actors.Runtime.Common;

/// <summary>Truncates strings to a size limit without splitting a character.</summary>
public static class Truncation
{
    /// <summary>
    /// Truncates a string to a maximum length and appends a notice with the number of omitted characters. A string that fits is returned unchanged.
    /// </summary>
    public static string ToLength(string text, int maxLength)
    {
        if (text.Length <= maxLength)
        {
            return text;
        }

        const int NoticeLength = 40;
        var prefixLength = GetPrefix(text, Math.Max(0, maxLength - NoticeLength)).Length;
        return $"{text.AsSpan(0, prefixLength)}\n[truncated: {text.Length - prefixLength} more characters]";
    }

    /// <summary>Returns the greatest length to which the longest texts can be cut so that all texts fit a total.</summary>
    public static int GetFairLength(IEnumerable<int> lengths, int total)
    {
        var remaining = new Queue<int>(lengths.Order());
        while (remaining.Count > 1 && remaining.Peek() <= total / remaining.Count)
        {
            total -= remaining.Dequeue();
        }

        return total / Math.Max(1, remaining.Count);
    }

    /// <summary>Returns the longest prefix of a string that fits in the given number of UTF-16 code units.</summary>
    public static ReadOnlySpan<char> GetPrefix(ReadOnlySpan<char> text, int maxLength)
    {
        if (text.Length <= maxLength)
        {
            return text;
        }

        var splitsPair = maxLength > 0 && char.IsHighSurrogate(text[maxLength - 1]);
        return text[..(splitsPair ? maxLength - 1 : maxLength)];
    }

    /// <inheritdoc cref="GetUtf8Prefix"/>
    public static string ToBytes(string text, int maxBytes) => text[..GetUtf8Prefix(text, maxBytes).Length];

    /// <summary>Returns the longest prefix of a string that fits in the given number of UTF-8 bytes.</summary>
    public static ReadOnlySpan<char> GetUtf8Prefix(ReadOnlySpan<char> text, int maxBytes)
    {
        var prefix = GetPrefix(text, maxBytes);
        if (Encoding.UTF8.GetByteCount(prefix) <= maxBytes)
        {
            return prefix;
        }

        Utf8.FromUtf16(text, new byte[maxBytes], out var read, out _);
        return text[..read];
    }
}
