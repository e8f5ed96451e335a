using System.Collections.Concurrent;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Client;
using Hyperspace.Client.Transport;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;

namespace Hyperspace.Host.Endpoints.Remoting;

/// <summary>Carries files over Akka.Remote, whose messages are small. No other listener has these methods.</summary>
internal sealed class FilePieceMethods(ClientFiles files, TimeProvider time)
{
    // A request takes its upload out, so that no two requests use one writer.
    private readonly ConcurrentDictionary<(FileHolder, string), Upload> _uploads = new();

    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create((FilesWrite request, CancellationToken _) => WriteAsync(request)),
            ApiMethod.Create((FilesRead request, CancellationToken cancellationToken) => ReadAsync(request, cancellationToken)),
        ];

    private static Refusal? Append(FileWriter writer, FilesWrite request)
    {
        if (request.Offset == writer.Length)
        {
            return writer.Write(request.Data);
        }

        var isRepeat = (long)request.Offset + request.Data.Length == writer.Length;
        return isRepeat ? null : new(ErrorCodes.Conflict, "The upload was interrupted, or a piece is out of order. Upload the file again.");
    }

    private async Task<WrittenFile> WriteAsync(FilesWrite request)
    {
        var key = (files.Holder, request.UploadId);
        var writer = Take(key) ?? await files.BeginWriteAsync(request.Name, request.MimeType, 0, wait: new(canceled: true));
        var isKept = false;
        try
        {
            if (Append(writer, request) is { } refusal)
            {
                throw JsonRpcException.FromRefusal(refusal);
            }

            if (!request.Last)
            {
                isKept = _uploads.TryAdd(key, new(writer, time.CreateTimer(_ => Take(key)?.Dispose(), null, FileLimits.IdleTimeout, Timeout.InfiniteTimeSpan)));
                return new(File: null);
            }

            return new(ApiJson.From((await files.CommitAsync(writer, request.Name, request.MimeType)).ToJson()));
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

    private async Task<FilePiece> ReadAsync(FilesRead request, CancellationToken cancellationToken)
    {
        await using var content = await files.OpenAsync(request.Hash);
        var piece = new byte[Math.Clamp(content.Length - request.Offset, 0, FilePieces.PieceBytes)];
        content.Position = request.Offset;
        await content.ReadExactlyAsync(piece, cancellationToken);
        return new(piece, content.Length);
    }

    private sealed record Upload(FileWriter Writer, ITimer Expiry);
}
