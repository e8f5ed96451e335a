using System.Text.Json;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Common;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Hyperspace.Host.Endpoints.Inference.Common;

/// <summary>Reads the body of a model request. Each method throws <see cref="ModelRequestException"/> if the body is invalid.</summary>
internal static class ModelRequestBody
{
    public static async Task<ReadOnlyMemory<byte>> ReadAsync(HttpContext context, int maxBytes, CancellationToken cancellationToken)
    {
        context.Features.GetRequiredFeature<IHttpMaxRequestBodySizeFeature>().MaxRequestBodySize = maxBytes + RequestBody.MaxDiscardedBytes;
        var (body, status) = await RequestBody.ReadAsync(context.Request, maxBytes, cancellationToken);
        return body?.GetBuffer().AsMemory(0, (int)body.Length) ?? throw Reject((int)status, maxBytes);
    }

    public static ModelRequestException Reject(int status, int maxBytes) =>
        new(
            status == StatusCodes.Status413PayloadTooLarge
                ? new ModelError(status, "too_large", $"The request body exceeds {maxBytes} bytes. Send fewer or smaller images.")
                : new ModelError(status, "invalid_params", "The request body was not received completely. Retry the request.")
        );

    /// <summary>Parses a JSON object. The strings and the depth of a request that may be forwarded are left to its provider.</summary>
    public static JsonDocument Parse(ReadOnlyMemory<byte> body, bool mayForward = false)
    {
        try
        {
            if (!body.Span.TrimStart(" \t\r\n"u8).StartsWith("{"u8))
            {
                throw ModelRequestException.Invalid("Invalid request body: expected a JSON object.");
            }

            // The peer and a server could read different values of a repeated field.
            var options = new JsonDocumentOptions { AllowDuplicateProperties = false };
            return mayForward && System.Text.Unicode.Utf8.IsValid(body.Span) ? ModelJson.Parse(body, options) : StrictJson.Parse(body, options);
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException)
        {
            throw ModelRequestException.Invalid($"The request body is not valid JSON: {e.Message}");
        }
    }
}
