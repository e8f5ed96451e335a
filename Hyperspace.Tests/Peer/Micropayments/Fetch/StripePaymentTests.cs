using System.Collections.Concurrent;
using System.Globalization;
using System.Text;
using Akka.Actor;
using Hyperspace.Actors.Micropayments.Fetch;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.State;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Micropayments.Channels;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Micropayments.Fetch;

/// <summary>Tests card payments with the real engine and sessions against a server that charges cards and a stub of the Stripe API.</summary>
public sealed class StripePaymentTests : IAsyncLifetime
{
    private const string Key = "sk_live_tellnobody";
    private static readonly SessionId Session = new("ses_card");
    private readonly FakeTimeProvider _time = new(DateTimeOffset.Parse("2026-03-01T12:00:00Z", CultureInfo.InvariantCulture));
    private readonly PayServer _shop = new();
    private readonly PayServer _stripe = new();
    private readonly ConcurrentDictionary<string, string> _tokens = new();
    private EngineFixture _engine = null!;
    private int _challenges;

    public async Task InitializeAsync()
    {
        _engine = await EngineFixture.StartAsync(
            builder => builder.WithSessions().WithDailyQuotas().WithFetch(new FetchTimeouts { SweepInterval = TimeSpan.FromHours(1) }),
            services => services.AddSingleton(ChannelPair.Payer).AddSingleton<TimeProvider>(_time),
            options => options with { Stripe = new StripeOptions(Key, "pm_1", new Uri(new Uri(_stripe.Url), "/")) }
        );
        await Sessions.Ask<SessionView>(new SessionCommands.Begin(Session, null, Amount.MicroUsdc(1_000_000), null), EngineFixture.Timeout);
        _shop.Handler = request => request.Pays ? PayServer.Ok("paid", PayServer.Receipt("pi_1")) : Challenge();
        _stripe.Handler = Stripe;
    }

    public async Task DisposeAsync()
    {
        await _engine.DisposeAsync();
        await _shop.DisposeAsync();
        await _stripe.DisposeAsync();
    }

    [Fact]
    public async Task Charge_is_paid_with_a_token_for_the_exact_amount()
    {
        var paid = Assert.IsType<FetchResponse>(await FetchAsync("a"));
        Assert.Equal(
            (200, FetchPayment.Paid, "stripe", "profile_1", "pi_1", 500_000UL),
            (paid.Status, paid.Payment, paid.Receipt!.Wire, paid.Receipt.Payee, paid.Receipt.Reference, paid.Receipt.Amount.MicroUnits)
        );
        await AssertBudgetAsync(spent: 500_000, reserved: 0);

        var minted = Assert.Single(_stripe.Requests);
        Assert.Equal("POST /v1/shared_payment/issued_tokens HTTP/1.1", minted.Line);
        Assert.Equal($"Basic {Convert.ToBase64String(Encoding.ASCII.GetBytes(Key + ":"))}", minted.Headers["authorization"]);
        Assert.EndsWith(".preview", minted.Headers["stripe-version"], StringComparison.Ordinal);
        Assert.Equal(
            [
                "payment_method=pm_1",
                "usage_limits[currency]=usd",
                "usage_limits[max_amount]=50",
                $"usage_limits[expires_at]={_time.GetUtcNow().AddMinutes(5).ToUnixTimeSeconds()}",
                "seller_details[network_business_profile]=profile_1",
            ],
            minted.Body.Split('&').Select(Uri.UnescapeDataString)
        );
        var payload = Assert.Single(_shop.Requests, r => r.Pays).Credential["payload"]!;
        Assert.Equal(("spt_1", "order-7"), (payload["spt"]!.GetValue<string>(), payload["externalId"]!.GetValue<string>()));
    }

    [Fact]
    public async Task No_token_is_created_for_a_price_above_the_maximum()
    {
        var refusal = Assert.IsType<Refusal>(await FetchAsync("a", maxPrice: 499_999));
        Assert.Equal(ErrorCodes.PaymentRequired, refusal.Code);
        Assert.Empty(_stripe.Requests);
    }

    [Fact]
    public async Task Failed_token_creation_costs_nothing_and_the_error_redacts_the_api_key()
    {
        _stripe.Handler = _ => PayServer.Response("401 Unauthorized", $$$"""{"error":{"message":"Invalid API Key provided: {{{Key}}}"}}""");
        var refused = Assert.IsType<Refusal>(await FetchAsync("a"));
        Assert.Contains("Invalid API Key provided: ***", refused.Message, StringComparison.Ordinal);
        Assert.DoesNotContain(_shop.Requests, r => r.Pays);
        await AssertBudgetAsync(spent: 0, reserved: 0);

        _stripe.Handler = Stripe;
        Assert.Equal(FetchPayment.Paid, Assert.IsType<FetchResponse>(await FetchAsync("a")).Payment);
    }

