using Akka.Actor;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Metering;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Tests.Micropayments.Channels;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Micropayments.Metering;

/// <summary>Tests that tokens are released only after they are paid for, regardless of the order in which tokens and vouchers arrive.</summary>
public sealed class MeterTests : LongTimeoutTestKit
{
    private readonly FakeTimeProvider _time = new();
    private readonly PaidStreams _streams;

    public MeterTests()
    {
        ActorRegistry.For(Sys).Register<ActorKeys.PayeeChannels>(Sys.ActorOf(Props.Create(() => new Payee())));
        _streams = new PaidStreams(ActorRegistry.For(Sys), _time);
    }

    [Theory]
    [InlineData(1, 1, 100)]
    [InlineData(3, 100, 3)]
    public async Task Prepaid_tokens_are_released_together_and_rounded_once_on_the_total(ulong price, int per, ulong cost)
    {
        var events = await Run(await OpenAsync(cost, cost), 100, price, per).ToListAsync();
        Assert.Equal(Enumerable.Range(0, 100).Select(i => $"t{i}"), Assert.IsType<TokenBatch>(events[0]).Texts);
        Assert.Equal(cost, Assert.IsType<ChatEvent.Finished>(events[1]).CostMicro);
    }

    [Theory]
    [InlineData(25, 1000)]
    [InlineData(1000, 25)]
    public async Task Stream_pauses_at_its_balance_or_limit_and_resumes_with_each_voucher(ulong balance, ulong limit)
    {
        var (stream, delivered, requested) = (await OpenAsync(balance, limit), 0, new List<(int, ulong)>());
        await foreach (var next in Run(stream, 5))
        {
            delivered += (next as TokenBatch)?.Texts.Count ?? 0;
            if (next is PaymentDue due)
            {
                requested.Add((delivered, due.Cumulative.MicroUnits));
                await stream.PayAsync(new() { Voucher = ChannelPair.Voucher(due.Cumulative.MicroUnits), LimitMicro = due.Total.MicroUnits });
                await stream.PayAsync(new() { Voucher = ChannelPair.Voucher(1), LimitMicro = 1 });
            }
        }

        Assert.Equal([(2, 30UL), (3, 40UL), (4, 50UL)], requested);
        Assert.Equal((5, 50UL), (delivered, stream.Charged.MicroUnits));
    }

    [Theory]
    [InlineData(15, 1000, "payment_insufficient")]
    [InlineData(1000, 15, "payment_insufficient")]
    [InlineData(15, 15, "conflict")]
    public async Task Timeout_or_status_query_ends_a_paused_stream_without_unpaid_tokens(ulong balance, ulong limit, string code)
    {
        var stream = await OpenAsync(balance, limit);
        await using var events = Run(stream, 3).SkipWhile(next => next is TokenBatch { Texts.Count: 1 }).GetAsyncEnumerator();
        Assert.True(await events.MoveNextAsync() && events.Current is PaymentDue);
        var paused = events.MoveNextAsync();
        _time.Advance(code == "conflict" ? TimeSpan.Zero : ChannelLimits.VoucherTimeout);
        await _streams.EndAsync(stream.Payer, stream.ChannelId, code == "conflict" ? stream.RequestId : "other");

        Assert.True(await paused);
        Assert.Equal((code, 10UL), (Assert.IsType<ChatEvent.Failed>(events.Current).Error.Code, stream.Charged.MicroUnits));
        Assert.Empty(_streams.GetStreams(stream.Payer, stream.ChannelId));
    }

    [Fact]
    public async Task Balance_that_another_stream_spent_first_is_requested_again()
    {
        var (first, second) = (await OpenAsync(30, 30), await OpenAsync(30, 30, "second"));
        await Run(first, 3).LastAsync();
        Assert.Equal(40UL, Assert.IsType<PaymentDue>(await Run(second, 3).FirstAsync()).Cumulative.MicroUnits);
    }

    [Fact]
    public async Task Model_stream_whose_id_was_voided_is_rejected_before_it_runs()
    {
        await _streams.AskChannelAsync<PayeeChannelView>(new PayeeChannelCommands.Resolve(ChannelPair.ChannelId, ChannelPair.PayerId, "void"));
        using var stream = new PaidStream(_streams, ChannelPair.PayerId, "void", ChannelPair.ChannelId, "m", Amount.MicroUsdc(9)) { IsInArrears = true };
        Assert.Equal(ErrorCodes.Conflict, (await stream.AdmitAsync(null, ChannelPair.Voucher(9), stream.Limit))?.Code);
    }

    private static IAsyncEnumerable<ChatEvent> Run(PaidStream stream, int tokens, ulong price = 10, int per = 1)
    {
        var tool = new ToolDefinition("t", "", [], "{}", Amount.MicroUsdc(price), per);
        ChatEvent[] source = [new TokenBatch(Enumerable.Range(0, tokens).Select(i => $"t{i}").ToArray()), new ChatEvent.Finished("stop", new(0, 0, tokens))];
        return new Meter(stream, usage => tool.GetCost(usage.Output), (_, _) => { }).RunAsync(source.ToAsyncEnumerable(), default);
    }

    private async Task<PaidStream> OpenAsync(ulong balance, ulong limit, string id = "stream")
    {
        var stream = new PaidStream(_streams, ChannelPair.PayerId, id, ChannelPair.ChannelId, "t", Amount.MicroUsdc(limit))
        {
            SignReceipt = _ => ByteString.Empty,
        };
        Assert.Null(_streams.Add(stream, isStranger: false) ?? await stream.AdmitAsync(null, ChannelPair.Voucher(balance), stream.Charged));
        return stream;
    }

    /// <summary>A payee channel actor that runs the real state machine without persistence.</summary>
    private sealed class Payee : ReceiveActor
    {
        private PayeeChannelState _state = ChannelPair.OpenPayee;

        public Payee()
        {
            Receive<PayeeChannelCommands.AddToBalance>(add => Reply(_state.Decide(add)));
            Receive<PayeeChannelCommands.Get>(get => Reply(_state.Decide(get)));
            Receive<PayeeChannelCommands.Resolve>(resolve => Reply(_state.Decide(resolve)));
            Receive<MeteringCommands.Meter>(meter => Reply(_state.Decide(meter)));
        }

        private void Reply(PayeeDecision decision)
        {
            _state = decision.Event is null ? _state : _state.Apply(decision.Event);
            Sender.Tell(decision.Reply);
        }
    }
}
