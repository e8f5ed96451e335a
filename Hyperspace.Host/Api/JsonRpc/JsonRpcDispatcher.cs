using System.Buffers;
using System.Diagnostics;
using System.Runtime.InteropServices;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Telemetry;
using Hyperspace.Libp2p;
using Microsoft.Extensions.Logging;
using TraceActivity = System.Diagnostics.Activity;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>
/// Dispatches JSON-RPC 2.0 messages (jsonrpc.org/specification): single calls, notifications and batches. Parameters must be passed by name. The dispatcher
/// does not handle transport or authentication, and does not implement any methods itself.
/// </summary>
internal sealed partial class JsonRpcDispatcher(IEnumerable<ApiMethod> methods, ILogger<JsonRpcDispatcher> logger, PeerOptions? options = null)
{
    private const int MaxDepth = 64;
    private const int MaxEchoedNameLength = 128;
    private static readonly JsonDocumentOptions ReadOptions = new() { MaxDepth = MaxDepth, AllowDuplicateProperties = false };

    private readonly Dictionary<string, ApiMethod> _methods = methods.ToDictionary(m => m.Name, StringComparer.Ordinal);
    private readonly DatabaseAvailability? _database = options?.Database?.Status.Availability;

    public IReadOnlyCollection<ApiMethod> Methods => _methods.Values;

    /// <summary>Handles a request and returns the response as one line of UTF-8 JSON, or null if the request contains only notifications.</summary>
    public async Task<byte[]?> DispatchAsync(ReadOnlyMemory<byte> utf8, INotificationSink? client, CancellationToken cancellationToken)
    {
        using var buffer = new PooledBuffer();
        var reply = await DispatchAsync(utf8, client, buffer, cancellationToken);
        return reply.IsEmpty ? null : reply.ToArray();
    }

    /// <summary>Handles a request with an empty buffer. The response is valid as long as that buffer, and is empty for notifications.</summary>
    public async Task<ReadOnlyMemory<byte>> DispatchAsync(
        ReadOnlyMemory<byte> utf8,
        INotificationSink? client,
        PooledBuffer buffer,
        CancellationToken cancellationToken
    )
    {
        JsonDocument document;
        try
        {
            document = StrictJson.Parse(utf8, ReadOptions);
        }
        catch (JsonException)
        {
            return ErrorReply(
                null,
                new JsonRpcException(
                    JsonRpcException.ParseError,
                    $"Invalid request body: expected UTF-8 JSON with at most {MaxDepth} levels of nesting, no duplicate property names "
                        + "and no unpaired surrogates. Send a JSON-RPC 2.0 request object."
                )
            );
        }

        using (document)
        {
            var root = document.RootElement;
            if (root.ValueKind != JsonValueKind.Array)
            {
                return await CallAsync(root, client, buffer, cancellationToken);
            }

            // The remote listener limits requests, which a batch would multiply.
            if (RequestScope.Caller.IsRemote)
            {
                return ErrorReply(
                    null,
                    new JsonRpcException(JsonRpcException.InvalidRequest, "A remote token cannot send a batch. Send one call per request.")
                );
            }

            var count = root.GetArrayLength();
            if (count is 0 or > ApiLimits.MaxBatchCalls)
            {
                return ErrorReply(
                    null,
                    new JsonRpcException(
                        JsonRpcException.InvalidRequest,
                        $"A batch must contain 1 to {ApiLimits.MaxBatchCalls} calls, but this batch contains {count}."
                    )
                );
            }

            // The calls start in order, which keeps the order of imported notes and lessons.
            var replies = await Task.WhenAll(root.EnumerateArray().Select(call => CallInBatchAsync(call, client, cancellationToken)).ToList());
            return BatchReply(replies.Where(reply => reply.Length > 0));
        }
    }

    private static byte[] BatchReply(IEnumerable<byte[]> replies)
    {
        var text = new List<byte>();
        foreach (var reply in replies)
        {
            text.AddRange(text.Count == 0 ? "["u8 : ","u8);
            text.AddRange(reply);
        }

        return text.Count == 0 ? [] : [.. text, (byte)']'];
    }

    /// <summary>Returns an error response as UTF-8 JSON.</summary>
    public static byte[] ErrorReply(JsonElement? id, JsonRpcException error) =>
        [.. "{\"jsonrpc\":\"2.0\",\"error\":"u8, .. JsonSerializer.SerializeToUtf8Bytes(error.ToJson(), JsonText.Plain), .. EndReply(id)];

    private static byte[] EndReply(JsonElement? id)
    {
        var idJson = id is { } given ? JsonMarshal.GetRawUtf8Value(given) : "null"u8;
        return [.. ",\"id\":"u8, .. idJson, .. "}"u8];
    }

    private async Task<byte[]> CallInBatchAsync(JsonElement call, INotificationSink? client, CancellationToken cancellationToken)
    {
        using var buffer = new PooledBuffer();
        return (await CallAsync(call, client, buffer, cancellationToken)).ToArray();
    }

