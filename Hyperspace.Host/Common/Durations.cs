using System.Globalization;
using System.Text.RegularExpressions;

namespace Hyperspace.Host.Common;

/// <summary>Parses and formats the durations of all options and settings: a whole number and a unit, such as <c>90s</c>.</summary>
internal static class Durations
{
    /// <summary>The units, for help and errors.</summary>
    public const string UnitNames = "ms, s, m, h or d";

    private static readonly (string Name, long Ticks)[] Units =
    [
        ("d", TimeSpan.TicksPerDay),
        ("h", TimeSpan.TicksPerHour),
        ("m", TimeSpan.TicksPerMinute),
        ("s", TimeSpan.TicksPerSecond),
        ("ms", TimeSpan.TicksPerMillisecond),
    ];

    /// <summary>Parses a duration from one second to a maximum.</summary>
    /// <exception cref="CommandException">The duration is malformed or out of range.</exception>
    public static TimeSpan Parse(string text, TimeSpan max) => Parse(text, TimeSpan.FromSeconds(1), max);

    /// <summary>Parses a duration within a range. A number without a unit is rejected, unless <paramref name="defaultUnit"/> is set.</summary>
    /// <exception cref="CommandException">The duration is malformed or out of range.</exception>
    public static TimeSpan Parse(string text, TimeSpan min, TimeSpan max, string? defaultUnit = null)
    {
        var digits = string.Concat(text.TakeWhile(char.IsAsciiDigit));
        var name = digits.Length == text.Length ? defaultUnit : text[digits.Length..];
        var ticks = long.TryParse(digits, CultureInfo.InvariantCulture, out var count) ? (Int128)count * Array.Find(Units, unit => unit.Name == name).Ticks : 0;
        if (ticks >= min.Ticks && ticks <= max.Ticks)
        {
            return TimeSpan.FromTicks((long)ticks);
        }

        throw CommandException.Usage($"Invalid duration '{text}'. Specify {Format(min)} to {Format(max)}, as a whole number and a unit: {UnitNames}.");
    }

    /// <summary>Returns whether a help text contains a duration.</summary>
    public static bool HasExample(string help) => Regex.IsMatch(help, @"\b\d+(ms|s|m|h|d)\b");

    /// <summary>Formats a duration in the largest unit that loses nothing.</summary>
    public static string Format(TimeSpan duration)
    {
        var (name, ticks) = Units.FirstOrDefault(unit => duration.Ticks % unit.Ticks == 0, Units[^1]);
        return string.Create(CultureInfo.InvariantCulture, $"{duration.Ticks / ticks}{name}");
    }
}
