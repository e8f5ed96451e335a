namespace Hyperspace.Actors.Runtime.Configuration;

/// <summary>The Stripe account that is used for card payments.</summary>
/// <param name="SecretKey">The account's secret or restricted key, for example <c>sk_live_…</c>. The key never appears in logs, responses or journals.</param>
/// <param name="PaymentMethod">The id of the card, in the form <c>pm_…</c>.</param>
/// <param name="Url">The base URL of the Stripe API.</param>
public sealed record StripeOptions(string SecretKey, string PaymentMethod, Uri Url)
{
    /// <summary>The default base URL of the Stripe API.</summary>
    public const string DefaultUrl = "https://api.stripe.com";

    /// <summary>Whether the key is a sandbox key, which moves no real money.</summary>
    public bool IsTest => SecretKey.StartsWith("sk_test_", StringComparison.Ordinal) || SecretKey.StartsWith("rk_test_", StringComparison.Ordinal);

    /// <inheritdoc/>
    public override string ToString() => $"{PaymentMethod} at {Url.Authority}";
}
