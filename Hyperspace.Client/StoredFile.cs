using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Client.Api;

namespace Hyperspace.Client;

/// <summary>A file on the peer. It can stand anywhere in the input or output of a task or tool. Only its senders and recipients can read it.</summary>
/// <param name="Hash">The SHA-256 hash of the contents, in lowercase hex.</param>
/// <param name="Size">The size in bytes.</param>
/// <param name="MimeType">The media type that the sender stated, or null.</param>
/// <param name="Name">The name that the sender stated, or null. Never use it as a path.</param>
[JsonConverter(typeof(StoredFileConverter))]
public sealed record StoredFile(string Hash, long Size, string? MimeType = null, string? Name = null)
{
    /// <inheritdoc cref="ToJsonElement"/>
    public static implicit operator JsonElement(StoredFile file) => file.ToJsonElement();

    /// <summary>Reads a reference, such as an item of <see cref="TaskResult.Files"/>.</summary>
    /// <exception cref="JsonException">The value is not a file.</exception>
    public static StoredFile From(JsonElement reference) =>
        StoredFileConverter.Parse(reference) ?? throw new JsonException("The value is not a file: expected the members '$file' and 'size'.");

    /// <summary>Returns the file's reference, for a request.</summary>
    public JsonElement ToJsonElement() => JsonSerializer.SerializeToElement(this, ApiJson.Options);
}

/// <summary>Streams files to and from a peer, so that no file is held in memory. A refusal throws <see cref="HyperspaceException"/>.</summary>
public interface IHyperspaceFiles
{
    /// <summary>Uploads the rest of a stream, and leaves the stream open. After a lost connection, the upload of a seekable stream starts again.</summary>
    /// <param name="content">The contents, of up to 2 GB.</param>
    /// <param name="name">The file's name.</param>
    /// <param name="mimeType">The media type. The peer derives a missing one from the name.</param>
    /// <param name="cancellationToken">Ends the upload, and discards the file.</param>
    Task<StoredFile> UploadAsync(Stream content, string? name = null, string? mimeType = null, CancellationToken cancellationToken = default);

    /// <summary>Copies a file to a stream, given a <see cref="StoredFile"/> or its reference.</summary>
    Task DownloadAsync(JsonElement file, Stream target, CancellationToken cancellationToken = default);
}

/// <summary>Uploads paths and bytes, and downloads bytes.</summary>
public static class FileExtensions
{
    /// <summary>Uploads the file at a path. The peer derives a missing media type from its name.</summary>
    public static async Task<StoredFile> UploadAsync(
        this IHyperspaceFiles files,
        string path,
        string? mimeType = null,
        CancellationToken cancellationToken = default
    )
    {
        using var content = File.OpenRead(path);
        return await files.UploadAsync(content, Path.GetFileName(path), mimeType, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Uploads bytes.</summary>
    public static Task<StoredFile> UploadAsync(
        this IHyperspaceFiles files,
        byte[] content,
        string? name = null,
        string? mimeType = null,
        CancellationToken cancellationToken = default
    ) => files.UploadAsync(new MemoryStream(content), name, mimeType, cancellationToken);

    /// <summary>Returns the contents of a file.</summary>
    public static async Task<byte[]> DownloadAsync(this IHyperspaceFiles files, JsonElement file, CancellationToken cancellationToken = default)
    {
        using var content = new MemoryStream();
        await files.DownloadAsync(file, content, cancellationToken).ConfigureAwait(false);
        return content.ToArray();
    }
}
