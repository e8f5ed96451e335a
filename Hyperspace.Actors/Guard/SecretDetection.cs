using System.Globalization;
using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Guard;

/// <summary>
/// Detects credentials, keys, seed phrases and payment card numbers. Unlike <see cref="Redaction"/>, this class ignores personal data such as email
/// addresses, because many tools need that data as an argument.
/// </summary>
internal static partial class SecretDetection
{
    /// <summary>Scans JSON text for a secret. Returns its kind, such as <c>api-key</c>, or null if no secret is recognized.</summary>
    public static string? FindKindInJson(string json) =>
        // An escape sequence can split a secret, or hide the word boundary before it, as in "\nsk-…".
        FindKind(json) ?? (json.Contains('\\', StringComparison.Ordinal) ? FindKind(EscapeSequence().Replace(json, Unescape)) : null);

    private static string? FindKind(string text) =>
        Redaction.Scan(text).CountsByKind.Keys.FirstOrDefault(kind => kind is not ("email" or "user" or "phone" or "iban" or "private-address"));

    private static string Unescape(Match escape) =>
        escape.ValueSpan[1] switch
        {
            'u' => ((char)int.Parse(escape.ValueSpan[2..], NumberStyles.HexNumber, CultureInfo.InvariantCulture)).ToString(),
            'b' or 'f' or 'n' or 'r' => "\n",
            't' => "\t",
            var literal => literal.ToString(),
        };

    [GeneratedRegex("""\\(?:u[0-9a-fA-F]{4}|[bfnrt"/\\])""")]
    private static partial Regex EscapeSequence();
}
