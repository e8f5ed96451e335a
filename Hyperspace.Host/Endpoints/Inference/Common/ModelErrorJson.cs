using System.Text.Json.Nodes;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Host.Endpoints.Inference.Common;

/// <summary>Converts errors to the JSON of OpenAI's and Anthropic's APIs.</summary>
internal static class ModelErrorJson
{
    // Claude Code compacts its history when it finds this phrase.
    private const string TooLong = "prompt is too long";

    /// <summary>Returns <c>{ error: { message, type, param, code } }</c>.</summary>
    public static JsonObject ToOpenAiJson(this ModelError error) =>
        new()
        {
            ["error"] = new JsonObject
            {
                ["message"] = error.Message,
                ["type"] = error.Status switch
                {
                    402 => "insufficient_quota",
                    429 => "rate_limit_error",
                    >= 500 => "server_error",
                    _ => "invalid_request_error",
                },
                ["param"] = null,
                ["code"] = error.Code,
            },
        };

    /// <summary>Returns <c>{ type: "error", error: { type, message, details } }</c>.</summary>
    public static JsonObject ToAnthropicJson(this ModelError error) =>
        new()
        {
            ["type"] = "error",
            ["error"] = new JsonObject
            {
                ["type"] = error.Status switch
                {
                    401 => "authentication_error",
                    402 => "billing_error",
                    403 => "permission_error",
                    404 => "not_found_error",
                    413 => "request_too_large",
                    429 => "rate_limit_error",
                    >= 500 => "api_error",
                    _ => "invalid_request_error",
                },
                ["message"] =
                    error.Code == ModelError.ContextLengthExceeded && !error.Message.StartsWith(TooLong, StringComparison.Ordinal)
                        ? $"{TooLong}: {error.Message}"
                        : error.Message,
                ["details"] = new JsonObject { ["error_code"] = error.Code },
            },
        };
}
