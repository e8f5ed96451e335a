using FsCheck;
using FsCheck.Fluent;
using FsCheck.Xunit;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Tests.Micropayments.Channels;

namespace Hyperspace.Tests.Micropayments.Metering;

/// <summary>Tests how the payee's channel state meters streams.</summary>
public class MeteringTests
{
    private static readonly PayerId PayerId = ChannelPair.PayerId;

    // These tests do not cover signatures, so verification is disabled.
    private static readonly PayeeChannelState Open = (ChannelPair.OpenPayee with { VerifierFactory = (_, _) => _ => true }) with { Terms = ChannelPair.Terms };

    [Fact]
    public void Stream_is_charged_for_the_increase_in_its_total()
    {
        var state = Do(Do(Open, Take(300)), Meter("s", 0, 100));
        Assert.Equal(100UL, state.SpentMicro);
        Assert.Null(state.Decide(Meter("s", 0, 100)).Event);
        Assert.Null(state.Decide(Meter("s", 0, 99)).Event);
        state = Do(state, Meter("s", 100, 250));
        Assert.Equal((250UL, 250UL), (state.SpentMicro, state.ToView("s").RequestCost.MicroUnits));
        var refused = Assert.IsType<VoucherRefused>(state.Decide(Meter("s", 250, 301)).Reply);
        Assert.Equal((ErrorCodes.PaymentInsufficient, 301UL), (refused.Code, refused.Required!.Value.MicroUnits));
    }

    [Fact]
    public void Stream_is_not_charged_beyond_a_deposit_that_shrank_below_the_vouchers()
    {
        var state = Do(Do(Open, Take(300)) with { DepositMicro = 100 }, Meter("s", 0, 100));
        var refused = state.Decide(Meter("s", 100, 101));
        Assert.Equal((null, ErrorCodes.PaymentOverDeposit), (refused.Event, Assert.IsType<VoucherRefused>(refused.Reply).Code));
    }

    [Fact]
    public void Voided_or_evicted_stream_is_not_metered()
    {
        var state = Do(Do(Open, Take(300)), new PayeeChannelCommands.Resolve(ChannelPair.ChannelId, PayerId, "void"));
        Assert.Equal(ErrorCodes.Conflict, Assert.IsType<VoucherRefused>(state.Decide(Meter("void", 0, 1)).Reply).Code);
        Assert.Equal(ErrorCodes.Conflict, Assert.IsType<VoucherRefused>(state.Decide(Meter("forgotten", 50, 60)).Reply).Code);
        Assert.Equal(ErrorCodes.ChannelNotFound, Assert.IsType<VoucherRefused>(state.Decide(Meter("s", 0, 1) with { PayerId = new("other") }).Reply).Code);
    }

    [Fact]
    public void Stream_cost_is_final_once_reported_to_the_payer_even_after_recovery()
    {
        var ask = new PayeeChannelCommands.Resolve(ChannelPair.ChannelId, PayerId, "s");
        var state = Do(Do(Open, Take(300)), Meter("s", 0, 100));
        Assert.Null(state.Decide(ask with { PayerPeerId = new("other") }).Event);
        Assert.Equal(100UL, ((PayeeChannelView)state.Decide(ask).Reply).RequestCost.MicroUnits);
        state = Do(state, ask);

        // A repeated query writes no additional journal event.
        Assert.Null(state.Decide(ask).Event);
        Assert.Equal(100UL, ((PayeeChannelView)state.Decide(ask).Reply).RequestCost.MicroUnits);
        foreach (var read in (PayeeChannelState[])[state, Reread(state)])
        {
            var refused = read.Decide(Meter("s", 100, 101));
            Assert.Equal((null, ErrorCodes.Conflict), (refused.Event, Assert.IsType<VoucherRefused>(refused.Reply).Code));
            Assert.Equal(110UL, Do(read, Meter("t", 0, 10)).SpentMicro);
        }
    }

    [Fact]
    public void Unresolved_stream_continues_after_recovery() =>
        Assert.Equal(150UL, Do(Reread(Do(Do(Open, Take(300)), Meter("s", 0, 100))), Meter("s", 100, 150)).SpentMicro);

