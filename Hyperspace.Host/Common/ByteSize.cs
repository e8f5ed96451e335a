using System.Globalization;

namespace Hyperspace.Host.Common;

/// <summary>Parses and formats sizes with decimal units, such as 50MB.</summary>
internal static class ByteSize
{
    private static readonly (string Name, long Bytes)[] Units = [("TB", 1_000_000_000_000), ("GB", 1_000_000_000), ("MB", 1_000_000), ("kB", 1_000)];

    /// <summary>Formats a size in the largest unit that fits, with at most one decimal.</summary>
    public static string Format(long bytes) =>
        Array.Find(Units, unit => bytes >= unit.Bytes) is { Name: not null } fitting
            ? string.Create(CultureInfo.InvariantCulture, $"{(double)bytes / fitting.Bytes:0.#} {fitting.Name}")
            : string.Create(CultureInfo.InvariantCulture, $"{bytes} B");

    /// <summary>Parses a number with the unit kB, MB, GB or TB. Returns null unless the size is from 1 kB to 1,000 TB.</summary>
    public static long? Parse(string text) =>
        Array.Find(Units, unit => text.EndsWith(unit.Name, StringComparison.OrdinalIgnoreCase)) is { Name: not null } given
        && double.TryParse(text.AsSpan()[..^2].Trim(), NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var number)
        && Math.Round(number * given.Bytes) is >= 1e3 and <= 1e15 and var bytes
            ? (long)bytes
            : null;
}
