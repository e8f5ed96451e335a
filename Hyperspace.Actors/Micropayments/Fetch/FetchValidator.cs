using System.Text;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>Validates fetch commands.</summary>
internal static class FetchValidator
{
    private const int MaxUrlLength = 4096;
    private const int MaxBodyBytes = 1024 * 1024;
    private const int MaxKeyLength = 64;
    private static readonly TimeSpan MaxTimeout = TimeSpan.FromMinutes(10);
    private static readonly string[] Methods = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"];

    /// <summary>Validates a fetch command and returns either the HTTP request or a refusal.</summary>
    public static (HttpCall? Call, Refusal? Refusal) Validate(FetchCommands.Fetch command)
    {
        var error =
            !Uri.TryCreate(command.Url, UriKind.Absolute, out var url)
            || command.Url.Length > MaxUrlLength
            || (url.Scheme != Uri.UriSchemeHttp && url.Scheme != Uri.UriSchemeHttps)
                ? $"The url must start with http:// or https:// and be at most {MaxUrlLength} characters long."
            : url.UserInfo.Length > 0 ? "The url must not contain user information. Send credentials in a header."
            : url.Authority.Length > 200 ? "The url's host is too long."
            : !Methods.Contains(command.Method) ? $"The method must be one of {string.Join(", ", Methods)}."
            : RequestHeaders.Validate(command.Headers) is { } headers ? headers
            : command is { Body: not null, Method: "GET" or "HEAD" } ? "A GET or HEAD request cannot have a body."
            : command.Body is not null && Encoding.UTF8.GetByteCount(command.Body) > MaxBodyBytes ? $"The body must be at most {MaxBodyBytes} bytes."
            : !IsValidKey(command.IdempotencyKey)
                ? $"Invalid idempotency key: expected 1 to {MaxKeyLength} letters (A–Z, a–z), digits, periods, underscores or hyphens."
            : command.Timeout <= TimeSpan.Zero || command.Timeout > MaxTimeout ? $"timeoutMs must be from 1 to {MaxTimeout.TotalMilliseconds:0}."
            : null;
        return error is null
            ? (new HttpCall(url!, command.Method, command.Headers, command.Body is null ? null : Encoding.UTF8.GetBytes(command.Body)), null)
            : (null, new Refusal(ErrorCodes.InvalidParams, error));
    }

    private static bool IsValidKey(string key) => key.Length is > 0 and <= MaxKeyLength && key.All(c => char.IsAsciiLetterOrDigit(c) || c is '.' or '_' or '-');
}
