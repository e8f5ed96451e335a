using System.Text;
using Hyperspace.Actors.Recursive;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Tools.A2a;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Endpoints.Files;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>The files that a client embedded in one request. They are stored once the whole request is valid.</summary>
internal sealed class Uploads
{
    /// <summary>The contents of the files.</summary>
    public List<ReadOnlyMemory<byte>> Contents { get; } = [];

    public static A2aException CreateInvalidFileError() => new(A2aError.InvalidParams, "Invalid file in the message: expected its bytes in base64.");

    /// <summary>Adds a file, and returns its reference.</summary>
    public MessagePart Add(EmbeddedFile file)
    {
        Contents.Add(file.Bytes);
        return MessagePart.FromFile(file.Reference);
    }

    /// <summary>Adds a file in base64, and returns its reference.</summary>
    /// <exception cref="A2aException">The text is not base64.</exception>
    public MessagePart Add(string base64, string? mimeType, string? name) => Add(new(A2aPart.Decode(base64) ?? throw CreateInvalidFileError(), mimeType, name));
}

/// <summary>Moves the files of A2A and Agent Protocol clients into and out of the file store.</summary>
internal sealed class BridgeFiles(PeerActors actors, FileStore store)
{
    private const int MaxJournaledContextLength = 64 * 1024;

    private static readonly AsyncLocal<string?> Origin = new();

    /// <summary>Makes the download URLs of the current request name the address that its client used.</summary>
    public static void UseOrigin(HttpRequest request) => Origin.Value = $"{request.Scheme}://{request.Host}";

    /// <summary>Returns a file's download URL, which requires the client's token.</summary>
    public static string GetUrl(FileRef file) => $"{Origin.Value}{FileEndpoint.BasePath}/{file.Hash}";

    /// <summary>Stores a client's files.</summary>
    /// <exception cref="A2aException">A file exceeds a limit, or the disk failed.</exception>
    public async Task StoreAsync(Uploads uploads)
    {
        if (uploads.Contents.Count > FileLimits.MaxFiles)
        {
            throw new A2aException(A2aError.InvalidParams, $"A message can have at most {FileLimits.MaxFiles} files. Send an archive.");
        }

        var source = RequestScope.Caller.IsRemote ? FileSource.StrangersRequest : FileSource.Trusted;
        foreach (var bytes in uploads.Contents)
        {
            using var content = new MemoryStream(bytes.ToArray());
            if ((await store.AddAsync(content, name: null, mimeType: null, FileHolder.For(actors.Scope), source)).Refusal is { } refusal)
            {
                throw A2aException.FromRefusal(refusal);
            }
        }
    }

    /// <summary>Stores a new task's files. A thread returns its messages unchanged, so a large context becomes a file too.</summary>
    /// <exception cref="A2aException">A file exceeds a limit, or the disk failed.</exception>
    public async Task<TaskRequest> StoreAsync(A2aTaskSubmission sent)
    {
        var context = sent.Request.Context is { Length: > MaxJournaledContextLength } large
            ? sent.Uploads.Add(new(Encoding.UTF8.GetBytes(large), MimeType: null, Name: null)).Content
            : null;
        await StoreAsync(sent.Uploads);
        var scope = actors.Scope;
        var refusal = await store.AdmitAsync(sent.TaskId, sent.Request with { Owner = scope.Audience, Tenant = scope.Tenant }, scope, [context]);
        return refusal is null ? sent.Request with { Context = context ?? sent.Request.Context } : throw A2aException.FromRefusal(refusal);
    }

    /// <summary>Returns a task with the context that its client sent.</summary>
    /// <exception cref="A2aException">The context's file cannot be read.</exception>
    public async ValueTask<TaskView> LoadContextAsync(TaskView task)
    {
        if (task.Request.Context is not { } context || new MessagePart(context).File is not { } file)
        {
            return task;
        }

        var read = await store.ReadAsync(file);
        return task with { Request = task.Request with { Context = Encoding.UTF8.GetString(read.Value ?? throw A2aException.FromRefusal(read.Refusal!)) } };
    }
}
