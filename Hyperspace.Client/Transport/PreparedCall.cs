using System.Diagnostics;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Hyperspace.Client.Api;

namespace Hyperspace.Client.Transport;

/// <summary>A request as a JSON-RPC message for any transport. A missing idempotency key is generated, so that every attempt has the same key.</summary>
internal sealed class PreparedCall : IRetriedRequest
{
    /// <summary>The maximum size of a request on every transport, in bytes.</summary>
    public const int MaxBytes = 4 * 1024 * 1024;

    private const string GeneratedPrefix = "sdk-auto-";

    private static readonly JsonSerializerOptions JsonOptions = new(ApiJson.Options)
    {
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
        Converters = { new DataConverter() },
    };

    /// <exception cref="ArgumentException">The request is not a record of the API.</exception>
    public PreparedCall(IRequest request)
    {
        var type = request.GetType();
        Method = GetMethod(request);
        var parameters = JsonSerializer.SerializeToNode(request, type, JsonOptions)!.AsObject();
        if (request is SelfImprovingRecordTrajectory)
        {
            RunRequestTruncator.Fit(parameters);
        }

        var key = GetIdempotencyKeyName(type);
        if (key is not null && !parameters.ContainsKey(key))
        {
            parameters[key] = request is ToolInvoke ? NewCallKey() : Guid.CreateVersion7().ToString("N");
        }

        Key = key is null ? null : (string?)parameters[key];
        IsRepeatable = key is not null || request is RecursiveAnswer { Round: not null } || type.IsDefined(typeof(RepeatableAttribute));
        if (Activity.Current is { IdFormat: ActivityIdFormat.W3C } trace)
        {
            parameters["_meta"] = new JsonObject { ["traceparent"] = trace.Id };
        }

        var call = new JsonObject
        {
            ["jsonrpc"] = "2.0",
            ["id"] = 1,
            ["method"] = Method,
            ["params"] = parameters,
        };
        Json = JsonSerializer.SerializeToUtf8Bytes(call, ApiJson.Options);

        // The peer closes the connection on a larger request, which would look like an outage.
        if (Json.Length > MaxBytes)
        {
            throw new HyperspaceException($"The request has {Json.Length} bytes; the maximum is {MaxBytes}. Upload the data as a file.", "TOO_LARGE");
        }
    }

    public string Method { get; }

    /// <summary>The idempotency key, or null if the method has none.</summary>
    public string? Key { get; }

    /// <summary>The message, in UTF-8.</summary>
    public byte[] Json { get; }

    /// <summary>Whether a second attempt can neither repeat the work nor pay again.</summary>
    public bool IsRepeatable { get; }

    public string LossAdvice =>
        $"{Method} may have taken effect. {(Key is null ? "Check its outcome before you retry." : $"Retry only with the idempotency key '{Key}'.")}";

    public bool CanRepeat(bool mayHaveRun) => IsRepeatable || !mayHaveRun;

    /// <exception cref="ArgumentException">The request is not a record of the API.</exception>
    public static string GetMethod(IRequest request) =>
        request.GetType().GetCustomAttribute<MethodAttribute>()?.Name
        ?? throw new ArgumentException($"{request.GetType().Name} has no [Method] attribute.", nameof(request));

    /// <summary>Creates the key of a tool call. Its prefix shows that the caller did not choose the key, so the peer refunds a lost result.</summary>
    public static string NewCallKey() => $"{GeneratedPrefix}{Guid.CreateVersion7():N}";

    /// <summary>Returns whether a key comes from <see cref="NewCallKey"/>.</summary>
    public static bool IsGenerated(string callKey) => callKey.StartsWith(GeneratedPrefix, StringComparison.Ordinal);

    /// <summary>Returns the result of a JSON-RPC response.</summary>
    /// <exception cref="HyperspaceException">The response is an error.</exception>
    /// <exception cref="NoResponseException">The peer is stopping, or its database is unavailable.</exception>
    public static JsonNode? GetResult(JsonNode response)
    {
        if (response["error"] is not { } error)
        {
            return response["result"];
        }

        var message = error["message"]!.GetValue<string>();
        var data = error["data"];
        if (data?["unavailable"] is not null)
        {
            throw new NoResponseException(data["unstarted"] is null ? AttemptFailure.Lost : AttemptFailure.Unreachable, message);
        }

        throw new HyperspaceException(message, (string?)data?["code"] ?? GetProtocolCode((int?)error["code"]));
    }

    private static string GetProtocolCode(int? number) =>
        number switch
        {
            -32700 or -32600 => "REFUSED",
            -32601 => "METHOD_NOT_FOUND",
            -32602 => "INVALID_PARAMS",
            _ => "INTERNAL",
        };

    private static string? GetIdempotencyKeyName(Type request) =>
        request.GetConstructors().SelectMany(c => c.GetParameters()).FirstOrDefault(p => p.IsDefined(typeof(IdempotencyKeyAttribute)))?.Name is { } name
            ? JsonNamingPolicy.CamelCase.ConvertName(name)
            : null;

    /// <summary>Writes the caller's data as a handler reads it: with its nulls, and with enums as strings.</summary>
    private sealed class DataConverter : JsonConverter<object>
    {
        public override object Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => JsonElement.ParseValue(ref reader);

        public override void Write(Utf8JsonWriter writer, object value, JsonSerializerOptions options) => ApiJson.From(value).WriteTo(writer);
    }
}
