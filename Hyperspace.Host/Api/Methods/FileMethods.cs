using System.Collections.Concurrent;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Microsoft.AspNetCore.StaticFiles;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>files.*</c> API methods. Files travel in pieces, so that every transport of the API carries them.</summary>
internal sealed class FileMethods(PeerActors actors, FileStore store, TimeProvider time)
{
    // In base64, a piece fits in a pooled buffer of 512 KiB.
    private const int PieceBytes = 360 * 1024;

    private static readonly Lazy<FileExtensionContentTypeProvider> MediaTypes = new();

    // A request takes its upload out, so that no two requests use one writer.
    private readonly ConcurrentDictionary<(FileHolder, string), Upload> _uploads = new();

    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create((Dto.FilesWrite request, CancellationToken _) => WriteAsync(request)),
            ApiMethod.Create((Dto.FilesRead request, CancellationToken cancellationToken) => ReadAsync(request, cancellationToken)),
        ];

    private static Refusal? Append(FileWriter writer, Dto.FilesWrite request)
    {
        if (request.Offset == writer.Length)
        {
            return writer.Write(request.Data);
        }

        var isRepeat = (long)request.Offset + request.Data?.Length == writer.Length;
        return isRepeat ? null : new(ErrorCodes.Conflict, "The upload was interrupted, or a piece is out of order. Upload the file again.");
    }

    private async Task<Dto.WrittenFile> WriteAsync(Dto.FilesWrite request)
    {
        if (request is { UploadId: null, Last: false })
        {
            throw JsonRpcException.BadParams("A file of several pieces needs an 'uploadId'.");
        }

        var holder = FileHolder.For(actors.Scope);
        var key = (holder, request.UploadId ?? Guid.NewGuid().ToString());
        var begun = Take(key) ?? store.BeginWrite();
        var writer = begun.Value ?? throw JsonRpcException.FromRefusal(begun.Refusal!);
        var isKept = false;
        try
        {
            var refusal = Append(writer, request);
            if (refusal is null && !request.Last)
            {
                isKept = _uploads.TryAdd(key, new(writer, time.CreateTimer(_ => Take(key)?.Dispose(), null, FileLimits.IdleTimeout, Timeout.InfiniteTimeSpan)));
                return new(File: null);
            }

            var stored = refusal ?? await writer.CommitAsync(holder);
            var file = stored.Value ?? throw JsonRpcException.FromRefusal(stored.Refusal!);
            return new(
                JsonSerializer.SerializeToElement(
                    (
                        file with
                        {
                            Name = request.Name,
                            MimeType = request.MimeType ?? MediaTypes.Value.Mappings.AsReadOnly().GetValueOrDefault(Path.GetExtension(request.Name ?? "")),
                        }
                    ).ToJson()
                )
            );
        }
        finally
        {
            if (!isKept)
            {
                writer.Dispose();
            }
        }
    }

    private FileWriter? Take((FileHolder, string) key)
    {
        _uploads.TryRemove(key, out var upload);
        upload?.Expiry.Dispose();
        return upload?.Writer;
    }

    private async Task<Dto.FilePiece> ReadAsync(Dto.FilesRead request, CancellationToken cancellationToken)
    {
        var file = FileRef.Parse(request.File) ?? throw JsonRpcException.BadParams("Invalid 'file': expected a reference from an input or output, unchanged.");
        var opened = store.Validate([file], actors.Scope) ?? await store.OpenAsync(file);
        await using var content = opened.Value ?? throw JsonRpcException.FromRefusal(opened.Refusal!);
        if (content.Length != file.Size)
        {
            throw JsonRpcException.FromRefusal(new(ErrorCodes.NotFound, $"The stored copy of '{file.Label}' is damaged. Upload the file again."));
        }

        var piece = new byte[Math.Clamp(file.Size - request.Offset, 0, PieceBytes)];
        content.Position = request.Offset;
        await content.ReadExactlyAsync(piece, cancellationToken);
        return new(piece);
    }

    private sealed record Upload(FileWriter Writer, ITimer Expiry);
}
