using System.Text.Json;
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

namespace Hyperspace.Tests.Interop.Payments;

/// <summary>
/// Tests that a peer pays an mppx server that charges cards through the Stripe client library. The project has no Stripe account, so the Stripe API is faked.
/// </summary>
[Nightly]
public class StripeServerTests
{
    private const ulong Price = 500_000;
    private static readonly SessionId Session = new("ses");

    [ThoroughTheory]
    [InlineData("sk_live_buyer")]
    [InlineData("sk_test_buyer")]
    [Partner("mppx server for Stripe")]
    public async Task Card_is_charged_once_by_an_unmodified_server_even_if_the_response_is_lost(string key)
    {
        await using var server = await PayServerPartner.StartStripeAsync(key);
        await using var engine = await StartAsync(server, key, "pm_card_visa");
        var tooExpensive = Assert.IsType<Refusal>(await FetchAsync(engine, server, "dear", maxPrice: Price - 1));
        Assert.Contains("The price is 0.5 USDC, which exceeds the maximum", tooExpensive.Message, StringComparison.Ordinal);
        Assert.Contains("'EUR'", Assert.IsType<Refusal>(await FetchAsync(engine, server, "euro", "/euro")).Message, StringComparison.Ordinal);
        await AssertCountsAsync(server, tokens: 0, charges: 0);

        var paid = Assert.IsType<FetchResponse>(await FetchAsync(engine, server, "paid"));
        Assert.Equal((200, "42", FetchPayment.Paid, "pi_1"), (paid.Status, paid.Body, paid.Payment, paid.Receipt!.Reference));
        await AssertBudgetAsync(engine, spent: Price, reserved: 0);

        // The server does not serve the same charge twice, and Stripe reports the charge as paid.
        Assert.Equal(ErrorCodes.PaymentPending, Assert.IsType<Refusal>(await FetchAsync(engine, server, "lost", "/lost")).Code);
        await AssertBudgetAsync(engine, spent: Price, reserved: Price);
        Assert.Equal(ErrorCodes.AlreadyServed, Assert.IsType<Refusal>(await FetchAsync(engine, server, "lost", "/lost")).Code);
        await AssertBudgetAsync(engine, spent: 2 * Price, reserved: 0);
        await AssertCountsAsync(server, tokens: 2, charges: 2);
    }

    [ThoroughFact]
    public async Task Declined_card_is_not_charged_and_its_token_is_revoked()
    {
        await using var server = await PayServerPartner.StartStripeAsync("sk_live_buyer");
        await using var engine = await StartAsync(server, "sk_live_buyer", "pm_card_visa_chargeDeclined");
        var declined = Assert.IsType<FetchResponse>(await FetchAsync(engine, server, "declined"));
        Assert.Equal((402, FetchPayment.Refused), (declined.Status, declined.Payment));
        Assert.Contains("Stripe declined the payment method", declined.Body, StringComparison.Ordinal);
        await AssertBudgetAsync(engine, spent: 0, reserved: 0);
        await AssertCountsAsync(server, tokens: 1, charges: 0, declined: 1, revoked: 1);
    }

    private static async Task<EngineFixture> StartAsync(PayServerPartner server, string key, string card)
    {
        var engine = await EngineFixture.StartAsync(
            builder => builder.WithSessions().WithDailyQuotas().WithFetch(new FetchTimeouts { SweepInterval = TimeSpan.FromHours(1) }),
            services => services.AddSingleton(ChannelPair.Payer),
            options => options with { Stripe = new StripeOptions(key, card, new Uri(server.Url, "/")) }
        );
        await engine
            .Get<ActorKeys.Sessions>()
            .Ask<SessionView>(new SessionCommands.Begin(Session, null, Amount.MicroUsdc(2 * Price), null), EngineFixture.Timeout);
        return engine;
    }

    private static Task<object> FetchAsync(EngineFixture engine, PayServerPartner server, string key, string path = "/paid", ulong maxPrice = Price) =>
        engine
            .Get<ActorKeys.Fetches>()
            .Ask<object>(
                new FetchCommands.Fetch(
                    Session,
                    new Uri(server.Url, path).ToString(),
                    "GET",
                    new Dictionary<string, string>(),
                    null,
                    Amount.MicroUsdc(maxPrice),
                    key,
                    TimeSpan.FromSeconds(30)
                ),
                TimeSpan.FromSeconds(60)
            );

    private static async Task AssertBudgetAsync(EngineFixture engine, ulong spent, ulong reserved)
    {
        var budget = (await engine.Get<ActorKeys.Sessions>().Ask<SessionView>(new SessionCommands.Get(Session), EngineFixture.Timeout)).Budget;
        Assert.Equal((spent, reserved), (budget.Spent.MicroUnits, budget.Reserved.MicroUnits));
    }

    private static async Task AssertCountsAsync(PayServerPartner server, int tokens, int charges, int declined = 0, int revoked = 0)
    {
        using var http = new HttpClient();
        var counts = JsonSerializer.Deserialize<Dictionary<string, int>>(await http.GetStringAsync(new Uri(server.Url, "/counts")))!;
        Assert.Equal((tokens, charges, declined, revoked), (counts["tokens"], counts["charges"], counts["declined"], counts["revoked"]));
    }
}
