using Akka.Actor;
using Akka.Actor.Dsl;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Chain;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Tests.Engine;

namespace Hyperspace.Tests.Micropayments.Charge;

/// <summary>Tests charges on the real engine, with a dedicated journal and a fake chain.</summary>
public sealed class ChargeActorTests : IAsyncLifetime
{
    private readonly FakeChain _chain = new(Payer.Chain);
    private static readonly DateTimeOffset Start = DateTimeOffset.UtcNow;
    private readonly Payer _payer = new();
    private EngineFixture _engine = null!;
    private PeerOptions _options = null!;
    private TimeSpan _checkInterval = TimeSpan.FromMilliseconds(100);

    public async Task InitializeAsync() =>
        _engine = await EngineFixture.StartAsync(
            builder =>
                builder
                    .WithActors((system, registry) => registry.Register<ActorKeys.Chain>(system.ActorOf(_chain.Props)))
                    .WithCharges(_options, new ChargeTimeouts { CheckInterval = _checkInterval, ConfirmationTimeout = TimeSpan.FromMilliseconds(100) }),
            options: own =>
                _options = own with
                {
                    Chains = [Payer.Chain],
                    Pay = new PayOptions { Listen = new(System.Net.IPAddress.Loopback, 0) },
                }
        );

    public async Task DisposeAsync() => await _engine.DisposeAsync();

    [Fact]
    public async Task Authorization_submitted_concurrently_counts_once_even_after_a_restart()
    {
        var replies = await Task.WhenAll(Enumerable.Range(0, 16).Select(_ => AskAsync(Accept(1, "a"))));
        Assert.Equal((1, 15), (replies.Cast<ChargeAccepted>().Count(a => !a.IsDuplicate), replies.Cast<ChargeAccepted>().Count(a => a.IsDuplicate)));

        await _engine.RestartAsync();
        replies = await Task.WhenAll(Enumerable.Range(0, 16).Select(_ => AskAsync(Accept(1, "a"))));
        Assert.All(replies, reply => Assert.Equal(new ChargeAccepted(_payer.Key, Id(1), IsDuplicate: true, WasServed: false) { WasInterrupted = true }, reply));
        await AskAsync(new ChargeCommands.Served(_payer.Key, Id(1)));

        await _engine.RestartAsync();
        Assert.Equal(new ChargeAccepted(_payer.Key, Id(1), IsDuplicate: true, WasServed: true), await AskAsync(Accept(1, "a")));
        Assert.Equal(ErrorCodes.Conflict, Assert.IsType<Refusal>(await AskAsync(Accept(1, "another request"))).Code);
        Assert.Equal((1, 1000UL), ((await ViewAsync()).Payments, (await ViewAsync()).Unsettled.MicroUnits));
    }

    [Fact]
    public async Task Concurrent_authorizations_are_each_accepted_once()
    {
        var replies = await Task.WhenAll(Enumerable.Range(0, 500).Select(n => AskAsync(Accept(n, $"{n}", micro: 100))));
        Assert.All(replies, reply => Assert.IsType<ChargeAccepted>(reply));
        var view = await ViewAsync();
        Assert.Equal((500, 50_000UL), (view.Payments, view.Unsettled.MicroUnits));
        await _engine.RestartAsync();
        Assert.Equal(view, await ViewAsync());
    }

    [Fact]
    public async Task Journal_failure_is_reported_to_all_waiting_callers_and_nothing_is_charged()
    {
        await AskAsync(Accept(1, "a", micro: 100));
        _engine.SetDiskFull("payments.db", true);
        var replies = await Task.WhenAll(AskAsync(Accept(2, "b", micro: 100)), AskAsync(Accept(3, "c", micro: 100)));
        Assert.All(replies, reply => Assert.Equal(ErrorCodes.JournalFailed, Assert.IsType<Refusal>(reply).Code));
        _engine.SetDiskFull("payments.db", false);

        // Callers get the same error until the shard detects that the payer's actor has stopped.
        var view = await Eventually.PollAsync(() => AskAsync(new ChargeCommands.Get(_payer.Key)), reply => reply is ChargeView);
        Assert.Equal(1, ((ChargeView)view).Payments);
        Assert.IsType<ChargeAccepted>(await AskAsync(Accept(2, "b", micro: 100)));
    }

