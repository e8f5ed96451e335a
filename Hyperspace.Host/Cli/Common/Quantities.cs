using static System.FormattableString;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Formats amounts, durations and times for people.</summary>
internal static class Quantities
{
    /// <summary>Formats an exact amount, such as "0.001 USDC".</summary>
    public static string Money(object amount, string currency) => $"{Print.Format(amount)} {currency}";

    /// <summary>Formats a score with two decimals.</summary>
    public static string Score(double value) => Invariant($"{value:0.00}");

    /// <summary>Formats a duration in milliseconds, such as "0.4 ms" or "2.5 s". Returns null for an unknown duration.</summary>
    public static string? Milliseconds(double? value) =>
        value switch
        {
            null => null,
            < 10 => Invariant($"{value:0.#} ms"),
            < 1000 => Invariant($"{value:0} ms"),
            _ => Invariant($"{value / 1000:0.#} s"),
        };

    /// <summary>Formats a duration in one unit, such as "45s" or "3d". Options such as <c>--expires</c> have the same syntax.</summary>
    public static string Duration(TimeSpan span) =>
        span switch
        {
            { TotalMinutes: < 1 } => Invariant($"{span.TotalSeconds:0}s"),
            { TotalHours: < 1 } => Invariant($"{span.TotalMinutes:0}m"),
            { TotalDays: < 2 } => Invariant($"{span.TotalHours:0}h"),
            _ => Invariant($"{span.TotalDays:0}d"),
        };

    /// <summary>Formats a time as its distance from now, such as "5m ago" or "in 30d".</summary>
    public static string Relative(DateTimeOffset time, DateTimeOffset now) =>
        (now - time).TotalMinutes switch
        {
            >= 1 => $"{Duration(now - time)} ago",
            <= -1 => $"in {Duration(time - now)}",
            _ => "now",
        };
}
