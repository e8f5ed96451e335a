using System.Net.Http.Headers;
using System.Security.Cryptography;
using System.Text;
using System.Text.Unicode;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Tools.Common;

/// <summary>A file whose bytes are embedded in a message.</summary>
public sealed record EmbeddedFile(ReadOnlyMemory<byte> Bytes, string? MimeType, string? Name)
{
    /// <summary>The reference that the file has once it is stored.</summary>
    public FileRef Reference => new(Convert.ToHexStringLower(SHA256.HashData(Bytes.Span)), Bytes.Length, MimeType, Name);

    /// <summary>The contents if the file is text, and otherwise null. JSON would need six bytes for a control character.</summary>
    public string? Text => MayBeText && Utf8.IsValid(Bytes.Span) && !Bytes.Span.ContainsAnyInRange<byte>(0, 8) ? Encoding.UTF8.GetString(Bytes.Span) : null;

    /// <summary>The media type in lowercase and without parameters, or null.</summary>
    public string? PlainType => MimeType?.Split(';')[0].Trim().ToLowerInvariant();

    /// <summary>Like <see cref="Text"/>, but also decodes a text that states another charset. Encoding it again may give other bytes.</summary>
    public string? ReadableText =>
        Charset is { } charset && MayBeText && BoundedReader.FindEncoding(charset) is not (null or UTF8Encoding)
            ? BoundedReader.Decode(Bytes.ToArray(), charset)
            : Text;

    /// <summary>Whether the type says that the file is text.</summary>
    public bool HasTextType => PlainType?.StartsWith("text/", StringComparison.Ordinal) == true;

    /// <summary>Whether the bytes start with the signature of a PNG, JPEG, GIF, WebP or PDF file, so that they are no later chunk of one.</summary>
    internal bool StartsImageOrPdf =>
        Bytes.Span is [0x89, (byte)'P', (byte)'N', (byte)'G', ..] or [0xFF, 0xD8, 0xFF, ..]
        || Bytes.Span.StartsWith("GIF8"u8)
        || Bytes.Span.StartsWith("%PDF-"u8)
        || (Bytes.Length > 8 && Bytes.Span[8..].StartsWith("WEBP"u8));

    // The decoder takes the byte order from the mark.
    private string? Charset =>
        Bytes.Span switch
        {
            [0xFF, 0xFE, ..] or [0xFE, 0xFF, ..] when HasTextType => "utf-16",
            _ => MediaTypeHeaderValue.TryParse(MimeType, out var type) ? type.CharSet : null,
        };

    // Many senders give a text file an unspecific type, such as application/octet-stream.
    private bool MayBeText => PlainType?.Split('/') is not ([_, "pdf"] or ["image" or "audio" or "video", not "svg+xml"]);
}