    [Fact]
    public void Active_stream_is_not_evicted_by_other_paid_calls()
    {
        var state = Do(Open.Apply(new PayeeChannelEvents.ToppedUp(1_000_000)), Take(1_000_000));
        for (var total = 1UL; total <= 4; total++)
        {
            state = Do(state, Meter("s", total - 1, total));
            for (var i = 0; i < RecentRequests<PayeeRequest>.Capacity - 1; i++)
            {
                state = state.Apply(new PayeeChannelEvents.Spent($"{total}-{i}", 1));
            }
        }

        Assert.True(state.Requests.HasEvicted);
        Assert.Equal(RecentRequests<PayeeRequest>.Capacity, state.Requests.OldestFirst.Count());
        Assert.Equal(4UL, ((PayeeChannelView)state.Decide(new PayeeChannelCommands.Resolve(ChannelPair.ChannelId, PayerId, "s")).Reply).RequestCost.MicroUnits);

        // An idle stream is eventually evicted.
        for (var i = 0; i < RecentRequests<PayeeRequest>.Capacity; i++)
        {
            state = state.Apply(new PayeeChannelEvents.Spent($"last-{i}", 1));
        }

        Assert.False(state.Requests.TryGet("s", out _));
    }

    [Theory]
    [InlineData(99)]
    [InlineData(101)]
    public void Request_id_of_a_paid_call_cannot_be_reused_for_a_stream(ulong total)
    {
        var called = Open.Apply(new PayeeChannelEvents.VoucherTaken("c", 100, 300, ByteString.Empty));
        Assert.Equal(ErrorCodes.Conflict, Assert.IsType<VoucherRefused>(called.Decide(Meter("c", 0, total)).Reply).Code);
    }

    [Property(MaxTest = 300)]
    public Property Concurrent_streams_spend_the_sum_of_their_totals_and_never_exceed_the_vouchers() =>
        Prop.ForAll(
            (from kind in Gen.Choose(0, 3) from amount in Gen.Choose(0, 120) select (Kind: kind, Amount: (ulong)amount))
                .ListOf()
                .ToArbitrary(),
            steps =>
            {
                var state = Open;
                var totals = new Dictionary<string, ulong>();
                foreach (var (kind, amount) in steps)
                {
                    if (kind == 3)
                    {
                        var taken = state.Decide(Take(state.AcceptedMicro + amount));
                        state = taken.Event is null ? state : state.Apply(taken.Event);
                        continue;
                    }

                    var stream = $"s{kind}";
                    var before = totals.GetValueOrDefault(stream);
                    var metered = state.Decide(Meter(stream, before, before + amount));
                    if (metered.Event is not null)
                    {
                        state = state.Apply(metered.Event);
                        totals[stream] = before + amount;
                    }
                }

                Assert.InRange(state.SpentMicro, 0UL, state.AcceptedMicro);
                Assert.Equal(totals.Values.Aggregate(0UL, (a, b) => a + b), state.SpentMicro);
                Assert.All(totals, t => Assert.Equal(t.Value, state.ToView(t.Key).RequestCost.MicroUnits));
            }
        );

    /// <summary>Returns the state after a round trip through a snapshot.</summary>
    private static PayeeChannelState Reread(PayeeChannelState state)
    {
        var bytes = ChannelJournal.Format.ToBytes(new PayeeChannelSnapshot(state));
        return ((PayeeChannelSnapshot)ChannelJournal.Format.FromBytes("payee-snapshot:1", bytes)).State;
    }

    private static PayeeChannelState Do(PayeeChannelState state, object command)
    {
        var decision = command switch
        {
            PayeeChannelCommands.AddToBalance take => state.Decide(take),
            MeteringCommands.Meter meter => state.Decide(meter),
            PayeeChannelCommands.Resolve resolve => state.Decide(resolve),
            _ => throw new ArgumentException("Unsupported command.", nameof(command)),
        };
        return state.Apply(decision.Event ?? throw new InvalidOperationException($"The command produced no event. Reply: {decision.Reply}"));
    }

    private static PayeeChannelCommands.AddToBalance Take(ulong cumulative) =>
        new(ChannelPair.ChannelId, PayerId, new() { ChannelId = ByteString.Empty, CumulativeMicro = cumulative });

    private static MeteringCommands.Meter Meter(string stream, ulong from, ulong total) =>
        new(ChannelPair.ChannelId, PayerId, stream, Amount.MicroUsdc(from), Amount.MicroUsdc(total));
}
