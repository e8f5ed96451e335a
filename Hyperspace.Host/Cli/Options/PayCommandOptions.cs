using System.CommandLine;
using System.Globalization;
using System.Net;
using Hyperspace.Actors.Configuration;
using Hyperspace.Contracts.Money;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Options;

/// <summary>The <c>start</c> options for selling a peer's tools over HTTP.</summary>
internal sealed class PayCommandOptions
{
    private static readonly PayOptions Default = new() { Listen = new IPEndPoint(IPAddress.Loopback, 0) };

    public Option<string?> Listen { get; } =
        CreateOption(
            "--pay-listen",
            "Sell priced tools over HTTP 402 (MPP and x402) at IP:PORT. Requires a configured chain (default: off). [env: HYPERSPACE_PAY_LISTEN]"
        );

    public Option<string?> Url { get; } =
        CreateOption("--pay-url", "The public URL that clients use to reach --pay-listen (default: http://IP:PORT). [env: HYPERSPACE_PAY_URL]");

    public Option<string?> MaxUnsettled { get; } =
        CreateOption(
            "--pay-max-unsettled",
            $"With --pay-listen, the maximum amount that one payer may owe before on-chain settlement. "
                + $"A single call may cost more (default: {FormatAmount(Default.MaxUnsettledMicro)}). [env: HYPERSPACE_PAY_MAX_UNSETTLED]"
        );

    public Option<string?> SettleAt { get; } =
        CreateOption(
            "--pay-settle-at",
            $"With --pay-listen, the unsettled amount per payer that triggers settlement (default: {FormatAmount(Default.SettleAtMicro)}). "
                + $"[env: HYPERSPACE_PAY_SETTLE_AT]"
        );

    public Option<string?> SettleAfter { get; } =
        CreateOption(
            "--pay-settle-after",
            $"With --pay-listen, the number of seconds after which a payment is settled regardless of its amount (default: "
                + $"{Default.SettleAfter.TotalSeconds:0}). [env: HYPERSPACE_PAY_SETTLE_AFTER]"
        );

    public Option<string?> Rate { get; } =
        CreateOption(
            "--pay-rate",
            $"With --pay-listen, the rate limit in requests per second per client address (default: {Default.RequestsPerSecond}). "
                + $"[env: HYPERSPACE_PAY_RATE]"
        );

    /// <summary>All <c>--pay-*</c> options, to add to the command.</summary>
    public IReadOnlyList<Option> All => [Listen, Url, MaxUnsettled, SettleAt, SettleAfter, Rate];

    public PayOptions? Read(ParseResult parsed)
    {
        var (listen, source) = Settings.Resolve(parsed, Listen, "PAY_LISTEN", "");
        if (listen.Length == 0)
        {
            return null;
        }

        if (!IPEndPoint.TryParse(listen, out var endpoint) || !listen.Contains(':', StringComparison.Ordinal))
        {
            throw CommandException.Usage($"{source}: invalid address '{listen}'. Specify IP:PORT, such as 127.0.0.1:7422.");
        }

        return Default with
        {
            Listen = endpoint,
            PublicUrl = ReadPublicUrl(parsed),
            MaxUnsettledMicro = ReadAmount(parsed, MaxUnsettled, "PAY_MAX_UNSETTLED", Default.MaxUnsettledMicro),
            SettleAtMicro = ReadAmount(parsed, SettleAt, "PAY_SETTLE_AT", Default.SettleAtMicro),
            SettleAfter = TimeSpan.FromSeconds(ReadInteger(parsed, SettleAfter, "PAY_SETTLE_AFTER", (int)Default.SettleAfter.TotalSeconds)),
            RequestsPerSecond = ReadInteger(parsed, Rate, "PAY_RATE", Default.RequestsPerSecond),
        };
    }

    private static Option<string?> CreateOption(string name, string description) => new(name) { Description = description };

    private Uri? ReadPublicUrl(ParseResult parsed)
    {
        var (text, source) = Settings.Resolve(parsed, Url, "PAY_URL", "");
        return text.Length == 0 ? null
            : Uri.TryCreate(text, UriKind.Absolute, out var url) && url.Scheme is "http" or "https" && url.AbsolutePath == "/" && url.Query.Length == 0 ? url
            : throw CommandException.Usage($"{source}: invalid public URL '{text}'. Specify http(s)://HOST[:PORT] without a path.");
    }

    private static ulong ReadAmount(ParseResult parsed, Option<string?> option, string variable, ulong defaultValue)
    {
        var (text, source) = Settings.Resolve(parsed, option, variable, FormatAmount(defaultValue));
        return Amount.TryParse(text, Currency.Usdc, out var amount, out var error) ? amount.MicroUnits : throw CommandException.Usage($"{source}: {error}");
    }

    private static int ReadInteger(ParseResult parsed, Option<string?> option, string variable, int defaultValue)
    {
        var (text, source) = Settings.Resolve(parsed, option, variable, defaultValue.ToString(CultureInfo.InvariantCulture));
        return int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number is >= 1 and <= 1_000_000
            ? number
            : throw CommandException.Usage($"{source}: invalid value '{text}'. Specify an integer from 1 to 1000000.");
    }

    private static string FormatAmount(ulong micro) => Amount.MicroUsdc(micro).ToDecimalString();
}
