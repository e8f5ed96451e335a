using System.Globalization;

namespace Hyperspace.Host.Common;

/// <summary>Parses and formats sizes with decimal units, such as 50MB.</summary>
internal static class ByteSize
{
    private const double MinBytes = 1e3;
    private const double MaxBytes = 1e15;

    private static readonly (string Name, long Bytes)[] Units = [("TB", 1_000_000_000_000), ("GB", 1_000_000_000), ("MB", 1_000_000), ("kB", 1_000)];

    /// <summary>Formats a size in the largest unit that fits, with at most one decimal.</summary>
    public static string Format(long bytes)
    {
        foreach (var unit in Units)
        {
            if (bytes >= unit.Bytes)
            {
                return string.Create(CultureInfo.InvariantCulture, $"{(double)bytes / unit.Bytes:0.#} {unit.Name}");
            }
        }

        return string.Create(CultureInfo.InvariantCulture, $"{bytes} B");
    }

    /// <summary>Parses a number with the unit kB, MB, GB or TB. Returns null unless the size is from 1 kB to 1,000 TB.</summary>
    public static long? Parse(string text)
    {
        var unit = Array.Find(Units, candidate => text.EndsWith(candidate.Name, StringComparison.OrdinalIgnoreCase));
        if (unit.Name is null)
        {
            return null;
        }

        var digits = text.AsSpan()[..^unit.Name.Length].Trim();
        if (!double.TryParse(digits, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var number))
        {
            return null;
        }

        var bytes = Math.Round(number * unit.Bytes);
        return bytes is >= MinBytes and <= MaxBytes ? (long)bytes : null;
    }
}
