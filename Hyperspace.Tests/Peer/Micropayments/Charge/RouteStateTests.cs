using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Charge;

namespace Hyperspace.Tests.Micropayments.Charge;

/// <summary>Tests the decision whether an HTTP payment can be collected.</summary>
public class RouteStateTests
{
    private static readonly DateTimeOffset Now = new(2026, 6, 1, 12, 0, 0, TimeSpan.Zero);
    private static readonly RouteQuery Exact = new(PaymentScheme.Exact, 2000) { Payer = "first" };

    private static readonly RouteState Gasless = new RouteState(Payer.Chain with { FacilitatorUrl = new("http://127.0.0.1:1") }, "wallet")
    {
        GasCapacity = 0,
        HasUptoContracts = true,
    }.Apply(Support(minimum: 1500), Now);

    [Fact]
    public void Wallet_without_gas_collects_only_what_the_facilitator_accepts()
    {
        var schemes = Enum.GetValues<PaymentScheme>();

        Assert.Equal([PaymentScheme.Batch], schemes.Where(scheme => Gasless.Find(new(scheme, 1499), Now).Exists));
        Assert.Equal([PaymentScheme.Session], schemes.Where(scheme => !Gasless.Find(new(scheme, 1500), Now).Exists));
        Assert.All(schemes, scheme => Assert.Equal("wallet", (Gasless with { GasCapacity = 1 }).Find(new(scheme, 1), Now).Settler));
    }

    [Fact]
    public void Gas_that_unsettled_payments_need_collects_no_further_authorization()
    {
        var state = Gasless with { GasCapacity = 4 };
        var small = Exact with { Micro = 1 };

        Assert.False(state.Find(small, Now).IsAtRisk);
        Assert.True((state with { Unsettled = 3 }).Find(small, Now) is { Exists: true, IsAtRisk: true });
        Assert.False((state with { Unsettled = 4 }).Find(small, Now).Exists);
    }

    [Fact]
    public void Refused_amount_closes_the_route_until_a_pause_ends_or_the_minimum_falls()
    {
        var state = Refuse(Gasless, Exact, FacilitatorFault.BelowMinimum);
        state = state with { History = state.History.Accept(Exact with { Micro = 5000 }, isSettled: true, Now) };

        Assert.Equal((false, true), (state.Find(Exact, Now).Exists, state.Find(Exact with { Micro = 2001 }, Now).Exists));
        Assert.True(state.Find(Exact, Now.AddHours(1)).Exists);
        Assert.False(state.History.HasAccepted(Exact, Now));
        Assert.True(state.Apply(Support(minimum: 1000), Now).Find(Exact, Now).Exists);
    }

    [Fact]
    public void Rejection_of_one_payer_leaves_the_route_open_until_a_second_payer_is_rejected()
    {
        var (second, third) = (Exact with { Payer = "second" }, Exact with { Payer = "third" });
        var state = Refuse(Gasless, Exact, FacilitatorFault.Rejected);

        Assert.Equal((false, true), (state.Find(Exact, Now).Exists, state.Find(second, Now).Exists));
        Assert.False(Refuse(state, second, FacilitatorFault.Rejected).Find(third, Now).Exists);
    }

    [Fact]
    public void Retries_of_rejected_payments_refuse_only_their_payers()
    {
        var (second, third, later) = (Exact with { Payer = "second" }, Exact with { Payer = "third" }, Now.AddSeconds(15));
        var state = Refuse(Refuse(Gasless, Exact, FacilitatorFault.Rejected), second, FacilitatorFault.Rejected);

        state = Refuse(Refuse(state, Exact, FacilitatorFault.Rejected, later), second, FacilitatorFault.Rejected, later);

        Assert.Equal([third], new[] { Exact, second, third }.Where(payment => state.Find(payment, later).Exists));
    }

    [Fact]
    public void Settlement_after_a_failure_confines_the_failure_to_its_payer()
    {
        var (second, third) = (Exact with { Payer = "second" }, Exact with { Payer = "third" });
        var state = Refuse(Refuse(Gasless, Exact, FacilitatorFault.Rejected), second, FacilitatorFault.Unavailable);
        state = state with { History = state.History.Accept(third, isSettled: true, Now) };

        state = Refuse(Refuse(state, second, FacilitatorFault.Unavailable), Exact with { Payer = "fourth" }, FacilitatorFault.Rejected);

        Assert.Equal([third], new[] { Exact, second, third }.Where(payment => state.Find(payment, Now).Exists));
    }

    [Fact]
    public void Rejected_payer_is_served_as_soon_as_a_route_exists()
    {
        var state = Refuse(Gasless, Exact, FacilitatorFault.Rejected);
        var recovered = state with { History = state.History.Accept(Exact, isSettled: true, Now) };

        Assert.Equal("Refused.", state.History.GetPayerError(PaymentScheme.Exact, Now.AddDays(1)));
        Assert.Null(recovered.History.GetPayerError(PaymentScheme.Exact, Now));
        Assert.All([recovered, state with { GasCapacity = 1 }], open => Assert.True(open.Find(Exact, Now).Exists));
    }

    [Fact]
    public void Wallet_with_gas_replaces_a_facilitator_that_refused_a_metered_amount()
    {
        var (upto, funded) = (new RouteQuery(PaymentScheme.Upto, 2000), Gasless with { GasCapacity = 10 });

        Assert.Equal("facilitator", funded.Find(upto, Now).Settler);
        Assert.Equal("wallet", Refuse(funded, upto, FacilitatorFault.BelowMinimum).Find(upto, Now.AddDays(1)).Settler);
    }

    [Fact]
    public void Metered_payment_avoids_a_facilitator_whose_minimum_is_unknown()
    {
        var terms = new FacilitatorTerms(0, Address: "facilitator") { HasUnknownMinimum = true };
        var state = Gasless.Apply(new(Payer.Chain.ChainId, new Dictionary<string, FacilitatorTerms> { ["exact"] = terms, ["upto"] = terms }), Now);
        var upto = new RouteQuery(PaymentScheme.Upto, 2000);

        Assert.Equal((true, false), (state.Find(Exact, Now).Exists, state.Find(upto, Now).Exists));
        Assert.Equal("wallet", (state with { GasCapacity = 10 }).Find(upto, Now).Settler);
    }

    private static FacilitatorSupport Support(ulong minimum) =>
        new(
            Payer.Chain.ChainId,
            new Dictionary<string, FacilitatorTerms>
            {
                ["exact"] = new(minimum),
                ["upto"] = new(minimum, Address: "facilitator"),
                ["batch-settlement"] = new(0),
            }
        );

    private static RouteState Refuse(RouteState state, RouteQuery payment, FacilitatorFault fault, DateTimeOffset? at = null) =>
        state with
        {
            History = state.History.Refuse(payment, new FacilitatorReply("Refused.", null, false) { Fault = fault }, at ?? Now),
        };
}
