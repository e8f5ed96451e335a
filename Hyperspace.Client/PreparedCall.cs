using System.Reflection;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Hyperspace.Client.Api;

namespace Hyperspace.Client;

/// <summary>A request as a JSON-RPC message for any transport. A missing idempotency key is generated, so that every attempt has the same key.</summary>
internal sealed class PreparedCall
{
    private static readonly JsonSerializerOptions JsonOptions = new(ApiJson.Options) { DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull };

    /// <exception cref="ArgumentException">The request is not a record of the API.</exception>
    public PreparedCall(IRequest request)
    {
        ArgumentNullException.ThrowIfNull(request);
        var type = request.GetType();
        Method = type.GetCustomAttribute<MethodAttribute>()?.Name ?? throw new ArgumentException($"{type.Name} has no [Method] attribute.", nameof(request));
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
        IsRepeatable = key is not null || type.IsDefined(typeof(RepeatableAttribute));
        var call = new JsonObject
        {
            ["jsonrpc"] = "2.0",
            ["id"] = 1,
            ["method"] = Method,
            ["params"] = parameters,
        };
        Json = JsonSerializer.SerializeToUtf8Bytes(call, ApiJson.Options);
    }

    public string Method { get; }

    /// <summary>The idempotency key, or null if the method has none.</summary>
    public string? Key { get; }

    /// <summary>The message, in UTF-8.</summary>
    public byte[] Json { get; }

    /// <summary>Whether a second attempt can neither repeat the work nor pay again.</summary>
    public bool IsRepeatable { get; }

    /// <summary>Creates the key of a tool call. Its prefix shows that the caller did not choose the key, so the peer refunds a lost result.</summary>
    public static string NewCallKey() => $"sdk-auto-{Guid.CreateVersion7():N}";

    /// <summary>Returns the result of a JSON-RPC response.</summary>
    /// <exception cref="HyperspaceException">The response is an error.</exception>
    public static JsonNode? GetResult(JsonNode response) =>
        response["error"] is { } error
            ? throw new HyperspaceException(error["message"]!.GetValue<string>(), error["data"]?["code"]?.GetValue<string>())
            : response["result"];

    private static string? GetIdempotencyKeyName(Type request) =>
        request.GetConstructors().SelectMany(c => c.GetParameters()).FirstOrDefault(p => p.IsDefined(typeof(IdempotencyKeyAttribute)))?.Name is { } name
            ? JsonNamingPolicy.CamelCase.ConvertName(name)
            : null;
}
