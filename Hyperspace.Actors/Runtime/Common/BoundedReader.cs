using System.Text;
using System.Text.Unicode;

namespace Hyperspace.Actors.Runtime.Common;

/// <summary>Reads untrusted message bodies up to a size limit, regardless of their declared length.</summary>
public static class BoundedReader
{
    /// <summary>Reads the whole body, or returns null if it exceeds <paramref name="limit"/> bytes.</summary>
    public static async Task<byte[]?> ReadAsync(Stream body, int limit, CancellationToken cancellationToken) =>
        await ReadUpToAsync(body, limit, cancellationToken).ConfigureAwait(false) is (var whole, IsCut: false) ? whole : null;

    /// <summary>Reads the body and truncates it to <paramref name="limit"/> bytes.</summary>
    public static async Task<(byte[] Bytes, bool IsCut)> ReadUpToAsync(Stream body, int limit, CancellationToken cancellationToken)
    {
        using var whole = new PooledBuffer();
        while (whole.Written.Length <= limit)
        {
            var read = await body.ReadAsync(whole.GetMemory(), cancellationToken).ConfigureAwait(false);
            if (read == 0)
            {
                return (whole.Written.ToArray(), false);
            }

            whole.Advance(read);
        }

        return (whole.Written[..limit].ToArray(), true);
    }

    /// <summary>
    /// Decodes an HTTP body as browsers do. The encoding comes from the byte order mark, or else from the declared charset. Without either, the body is decoded
    /// as UTF-8 if it is valid UTF-8, and otherwise as windows-1252. Returns null if the charset is unknown.
    /// </summary>
    public static string? Decode(byte[] body, string? charset)
    {
        var encoding = charset switch
        {
            not null => FindEncoding(charset),
            null when Utf8.IsValid(body) => Encoding.UTF8,
            null => CodePagesEncodingProvider.Instance.GetEncoding(1252),
        };
        if (encoding is null)
        {
            return null;
        }

        // A reader builds the text twice. Every byte order mark starts with a zero or a non-ASCII byte.
        if (encoding is UTF8Encoding && body is [> 0 and < 0x80, ..])
        {
            return encoding.GetString(body);
        }

        using var reader = new StreamReader(new MemoryStream(body), encoding, detectEncodingFromByteOrderMarks: true);
        return reader.ReadToEnd();
    }

    /// <summary>Returns the encoding for a charset name, or null if the name is unknown.</summary>
    public static Encoding? FindEncoding(string charset)
    {
        var name = charset.Trim('"', '\'', ' ');
        try
        {
            return name.Equals("utf8", StringComparison.OrdinalIgnoreCase)
                ? Encoding.UTF8
                : CodePagesEncodingProvider.Instance.GetEncoding(name) ?? Encoding.GetEncoding(name);
        }
        catch (Exception e) when (e is ArgumentException or NotSupportedException)
        {
            return null;
        }
    }
}
