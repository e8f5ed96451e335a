using Akka.Actor;
using Hyperspace.Actors.Micropayments;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.State;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Engine;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Micropayments.Channels;

/// <summary>Tests manual payments from a session with a budget of 1,000, over a channel with a larger deposit.</summary>
public sealed class ManualChannelPaymentTests : IAsyncLifetime
{
    private static readonly SessionId Session = SessionId.FromNullable("ses_pays")!.Value;
    private readonly LoopbackNetwork _network = new();
    private EngineFixture _payer = null!;
    private EngineFixture _payee = null!;

    public async Task InitializeAsync()
    {
        _payer = await StartAsync(ChannelPair.Payer);
        _payee = await StartAsync(ChannelPair.Payee);
        await AskSessionAsync(new SessionCommands.Begin(Session, null, Amount.MicroUsdc(1_000), null));
        await _payer
            .Get<ActorKeys.PayerChannels>()
            .Ask<PayerChannelView>(new PayerChannelCommands.Open(ChannelPair.Key, Amount.MicroUsdc(4_000)), EngineFixture.Timeout);
    }

    public async Task DisposeAsync()
    {
        await _payer.DisposeAsync();
        await _payee.DisposeAsync();
    }

    [Fact]
    public async Task Payment_over_the_budget_is_refused()
    {
        Assert.Equal(Paid(700), await SendAsync("a", 700));
        Assert.Equal(ErrorCodes.BudgetExceeded, ((Refusal)await SendAsync("b", 301)).Code);
        Assert.Equal((700UL, 0UL), await BudgetAsync());
        Assert.Equal((700UL, 1L), await ReceivedAsync());
        Assert.Equal(ErrorCodes.SessionNotFound, ((Refusal)await SendAsync("c", 1, SessionId.FromNullable("ses_none"))).Code);

        // The exact remainder can be spent, and the trace records both payments.
        Assert.Equal(Paid(300, "d"), await SendAsync("d", 300));
        var view = await AskSessionAsync(new SessionCommands.Get(Session));
        Assert.True(view.Budget.Remaining.IsZero);
        Assert.Equal([(StepKinds.Payment, true, 700UL), (StepKinds.Payment, true, 300UL)], view.Trace.Select(s => (s.Kind, s.Ok, s.Cost.MicroUnits)));
    }

    [Fact]
    public async Task Concurrent_payments_stay_within_the_budget()
    {
        var sent = await Task.WhenAll(Enumerable.Range(0, 20).Select(i => SendAsync($"r{i}", 100)));
        Assert.Equal(10, sent.Count(s => s is PaymentStatus { Outcome: PaymentOutcome.Accepted }));
        Assert.Equal((1_000UL, 0UL), await BudgetAsync());
        Assert.Equal((1_000UL, 10L), await ReceivedAsync());
    }

