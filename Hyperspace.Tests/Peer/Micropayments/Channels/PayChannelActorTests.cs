using Akka.Actor;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Engine;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Micropayments.Channels;

/// <summary>Tests both sides of a channel on the real engine, each with its own journal.</summary>
public sealed class PayChannelActorTests : IAsyncLifetime
{
    private readonly LoopbackNetwork _network = new();
    private int _window = 1;
    private IRpc _payerRpc = null!;
    private IRpc _payeeRpc = null!;
    private TimeSpan? _backoff;
    private TimeSpan _inFlightTimeout = HangGuard.Never;
    private EngineFixture _payer = null!;
    private EngineFixture _payee = null!;

    public async Task InitializeAsync()
    {
        _payer = await StartAsync(ChannelPair.Payer, rpc => _payerRpc = rpc);
        _payee = await StartAsync(ChannelPair.Payee, rpc => _payeeRpc = rpc);
    }

    public async Task DisposeAsync()
    {
        await _payer.DisposeAsync();
        await _payee.DisposeAsync();
    }

    [Fact]
    public async Task Channel_keeps_its_state_and_accepts_payments_after_both_sides_restart()
    {
        await PayAndServeAsync("a", 100);
        await PayAndServeAsync("b", 150);
        await _payer.RestartAsync();
        await _payee.RestartAsync();

        var paying = Assert.Single((await TotalsAsync(_payer)).Paying);
        Assert.Equal((250UL, 250UL, 2L, false), (paying.Signed.MicroUnits, paying.Accepted.MicroUnits, paying.Vouchers, paying.InFlight));
        var receiving = Assert.Single((await TotalsAsync(_payee)).Receiving);
        Assert.Equal(
            (paying.ChannelId, 250UL, 250UL, 2L),
            (receiving.ChannelId, receiving.Accepted.MicroUnits, receiving.Spent.MicroUnits, receiving.Vouchers)
        );
        Assert.Empty((await TotalsAsync(_payee)).Paying);

        var third = await PayAndServeAsync("c", 50);
        Assert.Equal(300UL, third.Voucher.CumulativeMicro);

        // A replay of a request that was served before the restart is recognized and not charged.
        var replay = (VoucherAccepted)await AcceptAsync((await PayAsync("a", 100)).Voucher, "a", 100);
        Assert.Equal((true, true, 300UL), (replay.IsDuplicate, replay.WasDelivered, replay.Spent.MicroUnits));
    }

    [Fact]
    public async Task Restarted_payer_queries_the_payee_once_and_signs_nothing_until_it_responds()
    {
        await PayAndServeAsync("a", 100);
        await _payer.RestartAsync();
        _network.Reachable = false;
        var calls = _network.Calls;
        Assert.Equal(ErrorCodes.PeerUnreachable, (await Payer.Ask<Refusal>(Pay("b", 50), EngineFixture.Timeout)).Code);
        Assert.Equal(calls + 1, _network.Calls);

        _network.Reachable = true;
        Assert.Equal(150UL, (await PayAndServeAsync("b", 50)).Voucher.CumulativeMicro);
        Assert.Equal(200UL, (await PayAndServeAsync("c", 50)).Voucher.CumulativeMicro);
        Assert.Equal(calls + 2, _network.Calls);
    }

    [Fact]
    public async Task Payments_continue_after_a_payer_restart_when_the_payee_metered_more_than_it_reported()
    {
        var stream = await PayAsync("s", 110);
        var (channel, payees) = (ChannelIds.ToId(stream.Voucher.ChannelId.Span), _payee.Get<ActorKeys.PayeeChannels>());
        Task<object> MeterAsync(ulong from, ulong total) =>
            payees.Ask<object>(
                new MeteringCommands.Meter(channel, ChannelPair.PayerId, "s", Amount.MicroUsdc(from), Amount.MicroUsdc(total)),
                EngineFixture.Timeout
            );
        Assert.IsType<VoucherAccepted>(
            await payees.Ask<object>(new PayeeChannelCommands.AddToBalance(channel, ChannelPair.PayerId, stream.Voucher), EngineFixture.Timeout)
        );
        Assert.IsType<VoucherAccepted>(await MeterAsync(0, 100));
        await Payer.Ask<PaymentStatus>(new MeteringCommands.EndStream(ChannelPair.Key, "s", Amount.MicroUsdc(100)), EngineFixture.Timeout);
        Assert.IsType<VoucherAccepted>(await MeterAsync(100, 105));

        await _payer.RestartAsync();
        Assert.Equal(155UL, (await PayAndServeAsync("b", 50)).Voucher.CumulativeMicro);
        Assert.Equal(205UL, (await PayAndServeAsync("c", 50)).Voucher.CumulativeMicro);
    }

