using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Tests.Micropayments.Channels;

public class ChannelListStateTests
{
    private const ulong MaxCreditMicro = 1_000;

    [Fact]
    public void Total_deposits_are_capped_by_each_payers_own_credit_limit()
    {
        var state = Admit(Admit(new ChannelListState(), "a", "payer", 600), "b", "payer", 400);
        Assert.Equal(
            ErrorCodes.ChannelRefused,
            state.Decide(new ChannelListCommands.AdmitPayee(new("c"), "payer", Amount.MicroUsdc(1)), MaxCreditMicro).Refusal!.Code
        );
        Assert.NotNull(state.Decide(new ChannelListCommands.AdmitPayee(new("c"), "other", Amount.MicroUsdc(1_000)), MaxCreditMicro).Event);
        Assert.Equal(
            ErrorCodes.ChannelRefused,
            state.Decide(new ChannelListCommands.AdmitPayee(new("c"), "other", Amount.MicroUsdc(1_001)), MaxCreditMicro).Refusal!.Code
        );
    }

    [Fact]
    public void Mutual_debts_are_netted_and_external_payments_are_counted()
    {
        var state = Admit(new ChannelListState(), "a", "payer", 1_000);
        var more = new ChannelListCommands.AdmitPayee(new("b"), "payer", Amount.MicroUsdc(300));
        Assert.NotNull(state.Decide(more, MaxCreditMicro, owedMicro: 299).Refusal);
        Assert.NotNull(state.Decide(more, MaxCreditMicro, owedMicro: 300).Event);

        var received = new CreditCommands.RecordPayment("payer", Amount.MicroUsdc(250), IsReceived: true, Reference: "r");
        state = state.Apply(state.Decide(received).Event!);
        Assert.Equal((null, null), state.Decide(received));
        Assert.Equal(ErrorCodes.Conflict, state.Decide(received with { IsReceived = false }).Refusal!.Code);
        Assert.Equal(ErrorCodes.InvalidAmount, state.Decide(received with { Reference = null, Amount = Amount.MicroUsdc(Amount.MaxMicroUnits) }).Refusal!.Code);
        Assert.NotNull(state.Decide(more, MaxCreditMicro, owedMicro: 49).Refusal);
        Assert.NotNull(state.Decide(more, MaxCreditMicro, owedMicro: 50).Event);
        state = state.Apply(state.Decide(received with { IsReceived = false, Reference = null }).Event!);
        Assert.NotNull(state.Decide(more, MaxCreditMicro, owedMicro: 299).Refusal);
    }

    [Fact]
    public void Credit_limit_can_be_overridden_per_payer()
    {
        var state = new ChannelListState();
        var set = new CreditCommands.SetLimit("payer", Currency.Usdc, Amount.MicroUsdc(2_000));
        Assert.Null(state.Decide(set with { Limit = null }));
        state = Admit(state.Apply(state.Decide(set)!), "a", "payer", 2_000);
        Assert.Null(state.Decide(set));
        Assert.Equal(
            ErrorCodes.ChannelRefused,
            state.Decide(new ChannelListCommands.AdmitPayee(new("b"), "other", Amount.MicroUsdc(1_001)), MaxCreditMicro).Refusal!.Code
        );

        // A limit below the current debt leaves no credit until the payer pays.
        state = state.Apply(state.Decide(set with { Limit = Amount.MicroUsdc(0) })!);
        Assert.Equal(
            (0UL, 0),
            (
                (ulong)state.GetNetCredit("payer", Currency.Usdc, MaxCreditMicro, 0).AvailableMicro,
                (int)state.GetNetCredit("payer", Currency.Usdc, MaxCreditMicro, 2_000).AvailableMicro
            )
        );
        Assert.Equal(1_000UL, state.Apply(state.Decide(set with { Limit = null })!).GetNetCredit("payer", Currency.Usdc, MaxCreditMicro, 0).LimitMicro);
    }

    [Fact]
    public void Listing_a_channel_twice_is_idempotent()
    {
        var state = Admit(new ChannelListState(), "a", "payer", 1_000);
        Assert.Equal((null, null), state.Decide(new ChannelListCommands.AdmitPayee(new("a"), "payer", Amount.MicroUsdc(1_000)), MaxCreditMicro));
        state = state.Apply(state.Decide(new ChannelListCommands.AddPayer(ChannelPair.Key)).Event!);
        Assert.Equal((null, null), state.Decide(new ChannelListCommands.AddPayer(ChannelPair.Key)));
        Assert.Equal([ChannelPair.Key], state.PayerKeys);
    }

    [Fact]
    public void Channel_over_the_per_payer_maximum_is_refused()
    {
        var state = new ChannelListState();
        for (var i = 0; i < ChannelLimits.MaxChannelsPerPayer; i++)
        {
            state = Admit(state, $"c{i}", "payer", 1);
        }

        Assert.Equal(
            ErrorCodes.ChannelRefused,
            state.Decide(new ChannelListCommands.AdmitPayee(new("one more"), "payer", Amount.MicroUsdc(1)), MaxCreditMicro).Refusal!.Code
        );
    }

    [Fact]
    public void Channel_count_is_bounded_for_payers_and_payees()
    {
        var state = new ChannelListState();
        for (var i = 0; i < ChannelLimits.MaxChannels; i++)
        {
            state = state
                .Apply(new ChannelListEvents.PayerListed(new ChannelKey($"k{i}", Currency.Usdc)))
                .Apply(new ChannelListEvents.PayeeAdmitted(new($"c{i}"), $"p{i}", Amount.MicroUsdc(0)));
        }

        Assert.NotNull(state.Decide(new ChannelListCommands.AddPayer(ChannelPair.Key)).Refusal);
        Assert.NotNull(state.Decide(new ChannelListCommands.AdmitPayee(new("one more"), "one more", Amount.MicroUsdc(0)), MaxCreditMicro).Refusal);
    }

    [Fact]
    public void Strangers_fill_at_most_half_of_the_slots_and_a_closed_channel_frees_its_slot()
    {
        var state = Enumerable.Range(0, ChannelLimits.MaxChannels / 2).Aggregate(new ChannelListState(), (list, i) => Admit(list, $"c{i}", $"p{i}", 0));
        var admit = new ChannelListCommands.AdmitPayee(new("one more"), "one more", Amount.MicroUsdc(0));
        Assert.NotNull(state.Decide(admit, MaxCreditMicro, isStranger: true).Refusal);
        Assert.NotNull(state.Apply(new ChannelListEvents.PayeeReleased(new("c0"), 0)).Decide(admit, MaxCreditMicro, isStranger: true).Event);
        Assert.NotNull(state.Decide(admit, MaxCreditMicro).Event);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Earlier_buyers_on_credit_never_lock_out_a_new_stranger(ulong creditMicro)
    {
        var state = Enumerable.Range(0, ChannelLimits.MaxChannels + 1).Aggregate(new ChannelListState(), (list, i) => Admit(list, $"c{i}", $"p{i}", 1));
        Assert.NotNull(state.Decide(new(new("new"), "new", Amount.MicroUsdc(creditMicro)), MaxCreditMicro, isStranger: true).Event);
    }

    private static ChannelListState Admit(ChannelListState state, string id, string payer, ulong depositMicro) =>
        state.Apply(state.Decide(new ChannelListCommands.AdmitPayee(new(id), payer, Amount.MicroUsdc(depositMicro)), MaxCreditMicro).Event!);
}
