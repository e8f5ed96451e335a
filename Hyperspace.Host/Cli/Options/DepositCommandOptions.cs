using System.CommandLine;
using System.Globalization;
using Hyperspace.Actors.Configuration;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Options;

/// <summary>Defines and reads the <c>start</c> options that limit escrow deposits.</summary>
internal sealed class DepositCommandOptions
{
    private static readonly TimeSpan MaxDuration = TimeSpan.FromDays(30);

    private readonly Option<string?> _perSeller = new("--deposit-per-seller")
    {
        Description = "The maximum unspent deposit, in USDC, with one seller. 0 disables automatic deposits (default: 1). [env: HYPERSPACE_DEPOSIT_PER_SELLER]",
    };

    private readonly Option<string?> _total = new("--deposit-total")
    {
        Description = "The maximum unspent deposits, in USDC, with all sellers together (default: 5). [env: HYPERSPACE_DEPOSIT_TOTAL]",
    };

    private readonly Option<string?> _idle = new("--deposit-idle")
    {
        Description = "The time without a payment after which a deposit is reclaimed, such as 10m or 2d (default: 1h). [env: HYPERSPACE_DEPOSIT_IDLE]",
    };

    private readonly Option<string?> _maxDelay = new("--max-withdraw-delay")
    {
        Description = "The maximum withdrawal delay to accept from a seller, such as 12h or 30d (default: 7d). [env: HYPERSPACE_MAX_WITHDRAW_DELAY]",
    };

    /// <summary>The options, to add to a command.</summary>
    public IEnumerable<Option> All => [_perSeller, _total, _idle, _maxDelay];

    /// <summary>Reads the deposit settings.</summary>
    /// <exception cref="CommandException">A value is invalid.</exception>
    public DepositOptions Read(ParseResult parsed) =>
        new()
        {
            PerSellerMicro = StartOptions.ParseMicroUsdc(Settings.Resolve(parsed, _perSeller, "DEPOSIT_PER_SELLER", "1")),
            TotalMicro = StartOptions.ParseMicroUsdc(Settings.Resolve(parsed, _total, "DEPOSIT_TOTAL", "5")),
            IdleTimeout = ParseDuration(Settings.Resolve(parsed, _idle, "DEPOSIT_IDLE", "1h")),
            MaxWithdrawDelay = ParseDuration(Settings.Resolve(parsed, _maxDelay, "MAX_WITHDRAW_DELAY", "7d")),
        };

    /// <summary>Formats a whole number of seconds in the form that the options accept, such as 90s or 7d.</summary>
    public static string FormatDuration(TimeSpan duration) =>
        duration.Seconds != 0 ? $"{(long)duration.TotalSeconds}s"
        : duration.Minutes != 0 ? $"{(long)duration.TotalMinutes}m"
        : duration.Hours != 0 ? $"{(long)duration.TotalHours}h"
        : $"{duration.Days}d";

    private static TimeSpan ParseDuration((string Text, string Source) setting)
    {
        TimeSpan? unit = setting.Text switch
        {
            [.., 's'] => TimeSpan.FromSeconds(1),
            [.., 'm'] => TimeSpan.FromMinutes(1),
            [.., 'h'] => TimeSpan.FromHours(1),
            [.., 'd'] => TimeSpan.FromDays(1),
            _ => null,
        };
        return
            unit is not null
            && ushort.TryParse(setting.Text.AsSpan(..^1), NumberStyles.None, CultureInfo.InvariantCulture, out var count)
            && count > 0
            && unit * count <= MaxDuration
            ? unit.Value * count
            : throw CommandException.Usage($"{setting.Source}: invalid duration '{setting.Text}'. Specify 1s to 30d, such as 90s, 10m, 12h or 7d.");
    }
}
