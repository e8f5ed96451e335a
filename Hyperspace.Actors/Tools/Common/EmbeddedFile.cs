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

    /// <summary>Like <see cref="Text"/>, but also decodes a text whose type names another charset. Encoding it again may give other bytes.</summary>
    public string? ReadableText =>
        MediaTypeHeaderValue.TryParse(MimeType, out var type)
        && type.CharSet is { } charset
        && MayBeText
        && BoundedReader.FindEncoding(charset) is not (null or UTF8Encoding)
            ? BoundedReader.Decode(Bytes.ToArray(), charset)
            : Text;

    // Many senders give a text file an unspecific type, such as application/octet-stream.
    private bool MayBeText => PlainType?.Split('/') is not ([_, "pdf"] or ["image" or "audio" or "video", not "svg+xml"]);
}
