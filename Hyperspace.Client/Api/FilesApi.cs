using System.ComponentModel.DataAnnotations;
using System.Text.Json;

namespace Hyperspace.Client.Api;

/// <summary>
/// Uploads a file to this peer, in pieces of up to 768 KiB. The last piece returns the file's reference, which can stand anywhere in the input or output of a
/// task or tool. The SDKs call this method for you.
/// </summary>
/// <param name="Data">The piece, in base64.</param>
/// <param name="UploadId">A random ID that the pieces of one file share. A file of one piece needs none.</param>
/// <param name="Offset">The position of the piece, in bytes. Send the pieces in order, less than a minute apart.</param>
/// <param name="Last">Whether the piece ends the file.</param>
/// <param name="Name">The file's name.</param>
/// <param name="MimeType">The file's media type. Defaults to the type of the name's extension.</param>
[Method("files.write", Allow.Agent, ResultText.Trusted), Repeatable]
public sealed record FilesWrite(
    [MaxLength(786_432)] byte[]? Data = null,
    [MaxLength(64)] string? UploadId = null,
    [Range(0, int.MaxValue)] int Offset = 0,
    bool Last = true,
    [MaxLength(255)] string? Name = null,
    [MaxLength(255)] string? MimeType = null
) : IRequest<WrittenFile>;

/// <summary>Reads a piece of a file that you have uploaded or received. Any other file is NOT_FOUND.</summary>
/// <param name="File">The file's reference: {"$file": HASH, "size": BYTES}.</param>
/// <param name="Offset">The position of the piece, in bytes.</param>
[Method("files.read", Allow.Agent | Allow.Dashboard, ResultText.Trusted), Repeatable]
public sealed record FilesRead([JsonObject] JsonElement File, [Range(0, int.MaxValue)] int Offset = 0) : IRequest<FilePiece>;

/// <summary>The state of an upload.</summary>
/// <param name="File">After the last piece, the reference: {"$file": HASH, "size": BYTES, "mimeType": TYPE, "name": NAME}. Otherwise null.</param>
public sealed record WrittenFile(JsonElement? File);

/// <summary>A piece of a file.</summary>
/// <param name="Data">The bytes in base64. Empty only at the end of the file.</param>
public sealed record FilePiece(byte[] Data);
