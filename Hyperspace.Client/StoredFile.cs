using System.Runtime.CompilerServices;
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

/// <summary>Uploads and downloads files in pieces, so that no file is held in memory. A refusal throws <see cref="HyperspaceException"/>.</summary>
public static class FileExtensions
{
    private const int PieceBytes = 360 * 1024;
    private const int MaxUploads = 16;
    private const int MaxUploadAttempts = 3;

    // The peer keeps only a few uploads open.
    private static readonly ConditionalWeakTable<IHyperspaceApi, SemaphoreSlim> Uploads = [];

    /// <summary>Uploads the file at a path. The peer derives a missing media type from its name.</summary>
    public static async Task<StoredFile> UploadAsync(
        this IHyperspaceApi api,
        string path,
        string? mimeType = null,
        CancellationToken cancellationToken = default
    )
    {
        using var content = File.OpenRead(path);
        return await api.UploadAsync(content, Path.GetFileName(path), mimeType, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Uploads bytes.</summary>
    public static Task<StoredFile> UploadAsync(
        this IHyperspaceApi api,
        byte[] content,
        string? name = null,
        string? mimeType = null,
        CancellationToken cancellationToken = default
    ) => api.UploadAsync(new MemoryStream(content), name, mimeType, cancellationToken);

    /// <summary>Uploads the rest of a stream, and leaves the stream open. If the peer restarts, the upload of a seekable stream starts again.</summary>
    public static async Task<StoredFile> UploadAsync(
        this IHyperspaceApi api,
        Stream content,
        string? name = null,
        string? mimeType = null,
        CancellationToken cancellationToken = default
    )
    {
        var start = content.CanSeek ? content.Position : 0;
        var slots = Uploads.GetValue(api, _ => new(MaxUploads));
        for (var attempt = 1; ; attempt++)
        {
            await slots.WaitAsync(cancellationToken).ConfigureAwait(false);
            try
            {
                return await SendPiecesAsync(api, content, name, mimeType, cancellationToken).ConfigureAwait(false);
            }
            catch (HyperspaceException e) when (e.Code == "CONFLICT" && content.CanSeek && attempt < MaxUploadAttempts)
            {
                content.Position = start;
            }
            finally
            {
                slots.Release();
            }
        }
    }

    private static async Task<StoredFile> SendPiecesAsync(
        IHyperspaceApi api,
        Stream content,
        string? name,
        string? mimeType,
        CancellationToken cancellationToken
    )
    {
        var id = Guid.NewGuid().ToString("N");
        using var rented = System.Buffers.MemoryPool<byte>.Shared.Rent(PieceBytes);
        var buffer = rented.Memory[..PieceBytes];
        for (var offset = 0; ; offset += PieceBytes)
        {
            var length = await content.ReadAtLeastAsync(buffer, PieceBytes, throwOnEndOfStream: false, cancellationToken).ConfigureAwait(false);
            var piece = new FilesWrite(buffer[..length].ToArray(), id, offset, Last: length < PieceBytes, name, mimeType);
            if ((await api.CallAsync(piece, cancellationToken).ConfigureAwait(false)).File is { } file)
            {
                return StoredFile.From(file);
            }
        }
    }

    /// <summary>Copies a file to a stream, given a <see cref="StoredFile"/> or its reference.</summary>
    public static async Task DownloadAsync(this IHyperspaceApi api, JsonElement file, Stream target, CancellationToken cancellationToken = default)
    {
        var size = StoredFile.From(file).Size;
        for (var offset = 0; offset < size; )
        {
            var piece = (await api.CallAsync(new FilesRead(file, offset), cancellationToken).ConfigureAwait(false)).Data;
            await target.WriteAsync(piece, cancellationToken).ConfigureAwait(false);
            offset += piece.Length;
        }
    }

    /// <summary>Returns the contents of a file.</summary>
    public static async Task<byte[]> DownloadAsync(this IHyperspaceApi api, JsonElement file, CancellationToken cancellationToken = default)
    {
        using var content = new MemoryStream();
        await api.DownloadAsync(file, content, cancellationToken).ConfigureAwait(false);
        return content.ToArray();
    }
}