    [Fact]
    public async Task Due_payments_are_settled_automatically_after_a_failed_write()
    {
        _chain.Outcome = ChainIntentStatus.Pending;
        await BuyAsync(1, 300_000);
        await Eventually.TrueAsync(() => !_chain.Submitted.IsEmpty);
        _engine.SetDiskFull("payments.db", true);
        Assert.IsType<Refusal>(await AskAsync(Accept(2, "b")));
        _engine.SetDiskFull("payments.db", false);
        _chain.Submitted.Clear();
        await Eventually.TrueAsync(() => !_chain.Submitted.IsEmpty);
    }

    [Fact]
    public async Task Reaching_the_threshold_settles_every_authorization_with_one_intent_each()
    {
        await BuyAsync(1, 200_000);
        Assert.Empty(_chain.Submitted);
        await BuyAsync(2, 50_000);
        await Eventually.PollAsync(ViewAsync, view => view.Settled.MicroUnits == 250_000);
        Assert.Equal(2, _chain.Submitted.Count);
        Assert.All(_chain.Submitted.Values, submit => Assert.Equal((808080UL, 2 + (2 * (4 + (9 * 32)))), (submit.ChainId, submit.Data.Length)));
        Assert.Equal(Amount.MicroUsdc(0), (await ViewAsync()).Unsettled);
    }

    [Fact]
    public async Task Reaching_the_threshold_settles_without_waiting_for_the_timer()
    {
        await _engine.DisposeAsync();
        _checkInterval = TimeSpan.FromHours(1);
        await InitializeAsync();

        await BuyAsync(1, 200_000);
        await BuyAsync(2, 50_000);

        await Eventually.PollAsync(ViewAsync, view => view.Settled.MicroUnits == 250_000);
    }

    [Fact]
    public async Task Pending_settlement_is_not_a_failure_and_stays_unsettled()
    {
        _chain.Outcome = ChainIntentStatus.Pending;
        await BuyAsync(1, 300_000);
        await Eventually.TrueAsync(() => !_chain.Submitted.IsEmpty);
        Assert.Equal((300_000UL, 0UL), ((await ViewAsync()).Unsettled.MicroUnits, (await ViewAsync()).Owed.MicroUnits));
        _chain.Outcome = ChainIntentStatus.Confirmed;
        await Eventually.PollAsync(ViewAsync, view => view.Settled.MicroUnits == 300_000);
    }

    [Fact]
    public async Task Payments_that_cannot_finish_delay_no_later_payment()
    {
        const int Stuck = 2 * SettlementQueue.MaxRunning;
        _chain.IsStuck = id => !id.EndsWith("ffff", StringComparison.Ordinal);
        await Task.WhenAll(Enumerable.Range(1, Stuck).Select(nonce => BuyAsync(nonce, 3000)));
        var latest = Accept(0xffff, "latest") with { Authorization = _payer.Authorization(0xffff, 1000, Start.AddMinutes(1)) };
        await AskAsync(latest);
        await AskAsync(new ChargeCommands.Served(_payer.Key, Id(0xffff)));

        await Eventually.PollAsync(ViewAsync, view => view.Settled.MicroUnits == 1000);
        await Eventually.TrueAsync(() => _chain.Submitted.Count == Stuck + 1);
    }

    [Fact]
    public async Task Payer_is_blocked_after_a_failed_settlement_until_it_succeeds()
    {
        _chain.Outcome = ChainIntentStatus.Rejected;
        await BuyAsync(1, 300_000);
        await Eventually.PollAsync(ViewAsync, view => view.Owed.MicroUnits == 300_000);
        _chain.Outcome = ChainIntentStatus.Confirmed;
        Assert.Equal(ErrorCodes.PayerOwes, Assert.IsType<Refusal>(await AskAsync(Accept(2, "b"))).Code);
        await Eventually.PollAsync(ViewAsync, view => view.Settled.MicroUnits == 300_000);
        Assert.IsType<ChargeAccepted>(await AskAsync(Accept(2, "b")));
    }

    [Fact]
    public async Task Defaulted_payment_is_retried_as_soon_as_the_balance_rises()
    {
        _chain.Outcome = ChainIntentStatus.Rejected;
        await BuyAsync(1, 300_000);
        await Eventually.PollAsync(ViewAsync, view => view.Owed.MicroUnits == 300_000);
        await AskAsync(Accept(2, "b") with { Funds = Amount.MicroUsdc(0) });
        await Eventually.PollAsync(ViewAsync, view => view.Owed.MicroUnits == 300_000);
        _chain.Outcome = ChainIntentStatus.Confirmed;

        await AskAsync(Accept(2, "b"));

        Assert.IsType<ChargeAccepted>(await AskAsync(Accept(2, "b")));
    }

