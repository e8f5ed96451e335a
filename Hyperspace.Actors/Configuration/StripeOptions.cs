namespace Hyperspace.Actors.Configuration;

/// <summary>A Stripe account that pays by card.</summary>
/// <param name="SecretKey">Its secret or restricted key, as <c>sk_live_…</c>. It never reaches a log, an answer or a journal.</param>
/// <param name="PaymentMethod">The card, as <c>pm_…</c>.</param>
/// <param name="Url">Where Stripe's API is.</param>
public sealed record StripeOptions(string SecretKey, string PaymentMethod, Uri Url)
{
    /// <summary>Where Stripe's API is unless told otherwise.</summary>
    public const string DefaultUrl = "https://api.stripe.com";

    /// <summary>Whether it is a key of a sandbox, which moves no money.</summary>
    public bool IsTest => SecretKey.StartsWith("sk_test_", StringComparison.Ordinal) || SecretKey.StartsWith("rk_test_", StringComparison.Ordinal);

    /// <inheritdoc/>
    public override string ToString() => $"{PaymentMethod} at {Url.Authority}";
}
