using System.Text.Json;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Common;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Hyperspace.Host.Endpoints.Inference;

/// <summary>Reads the body of a model request. Each method throws <see cref="ModelRequestException"/> if the body is invalid.</summary>
internal static class ModelRequestBody
{
    public static async Task<ReadOnlyMemory<byte>> ReadAsync(HttpContext context, int maxBytes, CancellationToken cancellationToken)
    {
        context.Features.GetRequiredFeature<IHttpMaxRequestBodySizeFeature>().MaxRequestBodySize = maxBytes + RequestBody.MaxDiscardedBytes;
        var (body, status) = await RequestBody.ReadAsync(context.Request, maxBytes, cancellationToken);
        return body?.GetBuffer().AsMemory(0, (int)body.Length)
            ?? throw new ModelRequestException(
                (int)status == StatusCodes.Status413PayloadTooLarge
                    ? new ModelError((int)status, "too_large", $"The request body exceeds {maxBytes} bytes. Send fewer or smaller images.")
                    : new ModelError((int)status, "invalid_params", "The request body was not received completely. Retry the request.")
            );
    }

    /// <summary>Parses a JSON object.</summary>
    public static JsonDocument Parse(ReadOnlyMemory<byte> body)
    {
        try
        {
            if (!body.Span.TrimStart(" \t\r\n"u8).StartsWith("{"u8))
            {
                throw ModelRequestException.Invalid("Invalid request body: expected a JSON object.");
            }

            return StrictJson.Parse(body, new JsonDocumentOptions { AllowDuplicateProperties = false });
        }
        catch (JsonException e)
        {
            throw ModelRequestException.Invalid($"The request body is not valid JSON: {e.Message}");
        }
    }
}
