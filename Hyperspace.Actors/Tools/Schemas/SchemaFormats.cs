using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace Hyperspace.Actors.Tools.Schemas;

/// <summary>Validates strings against JSON Schema formats. Unknown formats accept any value.</summary>
internal static class SchemaFormats
{
    private const int DateLength = 10; // 2026-01-31
    private const int TimeLength = 8; // 23:59:59
    private const int MinDateTimeLength = 20; // 2026-01-31T23:59:59Z
    private const int MaxHostnameLength = 253;

    public static bool IsValid(string format, string value) =>
        format switch
        {
            "date-time" => IsDateTime(value),
            "date" => DateOnly.TryParseExact(value, "yyyy-MM-dd", CultureInfo.InvariantCulture, DateTimeStyles.None, out _),
            "time" => value.Length >= TimeLength && TimeOnly.TryParse(value[..TimeLength], CultureInfo.InvariantCulture, out _),
            "email" => IsEmail(value),
            "uri" or "iri" => Uri.TryCreate(value, UriKind.Absolute, out _) && value.Contains(':', StringComparison.Ordinal),
            "uuid" => Guid.TryParseExact(value, "D", out _),
            "ipv4" => value.Count(c => c == '.') == 3 && IsAddress(value, AddressFamily.InterNetwork),
            "ipv6" => IsAddress(value, AddressFamily.InterNetworkV6),
            "hostname" => value.Length is > 0 and <= MaxHostnameLength && Uri.CheckHostName(value) is UriHostNameType.Dns or UriHostNameType.IPv4,
            _ => true,
        };

    private static bool IsDateTime(string value)
    {
        if (value.Length < MinDateTimeLength)
        {
            return false;
        }

        var hasSeparator = value[DateLength] is 'T' or 't' or ' ';
        var hasOffset = value[^1] is 'Z' or 'z' || value.LastIndexOfAny(['+', '-']) > DateLength;
        return hasSeparator && hasOffset && DateTimeOffset.TryParse(value, CultureInfo.InvariantCulture, DateTimeStyles.None, out _);
    }

    private static bool IsEmail(string value)
    {
        var at = value.IndexOf('@', StringComparison.Ordinal);
        return at > 0 && at < value.Length - 1 && !value.Contains(' ', StringComparison.Ordinal);
    }

    private static bool IsAddress(string value, AddressFamily family) => IPAddress.TryParse(value, out var address) && address.AddressFamily == family;
}
