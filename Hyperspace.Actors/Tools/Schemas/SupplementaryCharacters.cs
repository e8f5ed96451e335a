using System.Globalization;
using System.Text;

namespace Hyperspace.Actors.Tools.Schemas;

/// <summary>
/// Lets a .NET regular expression match characters above U+FFFF, such as emoji and rare Chinese characters. A JSON Schema pattern treats such a character as
/// one letter or symbol, but .NET matches its two surrogates separately.
/// </summary>
internal static class SupplementaryCharacters
{
    // One character of each Unicode category. The range starts with rare scripts, which patterns are unlikely to list.
    private static readonly Dictionary<UnicodeCategory, char> Substitutes = Enumerable
        .Range(0x2C00, 0x10000 - 0x2C00)
        .Select(code => (char)code)
        .DistinctBy(char.GetUnicodeCategory)
        .ToDictionary(char.GetUnicodeCategory);

    /// <summary>Replaces each character above U+FFFF with a 16-bit character of the same category. Returns null if the string has no such character.</summary>
    public static string? Substitute(string value)
    {
        if (!value.AsSpan().ContainsAnyInRange('\uD800', '\uDFFF'))
        {
            return null;
        }

        return string.Concat(value.EnumerateRunes().Select(ToBasicPlane));
    }

    private static char ToBasicPlane(Rune rune)
    {
        if (rune.IsBmp)
        {
            return (char)rune.Value;
        }

        return Substitutes.GetValueOrDefault(Rune.GetUnicodeCategory(rune), '\uFFFD');
    }
}
