using System.Threading.Channels;
using Akka.Actor;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Metering;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Tests.Micropayments.Channels;

namespace Hyperspace.Tests.Micropayments.Metering;

/// <summary>Tests that tokens are released only after they are paid for, regardless of the order in which tokens and vouchers arrive.</summary>
public sealed class TokenMeterTests : LongTimeoutTestKit
{
    private static readonly PayerId PayerId = ChannelPair.PayerId;
    private readonly IActorRef _channel;

    public TokenMeterTests() => _channel = Sys.ActorOf(Props.Create(() => new Payee()));

    [Fact]
    public async Task Prepaid_tokens_are_released_immediately_and_charged_at_their_price()
    {
        await SubmitVoucherAsync(100);
        var events = await RunAsync(Tool(1), Tokens(100));
        Assert.Equal(Enumerable.Range(0, 100).Select(i => $"t{i}"), events.Cast<MeteredEvent.Paid>().SelectMany(p => p.Texts));
        Assert.All(events.Cast<MeteredEvent.Paid>(), p => Assert.InRange(p.Texts.Count, 1, TokenMeter.MaxBatchSize));
        Assert.Equal(100UL, ((MeteredEvent.Paid)events[^1]).Spent.MicroUnits);
    }

    [Fact]
    public async Task Exhausted_balance_requests_a_voucher_and_the_stream_resumes_when_it_arrives()
    {
        await SubmitVoucherAsync(30);
        var delivered = 0L;
        var requiredAmounts = new List<ulong>();
        await foreach (var evt in Meter(Tool(10)).RunAsync(Tokens(5), CancellationToken.None))
        {
            switch (evt)
            {
                case MeteredEvent.Paid paid:
                    delivered = paid.Tokens;
                    break;
                case MeteredEvent.VoucherNeeded needed:
                    requiredAmounts.Add(needed.Required.MicroUnits);
                    Assert.Equal(needed.Required.MicroUnits - 10, (ulong)delivered * 10);
                    await SubmitVoucherAsync(needed.Required.MicroUnits);
                    break;
                default:
                    Assert.Fail(evt.ToString());
                    break;
            }
        }

        Assert.Equal(5, delivered);
        Assert.Equal([40UL, 50UL], requiredAmounts);
    }

    [Fact]
    public async Task Price_below_one_micro_unit_is_rounded_once_on_the_total()
    {
        await SubmitVoucherAsync(3);
        var events = await RunAsync(Tool(3, per: 1000), Tokens(1000));
        Assert.Equal((1000L, 3UL), (((MeteredEvent.Paid)events[^1]).Tokens, ((MeteredEvent.Paid)events[^1]).Spent.MicroUnits));
    }

    [Fact]
    public async Task Voucher_timeout_stops_the_stream_without_delivering_unpaid_tokens()
    {
        await SubmitVoucherAsync(15);
        var events = await RunAsync(Tool(10), Tokens(3), timeout: TimeSpan.FromMilliseconds(50));
        Assert.IsType<MeteredEvent.VoucherNeeded>(events[^2]);
        var stopped = Assert.IsType<MeteredEvent.Stopped>(events[^1]);
        Assert.Equal((ErrorCodes.PaymentInsufficient, 1L, 10UL), (stopped.Refusal.Code, stopped.Tokens, stopped.Cost.MicroUnits));
    }

    [Fact]
    public async Task Stream_does_not_spend_more_than_its_allowance()
    {
        await SubmitVoucherAsync(1_000);
        var allowance = new StreamAllowance(Amount.MicroUsdc(25));
        var delivered = 0L;
        var requiredAmounts = new List<ulong>();
        await foreach (var evt in Meter(Tool(10), allowance: allowance).RunAsync(Tokens(5), CancellationToken.None))
        {
            if (evt is MeteredEvent.AllowanceNeeded needed)
            {
                requiredAmounts.Add(needed.Required.MicroUnits);
                allowance.Raise(needed.Required);
                allowance.Raise(Amount.MicroUsdc(1));
            }
            else
            {
                delivered = Assert.IsType<MeteredEvent.Paid>(evt).Tokens;
            }
        }

        Assert.Equal((5L, 50UL), (delivered, allowance.Limit.MicroUnits));
        Assert.Equal([30UL, 40UL, 50UL], requiredAmounts);
    }

