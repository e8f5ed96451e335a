using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.Inference;

/// <summary>Reads requests and writes responses of OpenAI's embeddings API.</summary>
internal static class EmbeddingsFormat
{
    /// <summary>Returns the request, and whether the client asked for base64 instead of numbers.</summary>
    /// <exception cref="ModelRequestException">The request is invalid.</exception>
    public static (EmbeddingRequest Request, bool IsBase64) Read(JsonElement body)
    {
        List<string> inputs = body.FindString("input") is { } text
            ? [text]
            : [.. body.FindMember("input").EnumerateItems().Select(item => item.ValueKind == JsonValueKind.String ? item.GetString()! : "")];
        if (inputs.Count == 0 || inputs.Contains(""))
        {
            throw ModelRequestException.Invalid("Invalid input: expected one or more non-empty strings. Token IDs are specific to a model, so send text.");
        }

        int? dimensions = body.FindMember("dimensions") switch
        {
            null or { ValueKind: JsonValueKind.Null } => null,
            { ValueKind: JsonValueKind.Number } number when number.TryGetInt32(out var value) && value > 0 => value,
            _ => throw ModelRequestException.Invalid("Invalid dimensions: expected a positive integer."),
        };
        return body.FindString("encoding_format") is var encoding and (null or "float" or "base64")
            ? (new EmbeddingRequest(ChatRequestBuilder.RequireString(body, "model"), inputs, dimensions), encoding == "base64")
            : throw ModelRequestException.Invalid("Invalid encoding_format: expected float or base64.");
    }

    /// <summary>Returns the response. Base64 encodes a vector's 32-bit floats in little-endian order, which every supported platform uses.</summary>
    public static JsonObject CreateResponse(EmbeddingResult.Completed result, bool isBase64) =>
        new()
        {
            ["object"] = "list",
            ["model"] = result.Model,
            ["data"] = new JsonArray([
                .. result.Vectors.Select(
                    (vector, index) =>
                        new JsonObject
                        {
                            ["object"] = "embedding",
                            ["index"] = index,
                            ["embedding"] = isBase64
                                ? Convert.ToBase64String(MemoryMarshal.AsBytes(vector.AsSpan()))
                                : JsonSerializer.SerializeToNode(vector, JsonText.Plain),
                        }
                ),
            ]),
            ["usage"] = new JsonObject
            {
                ["prompt_tokens"] = result.InputTokens,
                ["total_tokens"] = result.InputTokens,
                ["cost"] = ChatEncoder.ToUsdc(result.CostMicro),
            },
        };
}
