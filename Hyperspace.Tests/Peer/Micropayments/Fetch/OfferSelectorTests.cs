using System.Globalization;
using Hyperspace.Actors.Micropayments.Fetch;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Tests.Micropayments.Fetch;

/// <summary>Tests which offers in a 402 response are accepted and which are rejected without signing.</summary>
public class OfferSelectorTests
{
    private const string Payee = "0x1111111111111111111111111111111111111111";
    private static readonly DateTimeOffset Now = DateTimeOffset.Parse("2026-03-01T12:00:00Z", CultureInfo.InvariantCulture);
    private static readonly byte[] Token = [.. Enumerable.Repeat((byte)0x22, 20)];
    private static readonly string TokenText = Hex.Encode(Token);
    private static readonly ChainOptions Chain = new()
    {
        Name = "local",
        ChainId = 808080,
        RpcUrl = new Uri("http://127.0.0.1:1"),
        Token = new ChainToken(Token, "Test USD", "2", "USDC"),
    };

    [Fact]
    public void Valid_offer_is_accepted()
    {
        var (offer, chain, refusal) = Choose([Mpp()]);
        Assert.Null(refusal);
        Assert.Same(Chain, chain);
        Assert.Equal((1000UL, "mpp", (ulong)Now.AddMinutes(5).ToUnixTimeSeconds()), (offer!.Micro, offer.Wire, offer.ValidBefore));
        Assert.Equal("x402", Choose([], X402()).Offer!.Wire);
    }