    [Fact]
    public async Task Allowance_timeout_stops_the_stream()
    {
        await SubmitVoucherAsync(1_000);
        var events = new List<MeteredEvent>();
        await foreach (
            var evt in Meter(Tool(10), TimeSpan.FromMilliseconds(50), new StreamAllowance(Amount.MicroUsdc(10))).RunAsync(Tokens(5), CancellationToken.None)
        )
        {
            events.Add(evt);
        }

        Assert.Equal(
            (ErrorCodes.PaymentInsufficient, 1L),
            (Assert.IsType<MeteredEvent.Stopped>(events[^1]).Refusal.Code, ((MeteredEvent.Stopped)events[^1]).Tokens)
        );
    }

    private TokenMeter Meter(ToolDefinition tool, TimeSpan? timeout = null, StreamAllowance? allowance = null) =>
        new(_channel, ChannelPair.ChannelId, PayerId, "stream", tool.GetCost, timeout ?? TimeSpan.FromSeconds(20), allowance, TimeProvider.System);

    private async Task<List<MeteredEvent>> RunAsync(ToolDefinition tool, ChannelReader<string> tokens, TimeSpan? timeout = null)
    {
        var events = new List<MeteredEvent>();
        await foreach (var evt in Meter(tool, timeout).RunAsync(tokens, CancellationToken.None))
        {
            events.Add(evt);
        }

        return events;
    }

    private async Task SubmitVoucherAsync(ulong cumulative) =>
        Assert.IsType<VoucherAccepted>(
            await _channel.Ask<object>(
                new PayeeChannelCommands.AddToBalance(ChannelPair.ChannelId, PayerId, new() { CumulativeMicro = cumulative }),
                HangGuard.Timeout
            )
        );

    private static ToolDefinition Tool(ulong price, int per = 1) => new("t", "", [], "{}", Amount.MicroUsdc(price), per);

    private static ChannelReader<string> Tokens(int count)
    {
        var queue = Channel.CreateUnbounded<string>();
        for (var i = 0; i < count; i++)
        {
            queue.Writer.TryWrite($"t{i}");
        }

        queue.Writer.Complete();
        return queue.Reader;
    }

    /// <summary>A payee channel actor that runs the real state machine without persistence.</summary>
    private sealed class Payee : ReceiveActor, IWithTimers
    {
        private PayeeChannelState _state = (ChannelPair.OpenPayee with { VerifierFactory = (_, _) => _ => true }) with { Terms = ChannelPair.Terms };

        public Payee()
        {
            var waiters = new Lazy<BalanceWaiters>(() => new BalanceWaiters(Timers));
            Receive<PayeeChannelCommands.AddToBalance>(take =>
            {
                PersistAndReply(_state.Decide(take));
                waiters.Value.ReplyToReady(_state.Decide);
            });
            Receive<MeteringCommands.Meter>(meter => PersistAndReply(_state.Decide(meter)));
            Receive<MeteringCommands.AwaitBalance>(wait =>
            {
                if (_state.Decide(wait) is { } answer)
                {
                    Sender.Tell(answer);
                }
                else
                {
                    waiters.Value.Add(wait, Sender);
                }
            });
            Receive<BalanceWaiters.WaitTimedOut>(overdue => waiters.Value.Expire(overdue, _state.GetTimeoutReply));
        }

        public ITimerScheduler Timers { get; set; } = null!;

        private void PersistAndReply(PayeeDecision decision)
        {
            _state = decision.Event is null ? _state : _state.Apply(decision.Event);
            Sender.Tell(decision.Reply);
        }
    }
}
