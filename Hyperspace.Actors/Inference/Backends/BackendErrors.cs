using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Inference.Backends;

/// <summary>Converts a model server's errors to errors for the buyer.</summary>
internal static partial class BackendErrors
{
    private const int MaxMessageLength = 1000;

    /// <summary>The error for a server that cannot be reached, or whose connection or output broke.</summary>
    public static ModelError Broken { get; } =
        ModelError.Unavailable("The seller's model server is unreachable, or its response was interrupted. Retry the request.");

    /// <summary>
    /// Converts an error response. A fault of the request keeps its status and reason. Any other fault is the seller's, and discloses nothing.
    /// </summary>
    public static ModelError From(int status, JsonElement body, BackendAddress address)
    {
        var error = body.At("error");
        var reason = error.Text() ?? error.At("message").Text() ?? body.At("message").Text() ?? $"The model server returned status {status}.";
        reason = Conceal(reason, address);
        return status switch
        {
            not (401 or 403) when TooLong().IsMatch(reason) => new(400, ModelError.ContextLengthExceeded, reason),
            500 when reason.StartsWith("image input is not supported", StringComparison.Ordinal) => ModelError.Invalid(
                "The model does not accept images. Remove them, or choose another model."
            ),
            500 when reason.StartsWith("Context size has been exceeded", StringComparison.Ordinal) => ModelError.Unavailable(
                "The server's context size has been exceeded by concurrent requests. Retry the request."
            ),
            400 or 413 or 422 or 501 => new(status == 501 ? 400 : status, Conceal(error.At("code").Text() ?? "invalid_params", address), reason),
            404 => new(404, "model_not_found", reason),
            429 => new(429, "rate_limited", reason),
            _ => ModelError.Unavailable($"The seller's model server failed with status {status}."),
        };
    }

    private static string Conceal(string text, BackendAddress address)
    {
        text = address.ApiKey is { Length: > 0 } key ? text.Replace(key, "***", StringComparison.Ordinal) : text;
        return Truncation.ToLength(text.Replace(address.Url.Authority, "the backend", StringComparison.OrdinalIgnoreCase), MaxMessageLength);
    }

    [GeneratedRegex("exceeds the (available )?context|maximum context length|too large to process", RegexOptions.IgnoreCase)]
    private static partial Regex TooLong();
}