    private async Task<ReadOnlyMemory<byte>> CallAsync(JsonElement call, INotificationSink? client, PooledBuffer buffer, CancellationToken cancellationToken)
    {
        var isNotification = call.ValueKind == JsonValueKind.Object && !call.TryGetProperty("id", out _);
        JsonElement? id = null;
        try
        {
            id = ReadId(call);
            var (method, parameters) = ParseCall(call);
            SetSpanName(TraceActivity.Current, method.Name);
            using var trace = ContinueTrace(parameters, method.Name);
            RequestScope.Begin(method, parameters);
            _database?.Admit(method);
            buffer.Write("{\"jsonrpc\":\"2.0\",\"result\":"u8);
            await method.CallAsync(parameters, client, buffer, cancellationToken);
            if (RequestScope.Notice is { } notice)
            {
                buffer.Write(",\"notice\":"u8);
                buffer.Write(JsonSerializer.SerializeToUtf8Bytes(notice, JsonText.Plain));
            }

            buffer.Write(EndReply(id));
            return isNotification ? default : buffer.Written;
        }
        catch (JsonRpcException e)
        {
            var error = await _database.ExplainAsync(e);
            return isNotification && e.Code != JsonRpcException.InvalidRequest ? [] : ErrorReply(id, error);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            throw;
        }
        catch (Exception e)
        {
            // Last-resort handler. Log the full exception, but return no internal details to the client.
            LogUnhandledException(e);
            var (message, code) =
                e is System.Data.Common.DbException
                    ? ("The peer's storage failed. Check the free disk space and the peer's log, then retry.", ErrorCodes.JournalFailed)
                    : ("Internal error. See the peer's log for details.", ErrorCodes.Internal);
            var error = await _database.ExplainAsync(new(JsonRpcException.InternalError, message, code));
            return isNotification ? [] : ErrorReply(id, error);
        }
    }

    /// <summary>
    /// Sets the name of the request's tracing span to the JSON-RPC method name. The URL would be a useless name, because all calls share the same URL.
    /// </summary>
    private static void SetSpanName(TraceActivity? request, string method)
    {
        if (request is { IsAllDataRequested: true, Source.Name: RequestTraces.Name })
        {
            request.DisplayName = method;
            request.SetTag("rpc.system.name", "jsonrpc").SetTag("rpc.method", method);
        }
    }

    /// <summary>
    /// Continues the distributed trace that a call specifies in its <c>_meta</c> parameter, following the MCP convention. The <c>traceparent</c> HTTP header is
    /// not enough, because one WebSocket can stay open for days and carry calls from many traces.
    /// </summary>
    private static TraceActivity? ContinueTrace(JsonElement parameters, string method)
    {
        var trace = parameters.FindMember(RequestReader.Meta) is { ValueKind: JsonValueKind.Object } meta
            ? TraceContext.Continue(meta.FindString(TraceContext.Field), method)
            : null;
        return trace?.SetTag("rpc.system.name", "jsonrpc").SetTag("rpc.method", method);
    }

    private static JsonElement? ReadId(JsonElement call)
    {
        if (call.ValueKind != JsonValueKind.Object || !call.TryGetProperty("id", out var id))
        {
            return null;
        }

        return id.ValueKind is JsonValueKind.String or JsonValueKind.Number or JsonValueKind.Null
            ? id
            : throw new JsonRpcException(JsonRpcException.InvalidRequest, "'id' must be a string or a number.");
    }

    private (ApiMethod Method, JsonElement Parameters) ParseCall(JsonElement call)
    {
        if (
            call.ValueKind != JsonValueKind.Object
            || !call.TryGetProperty("jsonrpc", out var version)
            || version.ValueKind != JsonValueKind.String
            || version.GetString() != "2.0"
            || !call.TryGetProperty("method", out var name)
            || name.ValueKind != JsonValueKind.String
        )
        {
            throw new JsonRpcException(
                JsonRpcException.InvalidRequest,
                "Invalid request: expected an object with \"jsonrpc\":\"2.0\" and a string \"method\"."
            );
        }

        var text = name.GetString()!;
        if (!_methods.TryGetValue(text, out var method))
        {
            throw new JsonRpcException(
                JsonRpcException.MethodNotFound,
                $"Unknown method '{(text.Length <= MaxEchoedNameLength ? text : "…")}'. Call rpc.discover to list the methods."
            );
        }

        return (method, ReadParameters(call));
    }

    private static JsonElement ReadParameters(JsonElement call)
    {
        var hasParameters = call.TryGetProperty("params", out var parameters);
        if (!hasParameters && call.EnumerateObject().Select(p => p.Name).FirstOrDefault(IsMisspelledParams) is { } misspelled)
        {
            throw new JsonRpcException(JsonRpcException.InvalidRequest, NameSuggestions.Validate([misspelled], ["params"], "member")!);
        }

        var isEmptyArray = parameters.ValueKind == JsonValueKind.Array && parameters.GetArrayLength() == 0;
        if (isEmptyArray || parameters.ValueKind is JsonValueKind.Undefined or JsonValueKind.Null or JsonValueKind.Object)
        {
            return parameters;
        }

        throw JsonRpcException.BadParams("\"params\" must be an object. Positional parameters are not supported.");
    }

    // JSON-RPC allows extra members, but ignoring a misspelled "params" would call the method without parameters.
    private static bool IsMisspelledParams(string member) =>
        member is not ("jsonrpc" or "method" or "id") && NameSuggestions.FindClosest(member, ["params"]) is not null;

    [LoggerMessage(EventId = 4001, Level = LogLevel.Error, Message = "Unhandled exception in a local API method.")]
    private partial void LogUnhandledException(Exception exception);
}
