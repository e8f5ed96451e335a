using System.Buffers;
using System.Net;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Libp2p;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace Hyperspace.Host.Endpoints.Files;

/// <summary>
/// Serves <c>PUT /files?name=NAME&amp;mimeType=TYPE</c>, which returns a reference, and <c>GET /files/HASH</c>. A refusal is
/// <c>{"error": MESSAGE, "code": CODE}</c>.
/// </summary>
internal sealed class FileEndpoint(ClientFiles files, PeerOptions options, TimeProvider time)
{
    public const string BasePath = "/files";

    // Kestrel delivers 4 kB at a time, which would be one system call each.
    private const int BufferBytes = 256 * 1024;

    /// <summary>Returns whether this endpoint serves a request.</summary>
    public static bool Serves(HttpRequest request) => request.Path.StartsWithSegments(BasePath);

    /// <summary>Lets an authenticated request's body be as large as a file, and pause for as long as a transfer may.</summary>
    public static void LiftBodyLimits(HttpContext context)
    {
        // This limit also counts the framing of chunks. The store enforces the exact one.
        context.Features.GetRequiredFeature<IHttpMaxRequestBodySizeFeature>().MaxRequestBodySize = null;
        context.Features.GetRequiredFeature<IHttpMinRequestBodyDataRateFeature>().MinDataRate = null;
    }

    /// <summary>Serves a request of the current caller.</summary>
    public async Task ServeAsync(HttpContext context)
    {
        // A file can come from a stranger, and this is the dashboard's origin.
        var headers = context.Response.Headers;
        headers.ContentSecurityPolicy = "sandbox; default-src 'none'";
        headers.XContentTypeOptions = "nosniff";
        headers.CacheControl = "no-store";
        try
        {
            await (
                (context.Request.Method, context.Request.Path.Value![BasePath.Length..]) switch
                {
                    ("PUT", "") => UploadAsync(context),
                    ("GET" or "HEAD", ['/', .. var hash]) => DownloadAsync(context, hash),
                    _ => throw JsonRpcException.BadParams($"Unknown route. Use PUT {BasePath} to upload a file, or GET {BasePath}/HASH."),
                }
            );
        }
        catch (JsonRpcException e)
        {
            await RefuseAsync(context, new(e.StableCode!, e.Message));
        }
    }

    private async Task RefuseAsync(HttpContext context, Refusal refusal)
    {
        // A heartbeat has sent status 200, which only a broken connection can take back.
        if (context.Response.HasStarted)
        {
            context.Abort();
            return;
        }

        if (await DatabaseOutages.HasCausedAsync(options.Database?.Status.Availability, refusal.Code))
        {
            await RespondAsync(context, HttpStatusCode.ServiceUnavailable, new() { ["error"] = DatabaseOutages.Message });
            return;
        }

        var status = refusal.Code switch
        {
            ErrorCodes.NotFound => HttpStatusCode.NotFound,
            ErrorCodes.OperationDenied => HttpStatusCode.Forbidden,
            ErrorCodes.TooLarge => HttpStatusCode.RequestEntityTooLarge,
            ErrorCodes.RateLimited => HttpStatusCode.TooManyRequests,
            ErrorCodes.JournalFailed => HttpStatusCode.InsufficientStorage,
            _ => HttpStatusCode.BadRequest,
        };
        await RespondAsync(context, status, new() { ["error"] = refusal.Message, ["code"] = refusal.Code });
    }

    private static Task RespondAsync(HttpContext context, HttpStatusCode status, JsonObject json)
    {
        context.Response.StatusCode = (int)status;
        return Heartbeats.CompleteAsync(context.Response, JsonSerializer.SerializeToUtf8Bytes(json));
    }

    private async Task DownloadAsync(HttpContext context, string hash) =>
        await Results.Stream(await files.OpenAsync(hash), fileDownloadName: hash, enableRangeProcessing: true).ExecuteAsync(context);

    private async Task UploadAsync(HttpContext context)
    {
        var (name, mimeType) = (GetParameter("name"), GetParameter("mimeType"));

        // A client cannot send a stream again after a refusal. The wait ends before the client or its proxy gives up on a silent peer.
        using var wait = new TimedCancellation(FileLimits.IdleTimeout / 2, time, context.RequestAborted);
        using var writer = await files.BeginWriteAsync(name, mimeType, context.Request.ContentLength ?? 0, wait.Token);
        LiftBodyLimits(context);
        try
        {
            if (await ReadAsync(context, piece => writer.Write(piece.Span)) is not { } refusal)
            {
                var file = await Heartbeats.SendUntilAsync(context.Response, files.CommitAsync(writer, name, mimeType));
                await Heartbeats.CompleteAsync(context.Response, JsonSerializer.SerializeToUtf8Bytes(file.ToJson()));
                return;
            }

            // Many clients read the response only after they have sent the whole body.
            writer.Dispose();
            await RefuseAsync(context, refusal);
            var discarded = 0L;
            await ReadAsync(context, piece => (discarded += piece.Length) > FileLimits.MaxBytes ? refusal : null);
        }
        catch (OperationCanceledException) when (!context.RequestAborted.IsCancellationRequested && !context.Response.HasStarted)
        {
            var advice = $"The upload paused for more than {FileLimits.IdleTimeout.TotalSeconds} seconds. Save a slow stream to a file first.";
            await RefuseAsync(context, new(ErrorCodes.InvalidParams, advice));
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            // The client has left, so its file is incomplete.
            context.Abort();
        }

        string? GetParameter(string key) => context.Request.Query[key] is [{ Length: > 0 } value, ..] ? value : null;
    }

    /// <summary>Passes the body to a function in pieces, until that function returns a refusal.</summary>
    private async Task<Refusal?> ReadAsync(HttpContext context, Func<ReadOnlyMemory<byte>, Refusal?> accept)
    {
        using var rented = MemoryPool<byte>.Shared.Rent(BufferBytes);
        using var idle = new TimedCancellation(FileLimits.IdleTimeout, time);
        var (buffer, length) = (rented.Memory, 0);
        while (await context.Request.Body.ReadAsync(buffer[length..], idle.Token) is > 0 and var read)
        {
            idle.Restart(FileLimits.IdleTimeout);
            length = (length + read) % buffer.Length;
            if (length == 0 && accept(buffer) is { } refusal)
            {
                return refusal;
            }
        }

        return accept(buffer[..length]);
    }
}