    [Fact]
    public async Task Unsettled_payments_are_resubmitted_automatically_after_a_restart()
    {
        _chain.Outcome = ChainIntentStatus.Pending;
        await BuyAsync(1, 300_000);
        await Eventually.TrueAsync(() => !_chain.Submitted.IsEmpty);
        _chain.Submitted.Clear();
        await _engine.RestartAsync();
        await Eventually.TrueAsync(() => !_chain.Submitted.IsEmpty);
    }

    [Fact]
    public async Task Submitted_authorization_does_not_identify_its_payer_after_a_restart()
    {
        _chain.Outcome = ChainIntentStatus.Pending;
        await BuyAsync(1, 1000);
        await AskAsync(new ChargeCommands.Settle(_payer.Key));
        await Eventually.TrueAsync(() => !_chain.Submitted.IsEmpty);
        await _engine.RestartAsync();
        Assert.Equal(ErrorCodes.AlreadyServed, Assert.IsType<Refusal>(await AskAsync(Accept(1, "1"))).Code);
    }

    [Fact]
    public async Task Settle_command_settles_an_amount_below_the_threshold()
    {
        await BuyAsync(1, 1);
        await AskAsync(new ChargeCommands.Settle(_payer.Key));
        await Eventually.PollAsync(ViewAsync, view => view.Settled.MicroUnits == 1);
    }

    [Fact]
    public async Task Failed_call_stays_refunded_after_a_restart_and_is_never_settled()
    {
        await AskAsync(Accept(1, "a", micro: 300_000));
        var failed = new ChargeCommands.Failed(_payer.Key, Id(1), "TOOL_FAILED: no");
        Assert.Equal(new ChargeEnded(_payer.Key, Id(1), IsRefunded: true), await AskAsync(failed));
        await _engine.RestartAsync();
        Assert.Equal(new ChargeEnded(_payer.Key, Id(1), IsRefunded: true), await AskAsync(failed));
        Assert.Equal(Amount.MicroUsdc(0), (await ViewAsync()).Unsettled);
        await AskAsync(new ChargeCommands.Settle(_payer.Key));
        await BuyAsync(2, 300_000);
        await Eventually.PollAsync(ViewAsync, view => view.Settled.MicroUnits == 300_000);
        Assert.Single(_chain.Submitted);
    }

    [Fact]
    public async Task Address_without_funds_causes_no_write_and_its_actor_stops()
    {
        _engine.SetDiskFull("payments.db", true);
        var unfunded = new ChargeCommands.Accept(_payer.Key, _payer.Authorization(1, 1000, Start), "a", null, Amount.MicroUsdc(0));
        var received = new TaskCompletionSource<(Refusal, IActorRef)>(TaskCreationOptions.RunContinuationsAsynchronously);
        var caller = _engine.System.ActorOf(actor => actor.Receive<Refusal>((reply, context) => received.SetResult((reply, context.Sender))));

        _engine.Get<ActorKeys.Charges>().Tell(unfunded, caller);

        var (refusal, payerActor) = await received.Task.WaitAsync(HangGuard.Timeout);
        Assert.Equal(ErrorCodes.PaymentInsufficient, refusal.Code);
        await payerActor.WatchAsync().WaitAsync(HangGuard.Timeout);
    }

    private async Task BuyAsync(int nonce, ulong micro)
    {
        Assert.IsType<ChargeAccepted>(await AskAsync(Accept(nonce, $"{nonce}", micro)));
        await AskAsync(new ChargeCommands.Served(_payer.Key, Id(nonce)));
    }

    private async Task<ChargeView> ViewAsync() => Assert.IsType<ChargeView>(await AskAsync(new ChargeCommands.Get(_payer.Key)));

    private Task<object> AskAsync(IChargeMessage message) => _engine.Get<ActorKeys.Charges>().Ask<object>(message, EngineFixture.Timeout);

    private ChargeCommands.Accept Accept(int nonce, string request, ulong micro = 1000) =>
        new(_payer.Key, _payer.Authorization(nonce, micro, Start), request, null, Amount.MicroUsdc(1_000_000_000));

    private string Id(int nonce) => _payer.Authorization(nonce, 1, DateTimeOffset.UtcNow).PaymentId;
}
