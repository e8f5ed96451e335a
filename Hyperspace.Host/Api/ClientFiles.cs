using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Microsoft.AspNetCore.StaticFiles;

namespace Hyperspace.Host.Api;

/// <summary>The file store as the caller of the current request may use it, on any listener. A refusal throws <see cref="JsonRpcException"/>.</summary>
internal sealed class ClientFiles(PeerActors actors, FileStore store)
{
    private const int MaxLabelLength = 255;

    private static readonly Lazy<FileExtensionContentTypeProvider> MediaTypes = new();

    /// <summary>The holder of the caller's uploads.</summary>
    public FileHolder Holder => FileHolder.For(actors.Scope);

    /// <summary>Begins an upload. While too many are open, it waits until <paramref name="wait"/> is canceled.</summary>
    public async Task<FileWriter> BeginWriteAsync(string? name, string? mimeType, long expectedBytes, CancellationToken wait)
    {
        Require(Allow.Agent);
        _ = Holder;
        return name?.Length > MaxLabelLength || mimeType?.Length > MaxLabelLength
            ? throw JsonRpcException.BadParams($"A file's name and media type can have at most {MaxLabelLength} characters.")
            : GetValue(await store.BeginUploadAsync(expectedBytes, RequestScope.Caller.TokenId, wait));
    }

    /// <summary>Ends an upload, and returns the file's reference. A missing media type is derived from the name.</summary>
    public async Task<FileRef> CommitAsync(FileWriter writer, string? name, string? mimeType) =>
        GetValue(await writer.CommitAsync(Holder)) with
        {
            Name = name,
            MimeType = mimeType ?? MediaTypes.Value.Mappings.AsReadOnly().GetValueOrDefault(Path.GetExtension(name ?? "")),
        };

    /// <summary>Opens a file that the caller has sent or received. Any other file is NOT_FOUND.</summary>
    public async Task<Stream> OpenAsync(string hash)
    {
        Require(Allow.Agent | Allow.Dashboard);
        var file = FileRef.IsHash(hash)
            ? store.Find(hash) ?? new(hash, -1)
            : throw JsonRpcException.BadParams("Invalid file: expected the 64 hex digits of a reference's '$file'.");
        var content = GetValue(store.Validate([file], actors.Scope) ?? await store.OpenAsync(file));
        if (content.Length != file.Size)
        {
            await content.DisposeAsync();
            throw JsonRpcException.FromRefusal(new(ErrorCodes.NotFound, $"The stored copy of '{hash}' is damaged. Upload the file again."));
        }

        return content;
    }

    private static T GetValue<T>(Reply<T> reply)
        where T : class => reply.Value ?? throw JsonRpcException.FromRefusal(reply.Refusal!);

    private static void Require(Allow allowed)
    {
        if (!RequestScope.Caller.MayCall(allowed))
        {
            throw JsonRpcException.FromRefusal(new(ErrorCodes.OperationDenied, "The token's scope does not allow this use of files. Use an agent token."));
        }
    }
}