    [Fact]
    public async Task Same_token_is_resent_after_a_lost_response_and_a_restart()
    {
        _shop.Handler = request => request.Pays ? null : Challenge();
        Assert.Equal(ErrorCodes.PaymentPending, Assert.IsType<Refusal>(await FetchAsync("a")).Code);
        await AssertBudgetAsync(spent: 0, reserved: 500_000);
        await _engine.RestartAsync();
        _shop.Handler = request => request.Pays ? PayServer.Ok("paid", PayServer.Receipt("pi_1")) : Challenge();
        Assert.Equal(FetchPayment.Paid, Assert.IsType<FetchResponse>(await FetchAsync("a")).Payment);
        Assert.Equal(2, _shop.Credentials.Count);
        Assert.Single(_shop.Credentials.Distinct());
        Assert.Single(_tokens);
        await AssertBudgetAsync(spent: 500_000, reserved: 0);
    }

    [Fact]
    public async Task Refused_token_is_revoked_and_its_amount_is_released_immediately()
    {
        _shop.Handler = _ => Challenge();
        Assert.Equal((402, FetchPayment.Refused), Assert.IsType<FetchResponse>(await FetchAsync("a")) is var no ? (no.Status, no.Payment) : default);
        Assert.Equal("revoked", _tokens["spt_1"]);
        await AssertBudgetAsync(spent: 0, reserved: 0);
    }

    [Theory]
    [InlineData("consumed", 500_000)]
    [InlineData("resolved", 500_000)]
    [InlineData("expired", 0)]
    [InlineData("", 0)]
    public async Task Payment_without_a_response_is_resolved_by_Stripe_after_the_token_expires(string reason, ulong spent)
    {
        _shop.Handler = request => request.Pays ? null : Challenge();
        await FetchAsync("a");
        await CheckAuthorizationsAsync();
        await AssertBudgetAsync(spent: 0, reserved: 500_000);
        _tokens["spt_1"] = reason;
        _time.Advance(TimeSpan.FromMinutes(8));
        await CheckAuthorizationsAsync();
        await AssertBudgetAsync(spent, reserved: 0);
    }

    [Theory]
    [InlineData("spt_1", "spt_2")]
    [InlineData("spt_2", "spt_1")]
    public async Task Token_unknown_to_Stripe_does_not_block_checking_other_tokens(string unknown, string ended)
    {
        _shop.Handler = request => request.Pays ? null : Challenge();
        await FetchAsync("a");
        await FetchAsync("b");
        (_tokens[unknown], _tokens[ended]) = ("unknown", "expired");
        _time.Advance(TimeSpan.FromMinutes(8));
        await CheckAuthorizationsAsync();
        await AssertBudgetAsync(spent: 0, reserved: 500_000);
    }

    [Fact]
    public async Task Payment_left_without_a_token_by_a_crash_is_canceled_without_calling_Stripe()
    {
        var left = FetchStateTests.Signed("a", 1, 1, _time.GetUtcNow()) with { Wire = "stripe", ChainId = 0, Credential = "" };
        Assert.True(Assert.IsType<Authorization>(await Fetches.Ask<object>(new PersistFetchEvent(left), EngineFixture.Timeout)).IsOpen);
        await _engine.RestartAsync();
        await CheckAuthorizationsAsync();
        var known = await Fetches.Ask<object>(new PersistFetchEvent(new FetchEvents.Refused("a", 1)), EngineFixture.Timeout);
        Assert.Equal(FetchOutcome.Unused, Assert.IsType<Authorization>(known).Outcome);
        Assert.Empty(_stripe.Requests);
    }

    private IActorRef Sessions => _engine.Get<ActorKeys.Sessions>();

    private IActorRef Fetches => _engine.Get<ActorKeys.Fetches>();

    private string Challenge() =>
        PayServer.Response("402 Payment Required", "{}", PayServer.StripeHeader($"c{Interlocked.Increment(ref _challenges)}", _time.GetUtcNow().AddMinutes(5)));

    // Each token maps to its deactivation reason. An empty string means that the token is active.
    private string Stripe(ReceivedRequest request)
    {
        var path = request.Line.Split(' ')[1].Split('/');
        var id = path.Length > 4 ? path[4] : $"spt_{_tokens.Count + 1}";
        var reason = path[^1] == "revoke" ? _tokens[id] = "revoked" : _tokens.GetOrAdd(id, "");
        if (reason == "unknown")
        {
            return PayServer.Response("404 Not Found", """{"error":{"message":"No such token"} }""");
        }

        var usage = reason == "consumed" ? """{"amount_captured":{"value":50,"currency":"usd"} }""" : "null";
        return PayServer.Ok(
            $$"""
            {"id":"{{id}}","status":"active","deactivated_reason":{{(reason.Length > 0 ? $"\"{reason}\"" : "null")}},
             "usage_details":{{usage}} }
            """
        );
    }

    private Task<object> FetchAsync(string key, ulong maxPrice = 500_000) =>
        Fetches.Ask<object>(
            new FetchCommands.Fetch(Session, _shop.Url, "GET", new Dictionary<string, string>(), null, Amount.MicroUsdc(maxPrice), key, HangGuard.Timeout),
            HangGuard.Timeout
        );

    private Task CheckAuthorizationsAsync() => Fetches.Ask<AuthorizationsChecked>(new CheckAuthorizations(), EngineFixture.Timeout);

    private async Task AssertBudgetAsync(ulong spent, ulong reserved)
    {
        var budget = (await Sessions.Ask<SessionView>(new SessionCommands.Get(Session), EngineFixture.Timeout)).Budget;
        Assert.Equal((spent, reserved), (budget.Spent.MicroUnits, budget.Reserved.MicroUnits));
    }
}
