using System.ComponentModel.DataAnnotations;
using System.Text.Json;
using Hyperspace.Client.Api;

namespace Hyperspace.Client.Transport;

/// <summary>Uploads a piece of a file. The pieces of one upload ID arrive in order, and the last one returns the file's reference.</summary>
[Method("files.write", Allow.Agent, ResultText.Trusted), Repeatable]
internal sealed record FilesWrite(
    [MaxLength(2 * FilePieces.PieceBytes)] byte[] Data,
    [MaxLength(64)] string UploadId,
    [Range(0, int.MaxValue)] int Offset = 0,
    bool Last = true,
    [MaxLength(255)] string? Name = null,
    [MaxLength(255)] string? MimeType = null
) : IRequest<WrittenFile>;

/// <summary>Reads the piece of a file that begins at an offset.</summary>
[Method("files.read", Allow.Agent, ResultText.Trusted), Repeatable]
internal sealed record FilesRead([MaxLength(64)] string Hash, [Range(0, int.MaxValue)] int Offset = 0) : IRequest<FilePiece>;

/// <summary>The file's reference after its last piece, and otherwise null.</summary>
internal sealed record WrittenFile(JsonElement? File);

/// <summary>A piece of a file, and the size of the whole file in bytes.</summary>
internal sealed record FilePiece(byte[] Data, long Size);

/// <summary>Moves files over Akka.Remote, whose messages are small.</summary>
internal static class FilePieces
{
    /// <summary>The size of a piece. In base64, it fits in a pooled buffer of 512 KiB.</summary>
    public const int PieceBytes = 360 * 1024;

    private const int MaxUploadAttempts = 3;

    /// <summary>Uploads a stream. A restarted peer has lost the earlier pieces, so a seekable stream starts again.</summary>
    public static async Task<StoredFile> UploadAsync(IHyperspaceApi api, FileUpload upload, CancellationToken cancellationToken)
    {
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                return await SendAsync(api, upload, cancellationToken).ConfigureAwait(false);
            }
            catch (HyperspaceException e) when (e.Code == "CONFLICT" && upload.IsRepeatable && attempt < MaxUploadAttempts) { }
        }
    }

    public static async Task DownloadAsync(IHyperspaceApi api, FileDownload download, CancellationToken cancellationToken)
    {
        do
        {
            var piece = await api.CallAsync(new FilesRead(download.File.Hash, (int)download.Offset), cancellationToken).ConfigureAwait(false);
            download.Validate(piece.Size);
            await download.WriteAsync(piece.Data, cancellationToken).ConfigureAwait(false);
        } while (download.Offset < download.File.Size);
    }

    private static async Task<StoredFile> SendAsync(IHyperspaceApi api, FileUpload upload, CancellationToken cancellationToken)
    {
        var id = Guid.NewGuid().ToString("N");
        using var rented = System.Buffers.MemoryPool<byte>.Shared.Rent(PieceBytes);
        var buffer = rented.Memory[..PieceBytes];
        var content = upload.Rewind();
        for (var offset = 0; ; offset += PieceBytes)
        {
            var length = await content.ReadAtLeastAsync(buffer, PieceBytes, throwOnEndOfStream: false, cancellationToken).ConfigureAwait(false);
            var piece = new FilesWrite(buffer[..length].ToArray(), id, offset, Last: length < PieceBytes, upload.Name, upload.MimeType);
            if ((await api.CallAsync(piece, cancellationToken).ConfigureAwait(false)).File is { } file)
            {
                return StoredFile.From(file);
            }
        }
    }
}
