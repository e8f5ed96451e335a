using System.CommandLine;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Options;

/// <summary>The <c>start</c> options that configure a Stripe account and a card, which the peer uses to pay servers that accept cards.</summary>
internal sealed class StripeOption
{
    private const int MaxIdLength = 512;

    /// <summary>The <c>--stripe-key</c> option, which specifies the secret key.</summary>
    public Option<string?> Key { get; } =
        new("--stripe-key")
        {
            Description =
                "The secret or restricted key of your Stripe account, for paying servers that charge cards through MPP. Other users of this machine "
                + "can see command lines, so prefer the environment variable or config.json (default: none). [env: HYPERSPACE_STRIPE_KEY]",
        };

    /// <summary>The <c>--stripe-payment-method</c> option, which specifies the card.</summary>
    public Option<string?> PaymentMethod { get; } =
        new("--stripe-payment-method")
        {
            Description =
                "The ID (pm_…) of the card in your Stripe account to pay with. Requires a Stripe key (default: none). "
                + "[env: HYPERSPACE_STRIPE_PAYMENT_METHOD]",
        };

    /// <summary>The <c>--stripe-url</c> option, which specifies the URL of the Stripe API.</summary>
    public Option<string?> Url { get; } =
        new("--stripe-url")
        {
            Description = $"The URL of the Stripe API or a proxy for it (default: {StripeOptions.DefaultUrl}). [env: HYPERSPACE_STRIPE_URL]",
        };

    /// <summary>Reads the Stripe options, or returns null if no account is configured.</summary>
    /// <exception cref="CommandException">A value is invalid. The error message never includes the key.</exception>
    public StripeOptions? Read(ParseResult parsed)
    {
        var (key, keySource) = Settings.Resolve(parsed, Key, "STRIPE_KEY", "");
        var (method, methodSource) = Settings.Resolve(parsed, PaymentMethod, "STRIPE_PAYMENT_METHOD", "");
        var (address, addressSource) = Settings.Resolve(parsed, Url, "STRIPE_URL", StripeOptions.DefaultUrl);
        if (key.Length == 0 && method.Length == 0)
        {
            return null;
        }

        if (!IsStripeId(key, "sk_", "rk_"))
        {
            throw CommandException.Usage(
                $"{(key.Length > 0 ? keySource : Key.Name)}: missing or invalid Stripe key. "
                    + $"Specify a secret key (sk_live_…) or a restricted key (rk_live_…)."
            );
        }

        if (!IsStripeId(method, "pm_"))
        {
            throw CommandException.Usage(
                $"{(method.Length > 0 ? methodSource : PaymentMethod.Name)}: missing or invalid payment method. "
                    + $"Specify the ID (pm_…) of a card in your Stripe account."
            );
        }

        return
            Uri.TryCreate(address, UriKind.Absolute, out var url)
            && url.PathAndQuery == "/"
            && url.UserInfo.Length + url.Fragment.Length == 0
            && (url.Scheme == Uri.UriSchemeHttps || (url.Scheme == Uri.UriSchemeHttp && PublicAddresses.IsLoopback(url.Host)))
            ? new StripeOptions(key, method, url)
            : throw CommandException.Usage(
                $"{addressSource}: invalid Stripe URL. The secret key is sent to this URL, so it must be secure. "
                    + $"Specify https://HOST, or http://127.0.0.1:PORT for this machine."
            );
    }

    private static bool IsStripeId(string text, params string[] prefixes) =>
        text.Length <= MaxIdLength
        && text.All(c => char.IsAsciiLetterOrDigit(c) || c == '_')
        && prefixes.Any(prefix => text.Length > prefix.Length && text.StartsWith(prefix, StringComparison.Ordinal));
}
