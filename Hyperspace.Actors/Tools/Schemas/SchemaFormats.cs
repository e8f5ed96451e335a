using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace Hyperspace.Actors.Tools.Schemas;

/// <summary>Validates strings against JSON Schema formats. Unknown formats accept any value.</summary>
internal static class SchemaFormats
{
    public static bool IsValid(string format, string value) =>
        format switch
        {
            "date-time" => IsDateTime(value),
            "date" => DateOnly.TryParseExact(value, "yyyy-MM-dd", CultureInfo.InvariantCulture, DateTimeStyles.None, out _),
            "time" => value.Length >= 8 && TimeOnly.TryParse(value[..8], CultureInfo.InvariantCulture, out _),
            "email" => IsEmail(value),
            "uri" or "iri" => Uri.TryCreate(value, UriKind.Absolute, out _) && value.Contains(':', StringComparison.Ordinal),
            "uuid" => Guid.TryParseExact(value, "D", out _),
            "ipv4" => value.Count(c => c == '.') == 3 && IsAddress(value, AddressFamily.InterNetwork),
            "ipv6" => IsAddress(value, AddressFamily.InterNetworkV6),
            "hostname" => value.Length is > 0 and <= 253 && Uri.CheckHostName(value) is UriHostNameType.Dns or UriHostNameType.IPv4,
            _ => true,
        };

    private static bool IsDateTime(string value) =>
        value.Length >= 20
        && value[10] is 'T' or 't' or ' '
        && DateTimeOffset.TryParse(value, CultureInfo.InvariantCulture, DateTimeStyles.None, out _)
        && (value[^1] is 'Z' or 'z' || value.LastIndexOfAny(['+', '-']) > 10);

    private static bool IsEmail(string value)
    {
        var at = value.IndexOf('@', StringComparison.Ordinal);
        return at > 0 && at < value.Length - 1 && !value.Contains(' ', StringComparison.Ordinal);
    }

    private static bool IsAddress(string value, AddressFamily family) => IPAddress.TryParse(value, out var address) && address.AddressFamily == family;
}