    [Fact]
    public async Task Concurrent_first_vouchers_open_one_channel_without_a_request_to_the_payee()
    {
        _window = 8;
        await _payer.DisposeAsync();
        _payer = await StartAsync(ChannelPair.Payer, rpc => _payerRpc = rpc);
        var signed = await Task.WhenAll(Enumerable.Range(0, 8).Select(i => PayWithOpeningAsync($"r{i}", 10)));
        Assert.All(await Task.WhenAll(signed.Select(DeliverAsync)), reply => Assert.IsType<VoucherAccepted>(reply));
        await Task.WhenAll(signed.Select(s => ReportAsync(s.RequestId, PaymentOutcome.Accepted)));

        var next = await PayWithOpeningAsync("next", 10);
        Assert.Equal((90UL, null, 0), (next.Voucher.CumulativeMicro, next.Opening, _network.Calls));
        Assert.Equal(80UL, Assert.Single((await TotalsAsync(_payee)).Receiving).Spent.MicroUnits);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task First_voucher_has_a_final_outcome_after_a_payer_restart(bool wasDelivered)
    {
        var first = await PayWithOpeningAsync("a", 100);
        if (wasDelivered)
        {
            Assert.IsType<VoucherAccepted>(await DeliverAsync(first));
        }

        await _payer.RestartAsync();
        Assert.Equal(wasDelivered ? PaymentOutcome.Accepted : PaymentOutcome.Refused, (await ResolveAsync("a")).Outcome);

        // A delayed or replayed call changes nothing.
        Assert.Equal(wasDelivered, await DeliverAsync(first) is VoucherAccepted);
        Assert.Equal(first.Voucher.ChannelId, (await PayAndServeAsync("b", 50)).Voucher.ChannelId);
        await CloseAndCheckAsync(wasDelivered ? 150UL : 50, wasDelivered ? 850UL : 950);
    }

    [Fact]
    public async Task Rejected_opening_falls_back_to_the_reported_credit_and_stays_invalid()
    {
        Task<object> LimitAsync(ulong micro) =>
            _payee
                .Get<ActorKeys.Channels>()
                .Ask<object>(new CreditCommands.SetLimit(ChannelPair.PayerId.Value, Currency.Usdc, Amount.MicroUsdc(micro)), EngineFixture.Timeout);
        await LimitAsync(300);
        var first = await PayWithOpeningAsync("a", 100);
        Assert.Equal(ErrorCodes.ChannelNotFound, Assert.IsType<VoucherRefused>(await DeliverAsync(first)).Code);
        await ReportAsync("a", PaymentOutcome.Refused);
        Assert.Null((await PayAndServeAsync("a", 100)).Opening);

        await LimitAsync(5_000);
        Assert.IsType<VoucherRefused>(await DeliverAsync(first));
        await CloseAndCheckAsync(100, 200);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Abandoned_call_costs_nothing_when_the_payee_returns_after_a_payer_restart(bool wasServed)
    {
        var signed = await PayWithOpeningAsync("a", 100);
        _network.Reachable = false;
        await Payer.Ask<PayerChannelView>(new PayerChannelCommands.Abandon(ChannelPair.Key, "a", new("s")), EngineFixture.Timeout);
        await _payer.RestartAsync();
        if (wasServed)
        {
            var accepted = Assert.IsType<VoucherAccepted>(await DeliverAsync(signed));
            await _payee.Get<ActorKeys.PayeeChannels>().Ask<object>(new PayeeChannelCommands.Delivered(accepted.ChannelId, "a"), EngineFixture.Timeout);
        }

        _network.Reachable = true;
        var status = await Eventually.PollAsync(() => ResolveAsync("a"), known => known.Outcome != PaymentOutcome.Unknown);
        Assert.Equal((0UL, wasServed ? 100UL : 0), (status.Cost.MicroUnits, status.Refunded.MicroUnits));
        await CloseAndCheckAsync(0, 1_000);
    }

    [Theory]
    [InlineData("task.sum")]
    [InlineData("search")]
    public async Task Stranger_is_refunded_for_an_abandoned_call(string tool)
    {
        ((FakePeerDirectory)_payee.Services.GetRequiredService<IPeerDirectory>()).Set(PayerId, PeerRelation.Stranger);
        var accepted = Assert.IsType<VoucherAccepted>(await DeliverAsync(await PayWithOpeningAsync("a", 100), tool));
        await _payee.Get<ActorKeys.PayeeChannels>().Ask<object>(new PayeeChannelCommands.Delivered(accepted.ChannelId, "a"), EngineFixture.Timeout);
        _network.Reachable = false;
        await Payer.Ask<PayerChannelView>(new PayerChannelCommands.Abandon(ChannelPair.Key, "a", new("s")), EngineFixture.Timeout);
        await _payer.RestartAsync();

        _network.Reachable = true;
        var status = await Eventually.PollAsync(() => ResolveAsync("a"), known => known.Outcome != PaymentOutcome.Unknown);
        Assert.Equal(0UL, status.Cost.MicroUnits);
    }

    [Fact]
    public async Task Payment_waits_for_the_in_flight_voucher()
    {
        var first = await PayAsync("a", 100);
        var second = Payer.Ask<VoucherSigned>(Pay("b", 100), EngineFixture.Timeout);
        var view = await Payer.Ask<PayerChannelView>(new PayerChannelCommands.Get(ChannelPair.Key), EngineFixture.Timeout);
        Assert.Equal((true, 1L), (view.InFlight, view.Vouchers));
        Assert.False(second.IsCompleted);
        Assert.Equal(first.Voucher, (await PayAsync("a", 100)).Voucher);

        await AcceptAsync(first.Voucher, "a", 100);
        await ReportAsync("a", PaymentOutcome.Accepted);
        Assert.Equal(200UL, (await second).Voucher.CumulativeMicro);
    }

    [Fact]
    public async Task Window_of_in_flight_payments_arrives_in_any_order_and_survives_a_restart()
    {
        _window = 8;
        await _payer.DisposeAsync();
        _payer = await StartAsync(ChannelPair.Payer, rpc => _payerRpc = rpc);
        var signed = await Task.WhenAll(Enumerable.Range(0, 8).Select(i => PayAsync($"r{i}", 10)));
        Assert.Equal([10UL, 20, 30, 40, 50, 60, 70, 80], signed.Select(s => s.Voucher.CumulativeMicro).Order().ToArray());
        foreach (var voucher in signed.OrderByDescending(s => s.Voucher.CumulativeMicro).Where(s => s.RequestId != "r3"))
        {
            Assert.IsType<VoucherAccepted>(await AcceptAsync(voucher.Voucher, voucher.RequestId, 10));
        }

        await ReportAsync("r0", PaymentOutcome.Accepted);
        await _payer.RestartAsync();
        Assert.Equal(PaymentOutcome.Refused, (await ResolveAsync("r3")).Outcome);
        Assert.Equal(PaymentOutcome.Accepted, (await ResolveAsync("r7")).Outcome);
        var next = await PayAndServeAsync("r8", 10);
        Assert.Equal(80UL, next.Voucher.CumulativeMicro);
        await CloseAndCheckAsync(80, 920);
    }

    [Fact]
    public async Task Manual_channel_is_opened_paid_topped_up_and_closed_with_exact_amounts()
    {
        var opened = await Payer.Ask<PayerChannelView>(new PayerChannelCommands.Open(ChannelPair.Key, Amount.MicroUsdc(500)), EngineFixture.Timeout);
        Assert.Equal((500UL, false), (opened.Deposit.MicroUnits, opened.OnChain));
        Assert.Equal(
            ErrorCodes.Conflict,
            (await Payer.Ask<Refusal>(new PayerChannelCommands.Open(ChannelPair.Key, Amount.MicroUsdc(500)), EngineFixture.Timeout)).Code
        );
        Assert.Equal(new PaymentStatus("a", PaymentOutcome.Accepted, Amount.MicroUsdc(300)), await SendAsync("a", 300));
        Assert.Equal(new PaymentStatus("a", PaymentOutcome.Accepted, Amount.MicroUsdc(300)), await SendAsync("a", 300));
        Assert.Equal(ErrorCodes.PaymentOverDeposit, ((Refusal)await SendAsync("b", 300)).Code);

        Assert.Equal(
            700UL,
            (await Payer.Ask<PayerChannelView>(new PayerChannelCommands.TopUp(ChannelPair.Key, 700), EngineFixture.Timeout)).Deposit.MicroUnits
        );
        Assert.Equal(
            700UL,
            (await Payer.Ask<PayerChannelView>(new PayerChannelCommands.TopUp(ChannelPair.Key, 700), EngineFixture.Timeout)).Deposit.MicroUnits
        );
        Assert.Equal(ErrorCodes.ChannelRefused, (await Payer.Ask<Refusal>(new PayerChannelCommands.TopUp(ChannelPair.Key, 5_001), EngineFixture.Timeout)).Code);
        Assert.IsType<PaymentStatus>(await SendAsync("b", 300));
        await _payer.RestartAsync();
        await _payee.RestartAsync();
        await CloseAndCheckAsync(600, 100);

        // The unused credit is released, so another channel can be opened.
        Assert.Equal(ErrorCodes.ChannelNotFound, ((Refusal)await SendAsync("c", 1)).Code);
        Assert.Equal(
            4_400UL,
            (await Payer.Ask<PayerChannelView>(new PayerChannelCommands.Open(ChannelPair.Key, Amount.MicroUsdc(4_400)), EngineFixture.Timeout))
                .Deposit
                .MicroUnits
        );
    }

    [Fact]
    public async Task Close_resumes_after_a_restart_once_the_payee_is_reachable()
    {
        Assert.Equal(700UL, (await PayAndServeAsync("a", 700)).Voucher.CumulativeMicro);
        _network.Reachable = false;
        Assert.Equal(ErrorCodes.PeerUnreachable, (await Payer.Ask<Refusal>(new PayerChannelCommands.Close(ChannelPair.Key), EngineFixture.Timeout)).Code);
        Assert.Equal(ErrorCodes.ChannelNotFound, (await Payer.Ask<Refusal>(Pay("b", 1), EngineFixture.Timeout)).Code);
        await _payer.RestartAsync();
        _network.Reachable = true;
        await Eventually.TrueAsync(async () => Assert.Single((await TotalsAsync(_payer)).Paying).Phase == ChannelPhase.Closed);
        await CheckClosedAsync(700, 300);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Close_first_claims_the_refund_of_a_call_that_a_crash_of_the_payee_interrupted(bool failsFirst)
    {
        await InterruptCallAsync();
        if (failsFirst)
        {
            Assert.Equal(ErrorCodes.PeerUnreachable, (await Payer.Ask<Refusal>(new PayerChannelCommands.Close(ChannelPair.Key), EngineFixture.Timeout)).Code);
        }

        _network.Reachable = true;
        await CloseAndCheckAsync(100, 900);
        Assert.Equal(250UL, (await ResolveAsync("lost")).Refunded.MicroUnits);
    }

    [Fact]
    public async Task Failing_refund_query_postpones_a_close_only_up_to_the_limit()
    {
        await InterruptCallAsync();
        _payeeRpc.Handle(RpcMethods.ChannelStatus, (_, _) => throw new RpcException(RpcStatus.Unavailable, "The peer is starting."));
        _network.Reachable = true;
        for (var i = 0; i < ChannelLimits.MaxPostponedCloses; i++)
        {
            Assert.Equal(ErrorCodes.PeerUnreachable, (await Payer.Ask<Refusal>(new PayerChannelCommands.Close(ChannelPair.Key), EngineFixture.Timeout)).Code);
        }

        await CloseAndCheckAsync(350, 650);
    }

    [Fact]
    public async Task Refused_payment_releases_its_amount_for_the_next_voucher()
    {
        await PayAsync("a", 100);
        Assert.Equal(new PaymentStatus("a", PaymentOutcome.Refused, Amount.MicroUsdc(0)), await ReportAsync("a", PaymentOutcome.Refused));
        Assert.Equal(60UL, (await PayAsync("b", 60)).Voucher.CumulativeMicro);
    }

    [Fact]
    public async Task Voucher_in_flight_during_a_restart_is_resolved_by_querying_the_payee()
    {
        var paid = await PayAsync("a", 100);
        await AcceptAsync(paid.Voucher, "a", 100);
        await _payer.RestartAsync();
        Assert.Equal(200UL, (await PayAsync("b", 100)).Voucher.CumulativeMicro);
        Assert.Equal(PaymentOutcome.Accepted, (await ResolveAsync("a")).Outcome);

        // "b" is never sent. The payee reports it as unpaid and rejects it from then on.
        var lost = await PayAsync("b", 100);
        await _payer.RestartAsync();
        Assert.Equal(new PaymentStatus("b", PaymentOutcome.Refused, Amount.MicroUsdc(0)), await ResolveAsync("b"));
        Assert.Equal(ErrorCodes.Conflict, ((VoucherRefused)await AcceptAsync(lost.Voucher, "b", 100)).Code);
        Assert.Equal(150UL, (await PayAndServeAsync("c", 50)).Voucher.CumulativeMicro);
    }

    [Fact]
    public async Task Payment_stays_pending_while_the_payee_is_unreachable_and_is_resolved_later()
    {
        var paid = await PayAsync("a", 100);
        await AcceptAsync(paid.Voucher, "a", 100);
        _network.Reachable = false;
        Assert.Equal(PaymentOutcome.Unknown, (await ReportAsync("a", PaymentOutcome.Unknown)).Outcome);
        var next = Payer.Ask<VoucherSigned>(Pay("b", 10), EngineFixture.Timeout);
        Assert.Equal(1, (await Payer.Ask<PayerChannelView>(new PayerChannelCommands.Get(ChannelPair.Key), EngineFixture.Timeout)).Vouchers);

        _network.Reachable = true;
        Assert.Equal(110UL, (await next).Voucher.CumulativeMicro);
        Assert.Equal(PaymentOutcome.Accepted, (await ResolveAsync("a")).Outcome);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Broken_stream_is_no_longer_metered_and_the_next_payment_is_accepted_immediately(bool restarts)
    {
        var paid = await Payer.Ask<VoucherSigned>(Pay("s", 100) with { IsStream = true }, EngineFixture.Timeout);
        var id = ChannelIds.ToId(paid.Voucher.ChannelId.Span);
        Assert.IsType<VoucherAccepted>(await AskPayeeAsync(new PayeeChannelCommands.AddToBalance(id, ChannelPair.PayerId, paid.Voucher)));
        Assert.IsType<VoucherAccepted>(await MeterAsync(0, 40));
        Assert.Equal(new PaymentStatus("s", PaymentOutcome.Accepted, Amount.MicroUsdc(40)), await ReportAsync("s", PaymentOutcome.Unknown));
        if (restarts)
        {
            await _payee.RestartAsync();
        }

        Assert.Equal(ErrorCodes.Conflict, Assert.IsType<VoucherRefused>(await MeterAsync(40, 100)).Code);
        Assert.Equal(110UL, (await PayAndServeAsync("a", 70)).Voucher.CumulativeMicro);
        Assert.Equal(
            (110UL, 110UL),
            (Assert.Single((await TotalsAsync(_payer)).Paying).Accepted.MicroUnits, Assert.Single((await TotalsAsync(_payee)).Receiving).Spent.MicroUnits)
        );

        Task<object> MeterAsync(ulong from, ulong total) =>
            AskPayeeAsync(new MeteringCommands.Meter(id, ChannelPair.PayerId, "s", Amount.MicroUsdc(from), Amount.MicroUsdc(total)));
        Task<object> AskPayeeAsync(object command) => _payee.Get<ActorKeys.PayeeChannels>().Ask<object>(command, EngineFixture.Timeout);
    }

    [ThoroughFact]
    public async Task Caller_that_never_reports_its_voucher_does_not_block_the_next_payment()
    {
        _inFlightTimeout = TimeSpan.FromSeconds(1);
        await _payer.RestartAsync();
        var paid = await PayAsync("a", 100);
        await AcceptAsync(paid.Voucher, "a", 100);
        Assert.Equal(200UL, (await PayAsync("b", 100)).Voucher.CumulativeMicro);
    }

    [Fact]
    public async Task No_voucher_is_signed_for_an_unreachable_payee()
    {
        _network.Reachable = false;
        Assert.Equal(ErrorCodes.PeerUnreachable, (await Payer.Ask<Refusal>(Pay("a", 100), EngineFixture.Timeout)).Code);
        var view = await Payer.Ask<PayerChannelView>(new PayerChannelCommands.Get(ChannelPair.Key), EngineFixture.Timeout);
        Assert.Equal((null, 0UL, 0L, false), (view.ChannelId, view.Signed.MicroUnits, view.Vouchers, view.InFlight));

        _network.Reachable = true;
        Assert.Equal(100UL, (await PayAsync("a", 100)).Voucher.CumulativeMicro);
    }

    [Fact]
    public async Task Canceled_payment_is_refused()
    {
        await PayAsync("a", 100);
        var waiting = Payer.Ask<object>(Pay("b", 100), EngineFixture.Timeout);
        Assert.Equal(PaymentOutcome.Refused, (await ResolveAsync("b")).Outcome);
        Assert.IsType<Refusal>(await waiting);
    }

    [Fact]
    public async Task Total_deposits_of_a_payer_stay_within_the_credit_limit_after_a_restart()
    {
        Assert.IsType<PayeeChannelView>(await OpenAsync(1, 3_000));
        Assert.IsType<PayeeChannelView>(await OpenAsync(1, 3_000));
        await _payee.RestartAsync();
        Assert.Equal(ErrorCodes.ChannelRefused, Assert.IsType<Refusal>(await OpenAsync(2, 2_001)).Code);
        Assert.IsType<PayeeChannelView>(await OpenAsync(3, 2_000));
        Assert.Equal(2, (await TotalsAsync(_payee)).Receiving.Count);

        Task<object> OpenAsync(byte salt, ulong depositMicro) =>
            _payee
                .Get<ActorKeys.PayeeChannels>()
                .Ask<object>(ChannelPair.Open(terms => (terms.Salt, terms.DepositMicro) = (ChannelPair.Bytes(salt, 32), depositMicro)), EngineFixture.Timeout);
    }

    [Fact]
    public async Task Exhausted_deposit_is_topped_up_until_the_credit_limit_is_reached()
    {
        for (var i = 1UL; i <= 7; i++)
        {
            Assert.Equal(i * 700, (await PayAndServeAsync($"r{i}", 700)).Voucher.CumulativeMicro);
        }

        var refusal = await Payer.Ask<Refusal>(Pay("r8", 700), EngineFixture.Timeout);
        Assert.Equal(ErrorCodes.PaymentOverDeposit, refusal.Code);
        Assert.Contains("ledger limit", refusal.Message, StringComparison.Ordinal);

        // The remaining credit can still be spent. The payee then grants more credit, and the payer picks it up.
        await _payer.RestartAsync();
        await PayAndServeAsync("r9", 100);
        Assert.Equal(ErrorCodes.PaymentOverDeposit, (await Payer.Ask<Refusal>(Pay("r10", 1), EngineFixture.Timeout)).Code);
        await CreditAsync(new CreditCommands.SetLimit(PayerId, Currency.Usdc, Amount.MicroUsdc(5_700)));
        await PayAndServeAsync("r11", 700);
        await _payee.RestartAsync();
        Assert.Equal(ErrorCodes.PaymentOverDeposit, (await Payer.Ask<Refusal>(Pay("r12", 1), EngineFixture.Timeout)).Code);
        await CreditAsync(new CreditCommands.RecordPayment(PayerId, Amount.MicroUsdc(2_000), IsReceived: true, Reference: "1"));
        await CreditAsync(new CreditCommands.RecordPayment(PayerId, Amount.MicroUsdc(2_000), IsReceived: true, Reference: "1"));
        await PayAndServeAsync("r13", 2_000);
        Assert.Equal(ErrorCodes.PaymentOverDeposit, (await Payer.Ask<Refusal>(Pay("r14", 1), EngineFixture.Timeout)).Code);

        var (paying, receiving) = (Assert.Single((await TotalsAsync(_payer)).Paying), Assert.Single((await TotalsAsync(_payee)).Receiving));
        Assert.Equal((paying.ChannelId, 7_700UL, 7_700UL), (receiving.ChannelId, paying.Accepted.MicroUnits, receiving.Spent.MicroUnits));
        var credit = await CreditAsync(new CreditCommands.Get(PayerId));
        Assert.Equal(
            ("5700", "5700", "0", "0", "5700"),
            (credit.Limit.Units, credit.Used.Units, credit.Remaining.Units, credit.Promised.Units, credit.Position.Units)
        );
        Assert.Equal("0", (await CreditAsync(new CreditCommands.SetLimit(PayerId, Currency.Usdc, null))).Remaining.Units);
    }

    [Fact]
    public async Task Replaced_channel_is_reported_and_closing_it_releases_the_unused_credit()
    {
        // Reproduces a legacy payer, which replaced a channel once its deposit was exhausted.
        await PayAndServeAsync("a", 700);
        var first = Assert.Single((await TotalsAsync(_payer)).Paying);
        await _payer.RestartAsync();
        await ReplaceChannelAsync();
        Assert.Equal(1_000UL, (await PayAndServeAsync("b", 1_000)).Voucher.CumulativeMicro);
        Assert.Equal([ChannelPhase.Replaced, ChannelPhase.Open], (await TotalsAsync(_payer)).Paying.Select(c => c.Phase));

        var refusal = await Payer.Ask<Refusal>(Pay("c", 3_001), EngineFixture.Timeout);
        Assert.Contains("Close the replaced channels to release 0.0003 USDC", refusal.Message, StringComparison.Ordinal);
        var closed = await Payer.Ask<PayerChannelView>(new PayerChannelCommands.Close(ChannelPair.Key, first.ChannelId), EngineFixture.Timeout);
        Assert.Equal(
            (first.ChannelId, ChannelPhase.Closed, 700UL, 300UL),
            (closed.ChannelId, closed.Phase, closed.Settled.MicroUnits, closed.Refunded.MicroUnits)
        );
        await PayAndServeAsync("d", 3_300);
        await _payer.RestartAsync();
        Assert.Equal([ChannelPhase.Closed, ChannelPhase.Open], (await TotalsAsync(_payer)).Paying.Select(c => c.Phase));
        Assert.Equal(closed, await Payer.Ask<PayerChannelView>(new PayerChannelCommands.Close(ChannelPair.Key, first.ChannelId), EngineFixture.Timeout));
    }

    [Theory]
    [InlineData("status")]
    [InlineData("restart")]
    [InlineData("replaced")]
    public async Task Voucher_that_was_reported_as_refused_and_claimed_later_counts_toward_the_daily_limit(string learnedBy)
    {
        await PayAndServeAsync("a", 100);
        var kept = (await PayAsync("b", 300)).Voucher;
        await ReportAsync("b", PaymentOutcome.Refused);
        await UntilSpentAsync(100);
        Assert.IsType<VoucherAccepted>(await AcceptAsync(kept, "kept", 300));

        var channel = ChannelIds.ToId(kept.ChannelId.Span);
        switch (learnedBy)
        {
            case "status":
                var close = new PayeeChannelCommands.Close(channel, new PayerId(ChannelPair.Payee.PeerId.ToString()), null);
                await _payee.Get<ActorKeys.PayeeChannels>().Ask<PayeeChannelView>(close, EngineFixture.Timeout);
                await ResolveAsync("a");
                break;
            case "restart":
                await _payer.RestartAsync();
                await ResolveAsync("a");
                break;
            default:
                await _payer.RestartAsync();
                await ReplaceChannelAsync();
                await Payer.Ask<PayerChannelView>(new PayerChannelCommands.Close(ChannelPair.Key, channel), EngineFixture.Timeout);
                break;
        }

        await UntilSpentAsync(400);

        Task UntilSpentAsync(ulong micro) =>
            Eventually.PollAsync(
                () => _payer.Get<ActorKeys.Quotas>().Ask<QuotaUsage>(new QuotaCommands.Get(), EngineFixture.Timeout),
                usage => usage.Spending.Used == micro
            );
    }

    [ThoroughFact]
    public async Task Stranger_spends_its_whole_credit_in_small_calls_but_writes_little_without_paying()
    {
        ((FakePeerDirectory)_payee.Services.GetRequiredService<IPeerDirectory>()).Set(PayerId, PeerRelation.Stranger);
        var (open, signer) = (ChannelPair.Open(terms => terms.DepositMicro = 2_000_000), new VoucherSigner(ChannelPair.Payer.Wallet));
        var (id, payer, voucher) = (open.ChannelId, ChannelPair.PayerId, signer.Sign(open.Terms, 1_000_000));
        Assert.IsType<PayeeChannelView>(await AskAsync(open));
        for (var call = 0; call < 2_500; call++)
        {
            var requestId = Guid.NewGuid().ToString();
            Assert.IsType<VoucherAccepted>(await AcceptAsync(voucher, requestId, 400));
            await AskAsync(new PayeeChannelCommands.Delivered(id, requestId));
        }

        var before = GetSize();
        var (micro, reply) = (1_000_000UL, (object?)null);
        while (reply is null or VoucherAccepted && micro < 1_005_000)
        {
            reply = await AskAsync(new PayeeChannelCommands.AddToBalance(id, payer, signer.Sign(open.Terms, ++micro)));
        }

        Assert.Equal(ErrorCodes.StrangerQuotaExceeded, Assert.IsType<VoucherRefused>(reply).Code);
        Assert.InRange(GetSize() - before, 1_000_000, 2_500_000);

        var rows = CountRows();
        Assert.IsType<Refusal>(await AskAsync(new PayeeChannelCommands.TopUp(id, payer, 2_000_001)));
        Assert.False(Assert.IsType<PayeeChannelView>(await AskAsync(new PayeeChannelCommands.Resolve(id, payer, "unpaid"))).RequestPaid);
        Assert.Equal(ErrorCodes.Conflict, Assert.IsType<VoucherRefused>(await AcceptAsync(voucher, "unpaid", 1)).Code);
        Assert.Equal(rows, CountRows());
        Assert.Equal(ChannelPhase.Closed, Assert.IsType<PayeeChannelView>(await AskAsync(new PayeeChannelCommands.Close(id, payer, voucher))).Phase);

        Task<object> AskAsync(object command) => _payee.Get<ActorKeys.PayeeChannels>().Ask<object>(command, EngineFixture.Timeout);
        long Query(string sql) => _payee.RunSql("payments.db", sql, command => (long)command.ExecuteScalar()!);
        long GetSize() => Query("PRAGMA page_count") * Query("PRAGMA page_size");
        long CountRows() => Query("SELECT count(*) FROM journal");
    }

    /// <summary>Records in the payer's journal that a new channel replaced the current channel, and opens the new channel at the payee.</summary>
    private async Task ReplaceChannelAsync()
    {
        var open = ChannelPair.Open(terms => terms.Salt = ChannelPair.Bytes(1, 32));
        Assert.IsType<PayeeChannelView>(await _payee.Get<ActorKeys.PayeeChannels>().Ask<object>(open, EngineFixture.Timeout));
        var writer = _payer.System.ActorOf(Props.Create(() => new JournalWriter("payer-channel-" + ChannelPair.Key)));
        Assert.Equal(
            "written",
            await writer.Ask<string>(
                new object[] { new PayerChannelEvents.Proposed(ChannelPair.Payee.PeerId.ToString(), open.Terms), new PayerChannelEvents.Confirmed() },
                EngineFixture.Timeout
            )
        );
        await writer.GracefulStop(EngineFixture.Timeout);
    }

    private static string PayerId => ChannelPair.Payer.PeerId.ToString();

    private async Task<CreditView> CreditAsync(object command) =>
        Assert.Single((await _payee.Get<ActorKeys.Channels>().Ask<PeerCredits>(command, EngineFixture.Timeout)).Credits);

    [Fact]
    public async Task Price_above_the_default_deposit_opens_a_channel_with_a_larger_deposit()
    {
        Assert.Equal(4_000UL, (await PayAndServeAsync("a", 4_000)).Voucher.CumulativeMicro);
        Assert.Equal(5_000UL, (await PayAndServeAsync("b", 1_000)).Voucher.CumulativeMicro);
        Assert.Equal(ErrorCodes.PaymentOverDeposit, (await Payer.Ask<Refusal>(Pay("c", 1), EngineFixture.Timeout)).Code);
    }

    [Fact]
    public async Task Channel_status_is_visible_only_to_its_payer()
    {
        var paid = await PayAndServeAsync("a", 100);
        var query = new ChannelQuery { ChannelId = paid.Voucher.ChannelId, RequestId = "a" }.ToByteArray();
        var own = ChannelStanding.Parser.ParseFrom(
            (await _payerRpc.CallUnaryAsync(ChannelPair.Payee.PeerId, RpcMethods.ChannelStatus, query, EngineFixture.Timeout)).Span
        );
        Assert.Equal((true, true, true, 100UL), (own.Known, own.Open, own.RequestPaid, own.SpentMicro));

        var stranger = _network.Join(ChannelPair.Stranger.PeerId);
        var theirs = ChannelStanding.Parser.ParseFrom(
            (await stranger.CallUnaryAsync(ChannelPair.Payee.PeerId, RpcMethods.ChannelStatus, query, EngineFixture.Timeout)).Span
        );
        Assert.Equal(new ChannelStanding { ChannelId = paid.Voucher.ChannelId }, theirs);
    }

    [Theory]
    [InlineData(RpcMethods.ChannelOpen, "")]
    [InlineData(RpcMethods.ChannelOpen, "ff")]
    [InlineData(RpcMethods.ChannelOpen, "0a00")]
    [InlineData(RpcMethods.ChannelStatus, "")]
    [InlineData(RpcMethods.ChannelStatus, "0a0101")]
    [InlineData(RpcMethods.ChannelStatus, "ffffffffff")]
    public async Task Malformed_request_is_rejected_as_an_invalid_argument(string method, string hex)
    {
        var error = await Assert.ThrowsAsync<RpcException>(() =>
            _payerRpc.CallUnaryAsync(ChannelPair.Payee.PeerId, method, Convert.FromHexString(hex), EngineFixture.Timeout)
        );
        Assert.Equal(RpcStatus.InvalidArgument, error.Status);
    }

    private Task<object> SendAsync(string requestId, ulong amountMicro) =>
        Payer.Ask<object>(new PayerChannelCommands.Send(ChannelPair.Key, requestId, Amount.MicroUsdc(amountMicro), "a memo"), EngineFixture.Timeout);

    /// <summary>Pays 100 for a served call and 250 for a call that a restart of the payee interrupts. The payee stays unreachable.</summary>
    private async Task InterruptCallAsync()
    {
        // Background polling must not find the refund first.
        _backoff = TimeSpan.FromHours(1);
        await _payer.RestartAsync();
        await PayAndServeAsync("served", 100);
        var voucher = (await PayAsync("lost", 250)).Voucher;
        var accept = new PayeeChannelCommands.Accept(ChannelIds.ToId(voucher.ChannelId.Span), ChannelPair.PayerId, "lost", voucher, Amount.MicroUsdc(250));
        await _payee.Get<ActorKeys.PayeeChannels>().Ask<VoucherAccepted>(accept with { IsForToolRun = true }, EngineFixture.Timeout);
        await ReportAsync("lost", PaymentOutcome.Accepted);
        _network.Reachable = false;
        await _payee.RestartAsync();
        Assert.True((await ResolveAsync("lost")).MayBeRefunded);
    }

    private async Task CloseAndCheckAsync(ulong settledMicro, ulong refundedMicro)
    {
        var closed = await Payer.Ask<PayerChannelView>(new PayerChannelCommands.Close(ChannelPair.Key), EngineFixture.Timeout);
        Assert.Equal((ChannelPhase.Closed, settledMicro, refundedMicro), (closed.Phase, closed.Settled.MicroUnits, closed.Refunded.MicroUnits));
        await CheckClosedAsync(settledMicro, refundedMicro);
    }

    private async Task CheckClosedAsync(ulong settledMicro, ulong refundedMicro)
    {
        var receiving = Assert.Single((await TotalsAsync(_payee)).Receiving);
        Assert.Equal((ChannelPhase.Closed, settledMicro, refundedMicro), (receiving.Phase, receiving.Settled.MicroUnits, receiving.Refunded.MicroUnits));
        Assert.Equal(receiving.Deposit, receiving.Settled + receiving.Refunded);
    }

    private IActorRef Payer => _payer.Get<ActorKeys.PayerChannels>();

    private Task<EngineFixture> StartAsync(PeerIdentity identity, Action<IRpc> joined) =>
        EngineFixture.StartAsync(
            builder =>
                builder.WithMicropayments(
                    new PayerTimeouts
                    {
                        InFlightTimeout = _inFlightTimeout,
                        MinBackoff = _backoff ?? TimeSpan.FromMilliseconds(20),
                        MaxBackoff = _backoff ?? TimeSpan.FromMilliseconds(100),
                    }
                ),
            services =>
                services
                    .AddSingleton(identity)
                    .AddSingleton<IRpc>(_ =>
                    {
                        var rpc = _network.Join(identity.PeerId);
                        joined(rpc);
                        return rpc;
                    }),
            options => options with { MaxCreditMicro = ChannelPair.PayeeTerms.MaxCreditMicro, ChannelDepositMicro = 1_000, VoucherWindow = _window }
        );

    private static PayerChannelCommands.Pay Pay(string requestId, ulong priceMicro) => ChannelPair.Pay(requestId, priceMicro);

    private Task<VoucherSigned> PayAsync(string requestId, ulong priceMicro) => Payer.Ask<VoucherSigned>(Pay(requestId, priceMicro), EngineFixture.Timeout);

    private Task<VoucherSigned> PayWithOpeningAsync(string requestId, ulong priceMicro) =>
        Payer.Ask<VoucherSigned>(Pay(requestId, priceMicro) with { CanCarryOpening = true }, EngineFixture.Timeout);

    /// <summary>Presents a voucher and its opening to the payee, as a tool call does.</summary>
    private Task<object> DeliverAsync(VoucherSigned signed) => DeliverAsync(signed, tool: null);

    private async Task<object> DeliverAsync(VoucherSigned signed, string? tool)
    {
        var (payees, open) = (_payee.Get<ActorKeys.PayeeChannels>(), ChannelRpc.ToFirstOpen(signed.Opening, signed.Voucher.ChannelId, ChannelPair.PayerId)!);
        await payees.Ask<object>(open, EngineFixture.Timeout);
        var accept = new PayeeChannelCommands.Accept(open.ChannelId, ChannelPair.PayerId, signed.RequestId, signed.Voucher, signed.Price)
        {
            IsForToolRun = true,
            Tool = tool,
        };
        return await payees.Ask<object>(accept, EngineFixture.Timeout);
    }

    private Task<PaymentStatus> ReportAsync(string requestId, PaymentOutcome outcome) =>
        Payer.Ask<PaymentStatus>(new PayerChannelCommands.ReportOutcome(ChannelPair.Key, requestId, outcome), EngineFixture.Timeout);

    private Task<PaymentStatus> ResolveAsync(string requestId) =>
        Payer.Ask<PaymentStatus>(new PayerChannelCommands.Resolve(ChannelPair.Key, requestId), EngineFixture.Timeout);

    private Task<object> AcceptAsync(Voucher voucher, string requestId, ulong priceMicro) =>
        _payee
            .Get<ActorKeys.PayeeChannels>()
            .Ask<object>(
                new PayeeChannelCommands.Accept(ChannelIds.ToId(voucher.ChannelId.Span), ChannelPair.PayerId, requestId, voucher, Amount.MicroUsdc(priceMicro)),
                EngineFixture.Timeout
            );

    private async Task<VoucherSigned> PayAndServeAsync(string requestId, ulong priceMicro)
    {
        var signed = await PayAsync(requestId, priceMicro);
        Assert.IsType<VoucherAccepted>(await AcceptAsync(signed.Voucher, requestId, priceMicro));
        var view = await _payee
            .Get<ActorKeys.PayeeChannels>()
            .Ask<PayeeChannelView>(new PayeeChannelCommands.Delivered(ChannelIds.ToId(signed.Voucher.ChannelId.Span), requestId), EngineFixture.Timeout);
        Assert.True(view.RequestPaid);
        Assert.Equal(PaymentOutcome.Accepted, (await ReportAsync(requestId, PaymentOutcome.Accepted)).Outcome);
        return signed;
    }

    private static Task<ChannelTotals> TotalsAsync(EngineFixture engine) =>
        engine.Get<ActorKeys.Channels>().Ask<ChannelTotals>(new GetChannelTotals(), EngineFixture.Timeout);
}
