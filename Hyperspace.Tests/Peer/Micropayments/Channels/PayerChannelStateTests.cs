using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Micropayments.Channels;

public class PayerChannelStateTests
{
    private static readonly PayerChannelState InFlight = ChannelPair.OpenPayer.Apply(new PayerChannelEvents.VoucherIssued("a", 100, 100));

    [Fact]
    public void First_payment_opens_the_channel_and_a_pending_proposal_is_retried_unchanged()
    {
        var fresh = new PayerChannelState(ChannelPair.Key);
        Assert.IsType<PayDecision.QueryCredit>(fresh.Decide(ChannelPair.Pay("a", 100)));
        var proposed = fresh.Apply(new PayerChannelEvents.Proposed(ChannelPair.Payee.PeerId.ToString(), ChannelPair.Terms));
        Assert.IsType<PayDecision.Open>(proposed.Decide(ChannelPair.Pay("a", 100)));
        Assert.IsType<PayDecision.QueryCredit>(proposed.Apply(new PayerChannelEvents.Withdrawn()).Decide(ChannelPair.Pay("a", 100)));
    }

    /// <summary>Otherwise, the deposit would stay in the escrow and this peer would have no record of it.</summary>
    [Fact]
    public void Payment_does_not_replace_a_channel_that_is_being_funded()
    {
        var funding = new PayerChannelState(ChannelPair.Key).Apply(
            new PayerChannelEvents.Proposed(ChannelPair.Payee.PeerId.ToString(), ChannelPair.Terms, Funded: true)
        );
        Assert.IsType<PayDecision.Open>(funding.Decide(ChannelPair.Pay("a", 100)));
        var expensive = ChannelPair.Pay("a", funding.DepositMicro + 1);
        Assert.Equal(ErrorCodes.Conflict, Assert.IsType<PayDecision.Refuse>(funding.Decide(expensive)).Refusal.Code);

        // The deposit may have been sent while the credit query to the payee was in flight.
        Assert.Equal(ErrorCodes.Conflict, MakeRoom(funding, expensive.Price.MicroUnits, 1_000_000).Refusal?.Code);
    }

