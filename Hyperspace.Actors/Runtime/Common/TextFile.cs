using System.Globalization;
using System.Text;

namespace Hyperspace.Actors.Runtime.Common;

/// <summary>Reads people's files, up to a size limit and without guessing their encoding. Each error names the file, the cause and the remedy.</summary>
public static class TextFile
{
    private const int ChunkBytes = 1 << 16;

    private static readonly UTF8Encoding Utf8 = new(encoderShouldEmitUTF8Identifier: true, throwOnInvalidBytes: true);

    // UTF-32 comes first, because its byte order mark starts with that of UTF-16.
    private static readonly Encoding[] MarkedEncodings =
    [
        new UTF32Encoding(bigEndian: false, byteOrderMark: true, throwOnInvalidCharacters: true),
        new UTF32Encoding(bigEndian: true, byteOrderMark: true, throwOnInvalidCharacters: true),
        new UnicodeEncoding(bigEndian: false, byteOrderMark: true, throwOnInvalidBytes: true),
        new UnicodeEncoding(bigEndian: true, byteOrderMark: true, throwOnInvalidBytes: true),
        Utf8,
    ];

    /// <summary>Reads a text file in UTF-8, or in the encoding of its byte order mark.</summary>
    /// <exception cref="IOException">The file cannot be opened, exceeds the limit or is not such text.</exception>
    public static string Read(string path, long maxBytes) => Decode(ReadBytes(path, maxBytes), path);

    /// <summary>Reads a file, which may be a pipe such as <c>/dev/stdin</c>.</summary>
    /// <exception cref="IOException">The file cannot be opened or exceeds the limit.</exception>
    public static byte[] ReadBytes(string path, long maxBytes)
    {
        using var file = Open(path);
        return ReadBytes(file, path, maxBytes);
    }

    /// <summary>Reads a stream to its end. Errors call it <paramref name="name"/>.</summary>
    /// <exception cref="IOException">The stream exceeds the limit.</exception>
    public static byte[] ReadBytes(Stream stream, string name, long maxBytes)
    {
        var length = stream.CanSeek ? stream.Length : 0;
        if (length > maxBytes)
        {
            throw TooLarge(name, maxBytes);
        }

        // A pipe has no length, and a file can grow.
        using var bytes = new MemoryStream((int)length);
        var chunk = new byte[Math.Min(ChunkBytes, maxBytes + 1)];
        while (stream.Read(chunk) is > 0 and var count)
        {
            if (bytes.Length + count > maxBytes)
            {
                throw TooLarge(name, maxBytes);
            }

            bytes.Write(chunk, 0, count);
        }

        return bytes.Length == bytes.Capacity ? bytes.GetBuffer() : bytes.ToArray();
    }

    /// <summary>Decodes text in the encoding of its byte order mark, or else in <paramref name="encoding"/>, or else in UTF-8.</summary>
    /// <exception cref="IOException">A byte is invalid in that encoding, or the text has a null character.</exception>
    public static string Decode(byte[] bytes, string name, Encoding? encoding = null, string remedy = "Save it as UTF-8.")
    {
        var marked = Array.Find(MarkedEncodings, candidate => bytes.AsSpan().StartsWith(candidate.Preamble));
        var content = bytes.AsSpan(marked?.Preamble.Length ?? 0);
        var strict = (Encoding)(marked ?? encoding ?? Utf8).Clone();
        strict.DecoderFallback = DecoderFallback.ExceptionFallback;
        try
        {
            var text = strict.GetString(content);
            return text.Contains('\0', StringComparison.Ordinal)
                ? throw new IOException($"{name} is not text, or is UTF-16 without a byte order mark. {remedy}")
                : text;
        }
        catch (DecoderFallbackException e)
        {
            var line = content[..Math.Clamp(e.Index, 0, content.Length)].Count((byte)'\n') + 1;
            var cause = $"Line {line} has bytes of another encoding, such as a Windows code page.";
            throw new IOException($"{name} is not valid {strict.WebName.ToUpperInvariant()}. {cause} {remedy}", e);
        }
    }

    private static FileStream Open(string path)
    {
        if (path.Length == 0)
        {
            throw new IOException("The file's path is empty. Check for an unset shell variable.");
        }

        try
        {
            // On Windows, a spreadsheet keeps its file open for writing.
            return new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete, bufferSize: 0);
        }
        catch (IOException e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            throw new FileNotFoundException($"Cannot read {path}: the file does not exist. Check the path.", e);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            var cause = e switch
            {
                _ when Directory.Exists(path) => "it is a folder. Name a file.",
                UnauthorizedAccessException => "access is denied. Check the file's permissions.",
                _ => $"{e.Message} If another program has locked the file, close it there.",
            };
            throw new IOException($"Cannot read {path}: {cause}", e);
        }
    }

    private static IOException TooLarge(string name, long maxBytes)
    {
        var limit = maxBytes % (1 << 20) == 0 ? $"{maxBytes >> 20} MiB" : string.Create(CultureInfo.InvariantCulture, $"{maxBytes:N0} bytes");
        return new IOException($"{name} exceeds the limit of {limit}. Check that it is the right file, or make it smaller.");
    }
}
