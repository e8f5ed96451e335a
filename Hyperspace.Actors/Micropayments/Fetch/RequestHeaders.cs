using System.Collections.Frozen;
using Hyperspace.Actors.Micropayments.X402;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>Validates the headers that a caller sets on a paid fetch.</summary>
internal static class RequestHeaders
{
    private const int MaxHeaders = 64;
    private const int MaxCharacters = 8 * 1024;

    private static readonly FrozenSet<string> Reserved = new[]
    {
        "Host",
        "Connection",
        "Content-Length",
        "Transfer-Encoding",
        "Trailer",
        "TE",
        "Upgrade",
        "Expect",
        "Keep-Alive",
        "Proxy-Connection",
        "Proxy-Authorization",
        "Accept-Payment",
        "Idempotency-Key",
        X402Headers.Signature,
        X402Headers.Required,
        X402Headers.Response,
        "Payment-Receipt",
        "X-PAYMENT",
    }.ToFrozenSet(StringComparer.OrdinalIgnoreCase);

    /// <summary>
    /// Returns whether callers are forbidden to set a header. A header is forbidden if its name is invalid, or if it is reserved for connection management or
    /// payments.
    /// </summary>
    public static bool IsReserved(string name) =>
        Reserved.Contains(name) || name.Length is 0 or > 128 || !name.All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_' or '.');

    /// <summary>Returns an error message if the headers are not allowed, or null if they are valid.</summary>
    public static string? Validate(IReadOnlyDictionary<string, string> headers)
    {
        if (headers.Count > MaxHeaders || headers.Sum(h => h.Key.Length + h.Value.Length) > MaxCharacters)
        {
            return $"A request can have at most {MaxHeaders} headers, with a total of {MaxCharacters} characters.";
        }

        if (headers.Keys.FirstOrDefault(IsReserved) is { } reserved)
        {
            return $"The header '{PaymentOffer.Truncate(reserved)}' is reserved or has an invalid name.";
        }

        if (headers.Values.Any(v => v.Any(char.IsControl)))
        {
            return "Header values must not contain control characters.";
        }

        return null;
    }
}
