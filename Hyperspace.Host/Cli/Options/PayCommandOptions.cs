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
        New("--pay-listen", "Sell priced tools over HTTP 402 (MPP and x402) at IP:PORT. Requires a configured chain (default: off). [env: HYPERSPACE_PAY_LISTEN]");

    public Option<string?> Url { get; } =
        New("--pay-url", "The public URL that clients use to reach --pay-listen (default: http://IP:PORT). [env: HYPERSPACE_PAY_URL]");

    public Option<string?> MaxUnsettled { get; } =
        New(
            "--pay-max-unsettled",
            $"With --pay-listen, the maximum amount that one payer may owe before on-chain settlement. "
                + $"A single call may cost more (default: {Text(Default.MaxUnsettledMicro)}). [env: HYPERSPACE_PAY_MAX_UNSETTLED]"
        );

    public Option<string?> SettleAt { get; } =
        New(
            "--pay-settle-at",
            $"With --pay-listen, the unsettled amount per payer that triggers settlement (default: {Text(Default.SettleAtMicro)}). "
                + $"[env: HYPERSPACE_PAY_SETTLE_AT]"
        );

    public Option<string?> SettleAfter { get; } =
        New(
            "--pay-settle-after",
            $"With --pay-listen, the number of seconds after which a payment is settled regardless of its amount (default: "
                + $"{Default.SettleAfter.TotalSeconds:0}). [env: HYPERSPACE_PAY_SETTLE_AFTER]"
        );

    public Option<string?> Rate { get; } =
        New("--pay-rate", $"With --pay-listen, the rate limit in requests per second per client address (default: {Default.RequestsPerSecond}). "
            + $"[env: HYPERSPACE_PAY_RATE]");

    /// <summary>All <c>--pay-*</c> options, to add to the command.</summary>
    public IReadOnlyList<Option> All => [Listen, Url, MaxUnsettled, SettleAt, SettleAfter, Rate];

    public PayOptions? Read(ParseResult parsed)
    {
        var (listen, source) = Settings.Given(parsed, Listen, "PAY_LISTEN", "");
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
            PublicUrl = UrlOf(parsed),
            MaxUnsettledMicro = Money(parsed, MaxUnsettled, "PAY_MAX_UNSETTLED", Default.MaxUnsettledMicro),
            SettleAtMicro = Money(parsed, SettleAt, "PAY_SETTLE_AT", Default.SettleAtMicro),
            SettleAfter = TimeSpan.FromSeconds(Number(parsed, SettleAfter, "PAY_SETTLE_AFTER", (int)Default.SettleAfter.TotalSeconds)),
            RequestsPerSecond = Number(parsed, Rate, "PAY_RATE", Default.RequestsPerSecond),
        };
    }

    private static Option<string?> New(string name, string description) => new(name) { Description = description };

    private Uri? UrlOf(ParseResult parsed)
    {
        var (text, source) = Settings.Given(parsed, Url, "PAY_URL", "");
        return text.Length == 0 ? null
            : Uri.TryCreate(text, UriKind.Absolute, out var url) && url.Scheme is "http" or "https" && url.AbsolutePath == "/" && url.Query.Length == 0 ? url
            : throw CommandException.Usage($"{source}: invalid public URL '{text}'. Specify http(s)://HOST[:PORT] without a path.");
    }

    private static ulong Money(ParseResult parsed, Option<string?> option, string variable, ulong fallback)
    {
        var (text, source) = Settings.Given(parsed, option, variable, Text(fallback));
        return Amount.TryParse(text, Currency.Usdc, out var amount, out var error) ? amount.MicroUnits : throw CommandException.Usage($"{source}: {error}");
    }

    private static int Number(ParseResult parsed, Option<string?> option, string variable, int fallback)
    {
        var (text, source) = Settings.Given(parsed, option, variable, fallback.ToString(CultureInfo.InvariantCulture));
        return int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number is >= 1 and <= 1_000_000
            ? number
            : throw CommandException.Usage($"{source}: invalid value '{text}'. Specify an integer from 1 to 1000000.");
    }

    private static string Text(ulong micro) => Amount.MicroUsdc(micro).ToDecimalString();
}