    [Fact]
    public void Closed_handles_and_those_of_a_busy_token_do_not_evict_an_open_handle()
    {
        var kept = new ChannelHandle("kept", ChannelPair.ChannelId, 1, HasDeposit: false, TokenId: null);
        const int Capacity = RecentRequests<ChannelHandle>.Capacity;
        Assert.All([kept with { IsClosed = true }, kept with { TokenId = "busy" }], other =>
        {
            var state = Enumerable.Range(1, Capacity).Aggregate(ChannelPair.OpenPayer.Apply(kept), (all, i) => all.Apply(other with { Name = $"{i}" }));
            Assert.Equal(kept, state.FindHandle("kept"));
            Assert.Null(state.FindHandle("1"));
            Assert.NotNull(state.FindHandle($"{Capacity}"));
        });
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Last_handle_closes_an_escrow_channel_unless_another_payment_is_in_flight(bool isInFlight)
    {
        var funded = (isInFlight ? InFlight : ChannelPair.OpenPayer) with { Funded = true };
        var handle = new ChannelHandle("h", ChannelPair.ChannelId, 1, HasDeposit: true, TokenId: null);
        var payer = new Model.SimulatedPayer(funded.Apply(handle), deposits: false, micro => ChannelPair.Voucher(micro), (_, _) => { });
        payer.Restart(isReconciled: true);
        payer.Send(new ChannelHandleCommands.Close(ChannelPair.Key, "h", TokenId: null));
        payer.Write();
        Assert.Equal((true, !isInFlight), (payer.State.FindHandle("h")!.IsClosed, payer.State.IsClosing));
    }

    [Fact]
    public void Closed_channel_keeps_its_payee_when_the_next_channel_is_refused()
    {
        var after = ChannelPair
            .OpenPayer.Apply(new PayerChannelEvents.Closed(0, 1000))
            .Apply(new PayerChannelEvents.Proposed(ChannelPair.Payee.PeerId.ToString(), ChannelPair.Terms))
            .Apply(new PayerChannelEvents.Withdrawn());
        Assert.Equal(ChannelPair.Payee.PeerId.ToString(), Assert.Single(after.GetHistory().Channels).PayeePeerId);
    }

    [Theory]
    [InlineData(1UL, 7_000UL, 7_000UL)]
    [InlineData(1UL, 20_000UL, 10_000UL)]
    [InlineData(15_000UL, 20_000UL, 15_000UL)]
    [InlineData(1UL, null, 5_000UL)]
    [InlineData(7_001UL, 7_000UL, null)]
    [InlineData(5_001UL, null, null)]
    public void Deposit_is_capped_by_the_reported_credit_or_else_by_the_payees_terms(ulong price, ulong? room, ulong? deposit)
    {
        var (evt, refusal) = MakeRoom(new PayerChannelState(ChannelPair.Key), price, room);
        Assert.Equal(deposit, (evt as PayerChannelEvents.Proposed)?.Terms.DepositMicro);
        Assert.Equal(deposit is null ? ErrorCodes.PaymentOverDeposit : null, refusal?.Code);
    }

    [Theory]
    [InlineData(901UL, 7_000UL, 8_000UL)]
    [InlineData(950UL, 50UL, 1_050UL)]
    [InlineData(951UL, 50UL, null)]
    public void Top_up_covers_at_least_the_shortfall(ulong price, ulong room, ulong? raised)
    {
        // 100 of the deposit of 1,000 is spent.
        var used = InFlight.Apply(InFlight.Resolve("a", accepted: true)!);
        Assert.Equal(raised, (MakeRoom(used, price, room).Event as PayerChannelEvents.TopUpBegun)?.DepositMicro);
        Assert.Equal((null, null), MakeRoom(used.Apply(new PayerChannelEvents.TopUpBegun(2_000)), price, room));
    }

    [Fact]
    public void Second_top_up_computed_from_the_same_deposit_is_refused()
    {
        var deposit = ChannelPair.OpenPayer.DepositMicro;
        var first = new PayerChannelCommands.TopUp(ChannelPair.Key, deposit + 100) { ExpectedDepositMicro = deposit };
        var begun = ChannelPair.OpenPayer.Decide(first).Event!;
        var rising = ChannelPair.OpenPayer.Apply(begun);
        Assert.Equal(ErrorCodes.Conflict, rising.Decide(first).Refusal?.Code);
        Assert.Equal(ErrorCodes.Conflict, rising.Apply(new PayerChannelEvents.TopUpEnded(deposit + 100)).Decide(first).Refusal?.Code);
        Assert.Equal((null, null), rising.Decide(first with { ExpectedDepositMicro = null }));
    }

    [Fact]
    public void Voucher_amount_is_the_accepted_total_plus_the_price()
    {
        Assert.Equal(new PayDecision.Issue(new("a", 100, 100)), ChannelPair.OpenPayer.Decide(ChannelPair.Pay("a", 100)));
        var accepted = InFlight.Apply(InFlight.Resolve("a", accepted: true)!);
        Assert.Equal(new PayDecision.Issue(new("b", 50, 150)), accepted.Decide(ChannelPair.Pay("b", 50)));
        var refused = InFlight.Apply(InFlight.Resolve("a", accepted: false)!);
        Assert.Equal(new PayDecision.Issue(new("b", 50, 50)), refused.Decide(ChannelPair.Pay("b", 50)));
        Assert.Equal(100UL, refused.SignedMicro);
    }

    [Fact]
    public void In_flight_voucher_blocks_other_payments_and_is_reused_for_the_same_request()
    {
        Assert.IsType<PayDecision.Wait>(InFlight.Decide(ChannelPair.Pay("b", 50)));
        Assert.Equal(new PayDecision.Repeat(100, 100), InFlight.Decide(ChannelPair.Pay("a", 100)));
        var accepted = InFlight.Apply(InFlight.Resolve("a", accepted: true)!);
        Assert.Equal(new PayDecision.Repeat(100, 100), accepted.Decide(ChannelPair.Pay("a", 100)));
    }

    public static TheoryData<string, string, object> Refusals()
    {
        var terms = ChannelPair.PayeeTerms;
        return new()
        {
            { "a paid request at another price", ErrorCodes.Conflict, ChannelPair.Pay("a", 99) },
            { "nothing to pay", ErrorCodes.InvalidAmount, ChannelPair.Pay("b", 0) },
            { "no request id", ErrorCodes.InvalidParams, ChannelPair.Pay("", 1) },
            {
                "another payee",
                ErrorCodes.InvalidParams,
                ChannelPair.Pay("b", 1) with
                {
                    ChannelKey = new ChannelKey(ChannelPair.Stranger.PeerId.ToString(), Currency.Usdc),
                }
            },
            { "another currency", ErrorCodes.InvalidParams, ChannelPair.Pay("b", 1) with { Price = new Amount(1, Currency.Parse("EURC")) } },
            { "terms in another currency", ErrorCodes.ChannelRefused, ChannelPair.Pay("b", 1) with { Terms = new PaymentTerms(terms) { Currency = "EURC" } } },
            {
                "terms with another wallet",
                ErrorCodes.ChannelRefused,
                ChannelPair.Pay("b", 1) with
                {
                    Terms = new PaymentTerms(terms) { Payee = ChannelPair.Bytes(9, 20) },
                }
            },
            { "terms with another chain", ErrorCodes.ChannelRefused, ChannelPair.Pay("b", 1) with { Terms = new PaymentTerms(terms) { ChainId = 1 } } },
            {
                "malformed terms",
                ErrorCodes.ChannelRefused,
                ChannelPair.Pay("b", 1) with
                {
                    Terms = new PaymentTerms(terms) { Escrow = ChannelPair.Bytes(9, 19) },
                }
            },
        };
    }

    [Theory]
    [MemberData(nameof(Refusals))]
    public void Invalid_payment_is_refused_with_a_specific_error_code(string what, string code, object pay)
    {
        var used = InFlight.Apply(InFlight.Resolve("a", accepted: true)!);
        var refuse = Assert.IsType<PayDecision.Refuse>(used.Decide((PayerChannelCommands.Pay)pay));
        Assert.True(code == refuse.Refusal.Code, what);
    }

    [Fact]
    public void Channel_is_refused_for_a_wallet_that_is_not_bound_to_the_payee()
    {
        var fresh = new PayerChannelState(ChannelPair.Key);
        Assert.All(
            [
                ChannelPair.Pay("a", 1) with
                {
                    PayeeBinding = new IdentityBinding(),
                },
                ChannelPair.Pay("a", 1) with
                {
                    PayeeBinding = ChannelPair.Stranger.Binding,
                },
                ChannelPair.Pay("a", 1) with
                {
                    Terms = new PaymentTerms(ChannelPair.PayeeTerms) { Payee = ChannelPair.Bytes(9, 20) },
                },
            ],
            pay => Assert.Equal(ErrorCodes.ChannelRefused, Assert.IsType<PayDecision.Refuse>(fresh.Decide(pay)).Refusal.Code)
        );
    }

    [Fact]
    public void Entire_deposit_can_be_spent() =>
        Assert.Equal(new PayDecision.Issue(new("b", 900, 1_000)), InFlight.Apply(InFlight.Resolve("a", accepted: true)!).Decide(ChannelPair.Pay("b", 900)));

    [Fact]
    public void Request_outcome_is_known_unless_the_request_is_in_flight()
    {
        Assert.Null(InFlight.GetOutcome("a"));
        Assert.Equal(PaymentOutcome.Refused, InFlight.GetOutcome("never signed")!.Outcome);
        var accepted = InFlight.Apply(InFlight.Resolve("a", accepted: true)!);
        Assert.Equal(new PaymentStatus("a", PaymentOutcome.Accepted, Amount.MicroUsdc(100)), accepted.GetOutcome("a"));
        Assert.Null(accepted.Resolve("a", accepted: false));
        var refused = InFlight.Apply(InFlight.Resolve("a", accepted: false)!);
        Assert.Equal(new PaymentStatus("a", PaymentOutcome.Refused, Amount.MicroUsdc(0)), refused.GetOutcome("a"));
    }

    [Theory]
    [InlineData(0UL, false, false, 0UL, 0)]
    [InlineData(100UL, true, true, 100UL, 0)]
    [InlineData(100UL, false, true, 100UL, 0)]
    [InlineData(0UL, true, true, 100UL, 0)]
    [InlineData(300UL, false, true, 300UL, 1)]
    [InlineData(50UL, false, false, 50UL, 1)]
    [InlineData(301UL, false, false, 0UL, 0)]
    [InlineData(ulong.MaxValue, true, true, 100UL, 0)]
    public void Amount_held_by_the_payee_counts_as_paid_up_to_the_signed_amount(
        ulong heldMicro,
        bool saysPaid,
        bool accepted,
        ulong acceptedMicro,
        int contradictions
    )
    {
        // A voucher for 300 was reported as refused before the voucher for 100 was signed.
        var state = ChannelPair.OpenPayer.Apply(new PayerChannelEvents.VoucherIssued("dear", 300, 300));
        state = state.Apply(state.Resolve("dear", accepted: false)!).Apply(new PayerChannelEvents.VoucherIssued("a", 100, 100));
        state = state.Apply(
            state.Resolve(
                "a",
                new ChannelStanding
                {
                    Known = true,
                    AcceptedMicro = heldMicro,
                    SpentMicro = heldMicro,
                    RequestPaid = saysPaid,
                }
            )!
        );
        Assert.Equal(
            (accepted, acceptedMicro, contradictions),
            (state.GetOutcome("a")!.Outcome == PaymentOutcome.Accepted, state.AcceptedMicro, state.Contradictions)
        );
        Assert.Equal(new PayDecision.Issue(new("b", 10, acceptedMicro + 10)), state.Decide(ChannelPair.Pay("b", 10)));
    }

    [Fact]
    public void Payee_that_twice_keeps_a_refused_voucher_receives_no_more_payments()
    {
        var state = ChannelPair.OpenPayer;
        for (var i = 0; i < 2; i++)
        {
            Assert.IsType<PayDecision.Issue>(state.Decide(ChannelPair.Pay($"c{i}", 10)));
            var held = state.AcceptedMicro + 300;
            state = state.Apply(new PayerChannelEvents.VoucherIssued($"d{i}", 300, held)).Apply(new PayerChannelEvents.Resolved($"d{i}", false));
            state = state.Apply(new PayerChannelEvents.VoucherIssued($"e{i}", 10, state.AcceptedMicro + 10));
            state = state.Apply(
                state.Resolve(
                    $"e{i}",
                    new ChannelStanding
                    {
                        Known = true,
                        AcceptedMicro = held,
                        SpentMicro = held,
                    }
                )!
            );
        }

        Assert.Equal(ErrorCodes.ChannelRefused, Assert.IsType<PayDecision.Refuse>(state.Decide(ChannelPair.Pay("f", 10))).Refusal.Code);
    }

    [Fact]
    public void Voucher_in_a_window_covers_the_paid_total_the_in_flight_total_and_the_price()
    {
        var state = ChannelPair.OpenPayer with { Window = 3 };
        foreach (var (id, price, cumulative) in ((string, ulong, ulong)[])[("a", 100, 100), ("b", 50, 150), ("c", 7, 157)])
        {
            Assert.Equal(new PayDecision.Issue(new(id, price, cumulative)), state.Decide(ChannelPair.Pay(id, price)));
            state = state.Apply(new PayerChannelEvents.VoucherIssued(id, price, cumulative));
        }

        Assert.IsType<PayDecision.Wait>(state.Decide(ChannelPair.Pay("d", 1)));
        Assert.Equal(new PayDecision.Repeat(50, 150), state.Decide(ChannelPair.Pay("b", 50)));

        // The middle payment is refused, so its amount becomes balance for later payments.
        state = state.Apply(state.Resolve("b", accepted: false)!);
        Assert.Equal(new PayDecision.Issue(new("d", 1, 108)), state.Decide(ChannelPair.Pay("d", 1)));
        Assert.IsType<PayDecision.Wait>(state.Decide(ChannelPair.Pay("d", 900)));
        Assert.Equal((157UL, 107UL, 0UL), (state.SignedMicro, state.InFlightMicro, state.AcceptedMicro));

        // A contradiction reduces the window to one voucher.
        state = state.Apply(new PayerChannelEvents.Resolved("a", true, HeldMicro: 120));
        Assert.Equal((120UL, 1), (state.AcceptedMicro, state.Contradictions));
        Assert.IsType<PayDecision.Wait>(state.Decide(ChannelPair.Pay("d", 1)));
        state = state.Apply(state.Resolve("c", accepted: true)!);
        Assert.Equal(new PayDecision.Issue(new("d", 1, 128)), state.Decide(ChannelPair.Pay("d", 1)));
        Assert.Equal(
            state.ToView(),
            (
                (PayerChannelSnapshot)ChannelJournal.Format.FromBytes("payer-snapshot:1", ChannelJournal.Format.ToBytes(new PayerChannelSnapshot(state)))
            ).State.ToView()
        );
    }

    [Theory]
    [InlineData(0UL, 100UL)]
    [InlineData(90UL, 100UL)]
    [InlineData(300UL, 300UL)]
    [InlineData(301UL, 100UL)]
    public void Final_voucher_covers_the_paid_amount_or_the_signed_amount_that_the_payee_requires(ulong requiredMicro, ulong finalMicro)
    {
        var state = ChannelPair.OpenPayer.Apply(new PayerChannelEvents.VoucherIssued("dear", 300, 300));
        state = state.Apply(state.Resolve("dear", accepted: false)!).Apply(new PayerChannelEvents.VoucherIssued("a", 100, 100));
        state = state.Apply(state.Resolve("a", accepted: true)!);
        Assert.Equal(finalMicro, state.CurrentChannel.GetFinalMicro(requiredMicro, 0));
    }

    [Fact]
    public void Closed_channel_releases_its_credit_except_for_the_settled_amount()
    {
        var used = InFlight.Apply(InFlight.Resolve("a", accepted: true)!).Apply(new PayerChannelEvents.ClosingBegun());
        Assert.Equal(ErrorCodes.ChannelNotFound, Assert.IsType<PayDecision.Refuse>(used.Decide(ChannelPair.Pay("b", 1))).Refusal.Code);
        var id = Google.Protobuf.ByteString.CopyFrom(ChannelIds.Compute(ChannelPair.Terms));
        var reported = new ChannelStanding
        {
            ChannelId = id,
            Known = true,
            Closed = true,
            SettledMicro = 100,
            RefundedMicro = 900,
        };
        Assert.Null(used.DecideClosed(new ChannelStanding(reported) { SettledMicro = 101 }));
        Assert.Null(used.DecideClosed(new ChannelStanding(reported) { ChannelId = ChannelPair.Bytes(1, 32) }));
        Assert.Null(used.DecideClosed(new ChannelStanding(reported) { Closed = false }));
        var closed = used.Apply(used.DecideClosed(reported)!);
        var view = Assert.Single(closed.GetHistory().Channels);
        Assert.Equal((ChannelPhase.Closed, 100UL, 900UL), (view.Phase, view.Settled.MicroUnits, view.Refunded.MicroUnits));
        Assert.IsType<PayDecision.QueryCredit>(closed.Decide(ChannelPair.Pay("b", 4_900)));
        Assert.Null(MakeRoom(closed, 4_900, room: null).Refusal);
        Assert.Equal(ErrorCodes.PaymentOverDeposit, MakeRoom(closed, 4_901, room: null).Refusal?.Code);
        Assert.Equal(ErrorCodes.Conflict, Assert.IsType<PayDecision.Refuse>(closed.Decide(ChannelPair.Pay("a", 100))).Refusal.Code);
    }

    [Fact]
    public void Refused_replacement_leaves_the_previous_channel_unchanged()
    {
        var used = InFlight.Apply(InFlight.Resolve("a", accepted: true)!);
        Assert.IsType<PayDecision.QueryCredit>(used.Decide(ChannelPair.Pay("b", 901)));
        var proposed = used.Apply(PayerChannelState.Propose(ChannelPair.Pay("b", 901), ChannelPair.Payer.Wallet.Address.Span, new byte[32], 1_000));
        Assert.Equal((0UL, 0UL, 0L, false), (proposed.SignedMicro, proposed.AcceptedMicro, proposed.Vouchers, proposed.IsOpen));
        Assert.Equal(2, proposed.GetHistory().Channels.Count);
        var back = proposed.Apply(new PayerChannelEvents.Withdrawn());
        Assert.Equal(used.ToView(), back.ToView());
        Assert.Equal(new PayDecision.Issue(new("c", 900, 1_000)), back.Decide(ChannelPair.Pay("c", 900)));
    }

    private static (object? Event, Refusal? Refusal) MakeRoom(PayerChannelState state, ulong price, ulong? room) =>
        state.DecideOpenOrTopUp(
            ChannelPair.Pay("new", price),
            room is { } micro ? new PeerCredit { LimitMicro = 30_000, RoomMicro = micro } : null,
            ChannelPair.Payer.Wallet.Address.Span,
            new byte[32],
            depositMicro: 10_000
        );
}
