using System.CommandLine;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Options;

/// <summary>The options of <c>start</c> that name the Stripe account and its card, which pays servers that take cards.</summary>
internal sealed class StripeOption
{
    private const int MaxId = 512;

    /// <summary>The secret key.</summary>
    public Option<string?> Key { get; } =
        new("--stripe-key")
        {
            Description =
                "Secret or restricted key of your Stripe account, to pay servers that charge cards by MPP. Other users of this machine see options; "
                + "give it by the environment, or in config.json (environment: HYPERSPACE_STRIPE_KEY; default: none).",
        };

    /// <summary>The card.</summary>
    public Option<string?> PaymentMethod { get; } =
        new("--stripe-payment-method")
        {
            Description = "With a Stripe key: the card of that account that pays, as pm_… (environment: HYPERSPACE_STRIPE_PAYMENT_METHOD; default: none).",
        };

    /// <summary>Where Stripe's API is.</summary>
    public Option<string?> Url { get; } =
        new("--stripe-url")
        {
            Description = $"Where Stripe's API is, or a proxy for it (environment: HYPERSPACE_STRIPE_URL; default {StripeOptions.DefaultUrl}).",
        };

    /// <summary>What was given; null: no account.</summary>
    /// <exception cref="CommandException">It cannot be meant. No error repeats the key.</exception>
    public StripeOptions? Read(ParseResult parsed)
    {
        var (key, keySource) = Settings.Given(parsed, Key, "STRIPE_KEY", "");
        var (method, methodSource) = Settings.Given(parsed, PaymentMethod, "STRIPE_PAYMENT_METHOD", "");
        var (address, addressSource) = Settings.Given(parsed, Url, "STRIPE_URL", StripeOptions.DefaultUrl);
        if (key.Length == 0 && method.Length == 0)
        {
            return null;
        }

        if (!IsId(key, "sk_", "rk_"))
        {
            throw CommandException.Usage($"{(key.Length > 0 ? keySource : Key.Name)}: give a secret key of your Stripe account, as sk_live_… or rk_live_….");
        }

        if (!IsId(method, "pm_"))
        {
            throw CommandException.Usage($"{(method.Length > 0 ? methodSource : PaymentMethod.Name)}: give a card of your Stripe account, as pm_….");
        }

        return
            Uri.TryCreate(address, UriKind.Absolute, out var url)
            && url.PathAndQuery == "/"
            && url.UserInfo.Length + url.Fragment.Length == 0
            && (url.Scheme == Uri.UriSchemeHttps || (url.Scheme == Uri.UriSchemeHttp && PublicAddresses.IsLoopback(url.Host)))
            ? new StripeOptions(key, method, url)
            : throw CommandException.Usage($"{addressSource}: give https://HOST, or http://127.0.0.1:PORT on this machine: the key is sent there.");
    }

    private static bool IsId(string text, params string[] prefixes) =>
        text.Length <= MaxId
        && text.All(c => char.IsAsciiLetterOrDigit(c) || c == '_')
        && prefixes.Any(prefix => text.Length > prefix.Length && text.StartsWith(prefix, StringComparison.Ordinal));
}
