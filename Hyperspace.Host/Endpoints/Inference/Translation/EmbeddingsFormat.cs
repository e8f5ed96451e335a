using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Inference.Common;

namespace Hyperspace.Host.Endpoints.Inference.Translation;

/// <summary>Reads requests and writes responses of OpenAI's embeddings API.</summary>
internal static class EmbeddingsFormat
{
    /// <summary>Returns the request, and whether the client asked for base64 instead of numbers.</summary>
    /// <exception cref="ModelRequestException">The request is invalid.</exception>
    public static (EmbeddingRequest Request, bool IsBase64) Read(JsonElement body)
    {
        var inputs = ReadInputs(body);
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
        var encoding = body.FindString("encoding_format");
        if (encoding is not (null or "float" or "base64"))
        {
            throw ModelRequestException.Invalid("Invalid encoding_format: expected float or base64.");
        }

        var model = ChatRequestBuilder.RequireString(body, "model");
        return (new EmbeddingRequest(model, inputs, dimensions), IsBase64: encoding == "base64");
    }

    /// <summary>Returns the response. Base64 encodes a vector's 32-bit floats in little-endian order, which every supported platform uses.</summary>
    public static JsonObject CreateResponse(EmbeddingResult.Completed result, bool isBase64) =>
        new()
        {
            ["object"] = "list",
            ["model"] = result.Model,
            ["data"] = new JsonArray([.. result.Vectors.Select((vector, index) => CreateEmbedding(vector, index, isBase64))]),
            ["usage"] = new JsonObject
            {
                ["prompt_tokens"] = result.InputTokens,
                ["total_tokens"] = result.InputTokens,
                ["cost"] = ChatEncoder.ToUsdc(result.CostMicro),
            },
        };

    private static List<string> ReadInputs(JsonElement body)
    {
        if (body.FindString("input") is { } text)
        {
            return [text];
        }

        var items = body.FindMember("input").EnumerateItems();
        return [.. items.Select(item => item.ValueKind == JsonValueKind.String ? item.GetString()! : "")];
    }

    private static JsonObject CreateEmbedding(float[] vector, int index, bool isBase64) =>
        new()
        {
            ["object"] = "embedding",
            ["index"] = index,
            ["embedding"] = isBase64 ? Convert.ToBase64String(MemoryMarshal.AsBytes(vector.AsSpan())) : JsonSerializer.SerializeToNode(vector, JsonText.Plain),
        };
}