    [Fact]
    public void Server_that_offers_only_batch_settlement_is_refused_with_a_remedy()
    {
        var required = """{"x402Version":2,"accepts":[{"scheme":"batch-settlement","network":"eip155:808080"}]}"""u8;
        var (offer, _, refusal) = Choose([], Convert.ToBase64String(required));
        Assert.Null(offer);
        Assert.EndsWith("Pay with an x402 client, such as @x402/fetch. Nothing was signed.", refusal!.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("amount", "5001")]
    [InlineData("amount", "0")]
    [InlineData("amount", "01000")]
    [InlineData("amount", "1e3")]
    [InlineData("amount", "1.5")]
    [InlineData("amount", "-1")]
    [InlineData("amount", "+1")]
    [InlineData("amount", " 1")]
    [InlineData("amount", "")]
    [InlineData("amount", "340282366920938463463374607431768211456")]
    [InlineData("amount", "9007199254740992")]
    [InlineData("recipient", "0x0000000000000000000000000000000000000000")]
    [InlineData("recipient", "0x11")]
    [InlineData("recipient", "")]
    [InlineData("currency", "0x3333333333333333333333333333333333333333")]
    [InlineData("chain", "1")]
    [InlineData("chain", "8453")]
    [InlineData("expires", "2026-03-01T11:59:59Z")]
    [InlineData("expires", "2026-03-01T12:00:00Z")]
    [InlineData("expires", "2026-03-01T13:00:01Z")]
    [InlineData("expires", "2027-03-01T12:00:00Z")]
    public void Offer_with_an_invalid_field_is_rejected(string what, string value)
    {
        var amount = what == "amount" ? value : "1000";
        var chain = what == "chain" ? ulong.Parse(value, CultureInfo.InvariantCulture) : 808080;
        var expires = what == "expires" ? DateTimeOffset.Parse(value, CultureInfo.InvariantCulture) : Now.AddMinutes(5);
        AssertRefused([Line(PayServer.MppHeader("id", what == "currency" ? value : TokenText, expires, amount, chain, what == "recipient" ? value : Payee))]);
        if (what is "amount" or "chain" or "currency")
        {
            AssertRefused([], Line(PayServer.X402Header(what == "currency" ? value : TokenText, amount, chain)));
        }
    }

    [Fact]
    public void Offer_with_a_wrong_token_name_timeout_or_currency_is_rejected()
    {
        AssertRefused([], Line(PayServer.X402Header(TokenText, name: "USD Coin")));
        AssertRefused([], Line(PayServer.X402Header(TokenText, maxTimeoutSeconds: 0)));
        AssertRefused([Mpp()], maxPrice: new Amount(5000, Currency.Parse("EURC")));
    }

    [Theory]
    [InlineData(60, 60)]
    [InlineData(86_400, 3600)]
    [InlineData(int.MaxValue, 3600)]
    public void Authorization_expires_at_the_shorter_of_the_server_timeout_and_the_local_maximum(int theirs, int signed) =>
        Assert.Equal(
            (ulong)Now.AddSeconds(signed).ToUnixTimeSeconds(),
            Choose([], Line(PayServer.X402Header(TokenText, maxTimeoutSeconds: theirs))).Offer!.ValidBefore
        );

    [Theory]
    [InlineData("Payment id=\"i\", realm=\"r\", method=\"tempo\", intent=\"charge\", request=\"e30\"")]
    [InlineData("Payment id=\"i\", realm=\"r\", method=\"evm\", intent=\"session\", request=\"e30\"")]
    [InlineData("Payment id=\"i\", realm=\"r\", method=\"evm\", intent=\"charge\", request=\"e30\"")]
    [InlineData("Payment id=\"i\", realm=\"r\", method=\"evm\", intent=\"charge\", request=\"!\"")]
    [InlineData("Payment id=\"i\", realm=\"r\", method=\"evm\", intent=\"charge\", request=\"W10\"")]
    [InlineData("Payment id=\"i\", realm=\"r\", method=\"evm\", intent=\"charge\"")]
    [InlineData("Payment id=\"i\", id=\"j\"")]
    [InlineData("Payment id=\"i")]
    [InlineData("Payment")]
    [InlineData("Bearer realm=\"x\"")]
    [InlineData("\u0001")]
    public void Unsupported_or_malformed_challenge_is_rejected(string header) => AssertRefused([header]);

    [Fact]
    public void Card_only_offer_without_a_configured_card_is_refused_with_the_required_settings()
    {
        var (_, _, refusal) = Choose([Card()]);
        Assert.Equal(ErrorCodes.PaymentRequired, refusal!.Code);
        Assert.Contains("HYPERSPACE_STRIPE_KEY", refusal.Message, StringComparison.Ordinal);
        Assert.Contains("HYPERSPACE_STRIPE_PAYMENT_METHOD", refusal.Message, StringComparison.Ordinal);
        Assert.Contains(
            "accepts 'tempo/charge', but this peer supports only evm/charge, stripe/charge and x402 exact.",
            Choose(["Payment id=\"i\", realm=\"r\", method=\"tempo\", intent=\"charge\", request=\"e30\""]).Refusal!.Message,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void Card_is_used_only_when_no_token_offer_applies()
    {
        var offer = Assert.IsType<StripeOffer>(Choose([Card()], hasStripe: true).Offer);
        Assert.Equal((50UL, 500_000UL, "profile_1"), (offer.Cents, offer.Micro, offer.Seller));
        Assert.Equal("mpp", Choose([Card(), Mpp()], hasStripe: true).Offer!.Wire);
        Assert.Equal("x402", Choose([Card()], X402(), hasStripe: true).Offer!.Wire);

        // A Stripe token expires with the offer, or after one hour at most.
        Assert.Equal((ulong)Now.AddHours(1).ToUnixTimeSeconds(), Choose([Card(expires: Now.AddDays(1))], hasStripe: true).Offer!.ValidBefore);
    }

    [Theory]
    [InlineData("51", "usd", "card", "The price is 0.51 USDC, which exceeds the maximum")]
    [InlineData("0", "usd", "card", "not a valid amount")]
    [InlineData("0.5", "usd", "card", "not a valid amount")]
    [InlineData("9007199254740991", "usd", "card", "cents exceeds the maximum amount")]
    [InlineData("50", "eur", "card", "'EUR'")]
    [InlineData("50", "usd", "us_bank_account", "not by card")]
    public void Card_offer_with_an_invalid_amount_currency_or_payment_type_is_refused(string amount, string currency, string type, string why)
    {
        var card = Line(PayServer.StripeHeader("id", Now.AddMinutes(5), amount, currency, type));
        Assert.Contains(why, Choose([card], hasStripe: true).Refusal!.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Challenge_with_a_different_body_digest_or_a_conflicting_header_is_refused()
    {
        AssertRefused([Mpp(", digest=\"sha-256=47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=\"")], body: "x");
        Assert.Null(Choose([Mpp(", digest=\"sha-256=47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=\"")]).Refusal);
        Assert.Null(Choose([Mpp(", digest=\"sha-256=:47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=:\"")]).Refusal);
        AssertRefused([Mpp()], withAuthorization: true);
        Assert.Null(Choose([Mpp(", header=\"X-Pay\"")], withAuthorization: true).Refusal);
    }

    [Theory]
    [InlineData("Bearer realm=\"a, Payment b\", error=\"x\", Payment id=\"1\", realm=\"r\"", "1")]
    [InlineData("Payment id=\"1\", realm=\"r\", Payment id=\"2\"", "1 2")]
    [InlineData("Negotiate YWJj==, payment ID=1", "1")]
    [InlineData("Payment id=\"a\\\"b\\\\c\\u2013\"", "a\"b\\c–")]
    [InlineData("Basic", "")]
    [InlineData("", "")]
    public void Challenges_are_parsed_among_other_authentication_schemes(string header, string ids) =>
        Assert.Equal(ids, string.Join(' ', MppOffers.Parse([header]).Select(c => c["id"])));

    [Theory]
    [InlineData("Host")]
    [InlineData("payment-signature")]
    [InlineData("Content-Length")]
    [InlineData("a b")]
    [InlineData("")]
    public void Caller_cannot_set_payment_connection_or_malformed_headers(string name) =>
        Assert.NotNull(RequestHeaders.Validate(new Dictionary<string, string> { [name] = "x" }));

    private static void AssertRefused(string[] challenges, string? x402 = null, Amount? maxPrice = null, string body = "", bool withAuthorization = false)
    {
        var (offer, _, refusal) = Choose(challenges, x402, maxPrice, body, withAuthorization);
        Assert.Null(offer);
        Assert.Equal(ErrorCodes.PaymentRequired, refusal!.Code);
    }

    private static (PaymentOffer? Offer, ChainOptions? Chain, Refusal? Refusal) Choose(
        string[] challenges,
        string? x402 = null,
        Amount? maxPrice = null,
        string body = "",
        bool withAuthorization = false,
        bool hasStripe = false
    )
    {
        var headers = new Dictionary<string, string>();
        if (x402 is not null)
        {
            headers["payment-required"] = x402;
        }

        return OfferSelector.Choose(
            new BufferedHttpResponse(402, headers, challenges, ""),
            System.Security.Cryptography.SHA256.HashData(System.Text.Encoding.UTF8.GetBytes(body)),
            maxPrice ?? Amount.MicroUsdc(hasStripe ? 500_000UL : 5000),
            [Chain],
            hasStripe,
            withAuthorization,
            Now
        );
    }

    private static string Mpp(string extra = "") => Line(PayServer.MppHeader("id", TokenText, Now.AddMinutes(5), "1000", 808080, Payee, extra));

    private static string Card(DateTimeOffset? expires = null) => Line(PayServer.StripeHeader("id", expires ?? Now.AddMinutes(5)));

    private static string X402() => Line(PayServer.X402Header(TokenText));

    private static string Line(string header) => header[(header.IndexOf(':', StringComparison.Ordinal) + 2)..];
}