    [Fact]
    public async Task Concurrent_duplicates_of_a_request_are_paid_once()
    {
        var sent = await Task.WhenAll(SendAsync("a", 400), SendAsync("a", 400), SendAsync("a", 400));
        Assert.All(sent, s => Assert.Equal(Paid(400), s));
        Assert.Equal((400UL, 0UL), await BudgetAsync());
        Assert.Equal((400UL, 1L), await ReceivedAsync());
        Assert.Equal(ErrorCodes.Conflict, ((Refusal)await SendAsync("a", 401)).Code);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Payment_with_a_lost_response_stays_reserved_and_is_paid_once(bool restarts)
    {
        _network.DeliversResponses = false;
        Assert.Equal(PaymentOutcome.Unknown, Assert.IsType<PaymentStatus>(await SendAsync("a", 600)).Outcome);
        Assert.Equal((0UL, 600UL), await BudgetAsync());
        Assert.Equal(ErrorCodes.BudgetExceeded, ((Refusal)await SendAsync("b", 600)).Code);
        if (restarts)
        {
            await _payer.RestartAsync();
            Assert.Equal((0UL, 600UL), await BudgetAsync());
        }

        _network.DeliversResponses = true;
        await Eventually.TrueAsync(async () => await BudgetAsync() == (600, 0), what: "the session has committed the payment");
        Assert.Equal(Paid(600), await SendAsync("a", 600));
        Assert.Equal((600UL, 0UL), await BudgetAsync());
        Assert.Equal((600UL, 1L), await ReceivedAsync());
        Assert.True(Assert.Single((await AskSessionAsync(new SessionCommands.Get(Session))).Trace).Ok);
    }

    [Fact]
    public async Task Undelivered_payment_is_released_and_can_be_retried_with_the_same_id()
    {
        _network.Reachable = false;
        Assert.Equal(PaymentOutcome.Unknown, Assert.IsType<PaymentStatus>(await SendAsync("a", 600)).Outcome);
        _network.Reachable = true;
        await Eventually.TrueAsync(async () => await BudgetAsync() == (0, 0), what: "the session has released the reservation");
        Assert.Equal((0UL, 0L), await ReceivedAsync());

        for (var i = 0; i < 2; i++)
        {
            Assert.Equal(Paid(600), await SendAsync("a", 600));
            Assert.Equal((600UL, 0UL), await BudgetAsync());
            Assert.Equal((600UL, 1L), await ReceivedAsync());
            await _payer.RestartAsync();
        }
    }

    [Fact]
    public async Task Payment_over_the_channel_deposit_releases_its_reservation()
    {
        await AskSessionAsync(new SessionCommands.Begin(SessionId.FromNullable("ses_rich")!.Value, null, Amount.MicroUsdc(9_000), null));
        Assert.Equal(ErrorCodes.PaymentOverDeposit, ((Refusal)await SendAsync("a", 4_001, SessionId.FromNullable("ses_rich"))).Code);
        var budget = (await AskSessionAsync(new SessionCommands.Get(SessionId.FromNullable("ses_rich")!.Value))).Budget;
        Assert.Equal(Amount.MicroUsdc(9_000), budget.Remaining);
    }

    private static PaymentStatus Paid(ulong micro, string requestId = "a") => new(requestId, PaymentOutcome.Accepted, Amount.MicroUsdc(micro));

    private Task<object> SendAsync(string requestId, ulong micro, SessionId? session = null) =>
        _payer
            .Get<ActorKeys.PayerChannels>()
            .Ask<object>(
                new PayerChannelCommands.Send(ChannelPair.Key, requestId, Amount.MicroUsdc(micro), "a memo", session ?? Session),
                EngineFixture.Timeout
            );

    private Task<SessionView> AskSessionAsync(ISessionMessage message) => _payer.Get<ActorKeys.Sessions>().Ask<SessionView>(message, EngineFixture.Timeout);

    private async Task<(ulong Spent, ulong Reserved)> BudgetAsync()
    {
        var budget = (await AskSessionAsync(new SessionCommands.Get(Session))).Budget;
        return (budget.Spent.MicroUnits, budget.Reserved.MicroUnits);
    }

    /// <summary>Returns the amount and the number of vouchers that the payee's journal has recorded.</summary>
    private async Task<(ulong Spent, long Vouchers)> ReceivedAsync()
    {
        var totals = await _payee.Get<ActorKeys.Channels>().Ask<ChannelTotals>(new GetChannelTotals(), EngineFixture.Timeout);
        var receiving = Assert.Single(totals.Receiving);
        return (receiving.Spent.MicroUnits, receiving.Vouchers);
    }

    private Task<EngineFixture> StartAsync(PeerIdentity identity)
    {
        var (first, last) = (TimeSpan.FromMilliseconds(20), TimeSpan.FromMilliseconds(100));
        return EngineFixture.StartAsync(
            builder =>
                builder
                    .WithSessions(new SessionOptions { InitialResolveDelay = first, MaxResolveDelay = last })
                    .WithMicropayments(
                        new PayerTimeouts
                        {
                            InFlightTimeout = HangGuard.Never,
                            MinBackoff = first,
                            MaxBackoff = last,
                        }
                    ),
            services => services.AddSingleton(identity).AddSingleton<IRpc>(_ => _network.Join(identity.PeerId)),
            options => options with { MaxCreditMicro = ChannelPair.PayeeTerms.MaxCreditMicro, ChannelDepositMicro = 1_000, VoucherWindow = 8 }
        );
    }
}
