using System.CommandLine;
using System.Globalization;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Retention;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Options;

/// <summary>Defines and reads the <c>start</c> options that limit how long records are kept.</summary>
internal sealed class RetentionCommandOptions
{
    private const string Unlimited = "unlimited";

    private readonly Option<string?> _traces = new("--retention")
    {
        Description =
            "The time after which trace payloads, idle sessions and ended tasks are deleted, in days such as 7 or 7d, or 'unlimited' (default: 30d). "
            + "[env: HYPERSPACE_RETENTION]",
    };

    private readonly Option<string?> _ledger = new("--ledger-retention")
    {
        Description =
            "The time after which individual payments are compacted into totals, in days such as 400d, or 'unlimited' (default: 90d). "
            + "[env: HYPERSPACE_LEDGER_RETENTION]",
    };

    private readonly Option<string?> _maxDisk = new("--max-disk")
    {
        Description = "The disk use above which traces are deleted earlier, such as 500MB or 50GB, or 'unlimited' (default: 10GB). [env: HYPERSPACE_MAX_DISK]",
    };

    /// <summary>The options, to add to a command.</summary>
    public IEnumerable<Option> All => [_traces, _ledger, _maxDisk];

    /// <summary>Reads the retention settings.</summary>
    /// <exception cref="CommandException">A value is invalid.</exception>
    public RetentionOptions Read(ParseResult parsed) =>
        new()
        {
            Traces = ParsePeriod(Settings.Resolve(parsed, _traces, "RETENTION", "30d")),
            Ledger = ParsePeriod(Settings.Resolve(parsed, _ledger, "LEDGER_RETENTION", "90d")),
            MaxDiskBytes = ParseSize(Settings.Resolve(parsed, _maxDisk, "MAX_DISK", "10GB")),
        };

    private static TimeSpan ParsePeriod((string Text, string Source) setting) =>
        setting.Text.Equals(Unlimited, StringComparison.OrdinalIgnoreCase) ? TimeSpan.MaxValue
        : int.TryParse(setting.Text is [.. var number, 'd'] ? number : setting.Text, NumberStyles.None, CultureInfo.InvariantCulture, out var days)
        && days >= RetentionLimits.MinPeriod.Days
        && days <= RetentionLimits.MaxPeriod.Days
            ? TimeSpan.FromDays(days)
        : throw CommandException.Usage(
            $"{setting.Source}: invalid period '{setting.Text}'. Specify {RetentionLimits.MinPeriod.Days}d to {RetentionLimits.MaxPeriod.Days}d, or unlimited."
        );

    private static long ParseSize((string Text, string Source) setting) =>
        setting.Text.Equals(Unlimited, StringComparison.OrdinalIgnoreCase)
            ? long.MaxValue
            : ByteSize.Parse(setting.Text)
                ?? throw CommandException.Usage($"{setting.Source}: invalid size '{setting.Text}'. Specify a size such as 500MB or 50GB, or unlimited.");
}
