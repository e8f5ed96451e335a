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
        Uri.TryCreate(command.Url, UriKind.Absolute, out var url);
        var error = ValidateUrl(url, command.Url.Length) ?? ValidateRequest(command);
        if (error is not null)
        {
            return (null, new Refusal(ErrorCodes.InvalidParams, error));
        }

        var body = command.Body is null ? null : Encoding.UTF8.GetBytes(command.Body);
        return (new HttpCall(url!, command.Method, command.Headers, body, command.BodyFile), null);
    }

    private static string? ValidateUrl(Uri? url, int length)
    {
        if (url is null || length > MaxUrlLength || (url.Scheme != Uri.UriSchemeHttp && url.Scheme != Uri.UriSchemeHttps))
        {
            return $"The url must start with http:// or https:// and be at most {MaxUrlLength} characters long.";
        }

        if (url.UserInfo.Length > 0)
        {
            return "The url must not contain user information. Send credentials in a header.";
        }

        return url.Authority.Length > 200 ? "The url's host is too long." : null;
    }

    private static string? ValidateRequest(FetchCommands.Fetch command)
    {
        if (!Methods.Contains(command.Method))
        {
            return $"The method must be one of {string.Join(", ", Methods)}.";
        }

        if (RequestHeaders.Validate(command.Headers) is { } invalidHeader)
        {
            return invalidHeader;
        }

        if (command is ({ Body: not null } or { BodyFile: not null }) and { Method: "GET" or "HEAD" })
        {
            return "A GET or HEAD request cannot have a body.";
        }

        if (command.Body is not null && Encoding.UTF8.GetByteCount(command.Body) > MaxBodyBytes)
        {
            return $"The body must be at most {MaxBodyBytes} bytes. Send a larger one as a file.";
        }

        if (!IsValidKey(command.IdempotencyKey))
        {
            return $"Invalid idempotency key: expected 1 to {MaxKeyLength} letters (A–Z, a–z), digits, periods, underscores or hyphens.";
        }

        if (command.Timeout <= TimeSpan.Zero || command.Timeout > MaxTimeout)
        {
            return $"timeoutMs must be from 1 to {MaxTimeout.TotalMilliseconds:0}.";
        }

        return null;
    }

    private static bool IsValidKey(string key) => key.Length is > 0 and <= MaxKeyLength && key.All(IsKeyCharacter);

    private static bool IsKeyCharacter(char c) => char.IsAsciiLetterOrDigit(c) || c is '.' or '_' or '-';
}
