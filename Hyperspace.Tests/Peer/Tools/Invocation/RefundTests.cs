using System.Text.Json.Nodes;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Micropayments.Channels;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>Tests refunds for paid calls whose tool fails, with two full peers connected over loopback.</summary>
[ThoroughClass]
public sealed class RefundTests() : RealTimeTest(usesTcp: true)
{
    private const decimal Price = Trading.Price;
    private TestPeer _payer = null!;
    private TestPeer _payee = null!;
    private CountingTool _tool = null!;

    public override async Task InitializeAsync() => _payer = await Network.StartAsync("payer");

    [Theory]
    [InlineData("status")]
    [InlineData(CountingTool.TooLarge)]
    [InlineData(CountingTool.Cut)]
    public async Task Failed_call_is_refunded_on_both_peers_and_can_be_rated(string failureMode)
    {
        await StartPayeeAsync();
        var (session, before) = (await BeginAsync(), await GetChannelTotalsAsync());
        var failed = await InvokeAsync(session, failureMode);
        Assert.Equal((false, 0m, Price), (failed["ok"]!.GetValue<bool>(), Money(failed["cost"]), Money(failed["refunded"])));
        Assert.EndsWith("0.001 USDC was refunded.", failed["error"]!.GetValue<string>(), StringComparison.Ordinal);

        var view = await CallAsync("state.get", new JsonObject { ["sessionId"] = session });
        Assert.Equal((0m, 0m), (Money(view["budget"]!["spent"]), Money(view["budget"]!["reserved"])));
        Assert.Equal((failed["error"]!.GetValue<string>(), 0m), (view["trace"]![0]!["error"]!.GetValue<string>(), Money(view["trace"]![0]!["cost"])));
        Assert.Equal(before with { Refunds = before.Refunds + Price }, await GetChannelTotalsAsync());

        // Both ledgers record the payment and the refund.
        foreach (var (peer, other) in new[] { (_payer, _payee.Id), (_payee, _payer.Id) })
        {
            var lines = Result(await peer.RequestAsync("ledger.statement", new JsonObject { ["account"] = "peer:" + other, ["limit"] = 1000 }))[
                "lines"
            ]!.AsArray();
            Assert.StartsWith("refund: count", lines[^1]!["memo"]!.GetValue<string>(), StringComparison.Ordinal);
            Assert.Equal(0, Money(lines[^1]!["amount"]) + Money(lines[^2]!["amount"]));
            Assert.True(Result(await peer.RequestAsync("ledger.audit"))["ok"]!.GetValue<bool>());
        }

        // The refund pays for the next call, and the failed call's receipt is used to rate the seller.
        Assert.Equal((true, Price), (await InvokeAsync(session) is var next && next["ok"]!.GetValue<bool>(), Money(next["cost"])));
        Assert.Equal(before with { Paid = before.Paid + Price, Spent = before.Spent + Price, Refunds = before.Refunds + Price }, await GetChannelTotalsAsync());
        var rated = await CallAsync("reputation.rate", new JsonObject { ["requestId"] = failed["receipt"]!["requestId"]!.GetValue<string>(), ["value"] = -1 });
        Assert.Equal(1, rated["gossiped"]!.GetValue<int>());
    }

    [Fact]
    public async Task Payer_that_keeps_failing_is_paused_before_payment()
    {
        await StartPayeeAsync();
        await using var cheat = await HostilePeer.StartAsync();
        await cheat.DialAsync(_payee.Address);
        var (terms, _) = await cheat.OpenAsync(_payee.PeerId, _payee.GetTerms());
        var (calls, owed) = (0, 0UL);
        Assert.True((await CallAsync(fail: false)).Outcome.Ok);
        owed += HostilePeer.Price;
        for (var i = 0; i < QueueLimits.RefundsBeforePause; i++)
        {
            Assert.NotNull(Refund((await CallAsync(fail: true)).Outcome));
        }

        await Eventually.TrueAsync(async () => (await CallAsync(fail: true)).Refused?.Code == ErrorCodes.RateLimited);
        Assert.Equal(Price, (await _payee.SumChannelsAsync()).Spent);

        async Task<ToolInvocationFrame> CallAsync(bool fail)
        {
            var request = new ToolInvocation
            {
                RequestId = $"r{calls++}",
                Tool = "count",
                Params = fail ? """{"fail":"status"}""" : "{}",
                Voucher = cheat.Sign(terms, owed + HostilePeer.Price),
            };
            return (await cheat.InvokeAsync(_payee.PeerId, request))[^1];
        }

        CallRefund? Refund(ToolOutcome outcome) =>
            RefundRecords.Read(outcome.Refund.Memory, new ChannelKey(_payee.Id, Currency.Usdc), cheat.Identity.PeerId, $"r{calls - 1}");
    }

    [Fact]
    public async Task Cancellations_use_up_the_allowance_for_strangers()
    {
        await StartPayeeAsync();
        await using var cheat = await HostilePeer.StartAsync();
        await cheat.DialAsync(_payee.Address);
        var (terms, _) = await cheat.OpenAsync(_payee.PeerId, _payee.GetTerms());
        var (served, used) = (_tool.Served, await GetUsedCreditAsync());
        for (var i = 0; i < QueueLimits.RefundsBeforePause; i++)
        {
            var request = new ToolInvocation
            {
                RequestId = $"r{i}",
                Tool = "count",
                Params = "{}",
                Voucher = cheat.Sign(terms, HostilePeer.Price),
                Cancel = true,
            };
            Assert.False((await cheat.InvokeAsync(_payee.PeerId, request))[^1].Outcome is not { Refund.IsEmpty: false });
        }

        Assert.Equal((served, used + (QueueLimits.RefundsBeforePause * Price)), (_tool.Served, await GetUsedCreditAsync()));

        async Task<decimal> GetUsedCreditAsync() => Money(Result(await _payee.RequestAsync("ledger.today"))["strangerCreditUsed"]);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Undelivered_result_is_fetched_by_the_cancellation_or_its_price_is_claimed(bool isFetched)
    {
        await using var provider = await HostilePeer.StartAsync();
        provider.Respond = request => request.Cancel && isFetched ? [HostilePeer.Receipt(request), HostilePeer.Outcome()] : [HostilePeer.Receipt(request)];
        provider.Standing = query => new ChannelStanding
        {
            ChannelId = query.ChannelId,
            Known = true,
            Open = true,
            RequestPaid = true,
            RequestMicro = HostilePeer.Price,
            RequestRefund = query.Abandoned
                ? ToolInvocationFrame.Parser.ParseFrom(Failed(provider, provider.ReceivedCalls.First(), Seal)).Outcome.Refund
                : ByteString.Empty,
        };
        await CallAsync("node.connect", new JsonObject { ["multiaddr"] = provider.Address });
        var session = await BeginAsync();
        var result = await CallAsync(
            "tool.invoke",
            new JsonObject
            {
                ["toolId"] = provider.ToolId,
                ["sessionId"] = session,
                ["maxPrice"] = 1,
            }
        );
        Assert.Equal(isFetched, result["ok"]!.GetValue<bool>());
        await Eventually.PollAsync(
            async () => Money((await CallAsync("state.get", new JsonObject { ["sessionId"] = session }))["budget"]!["spent"]),
            spent => spent == (isFetched ? Price : 0)
        );
    }

    /// <summary>Refund records that a provider might send for a call of 0.001, and the amount that the payer accepts for each.</summary>
    private static readonly Dictionary<string, (Func<HostilePeer, CallRefund, byte[]> Record, ulong Refunded)> Records = new()
    {
        ["a valid refund"] = (Seal, HostilePeer.Price),
        ["a part of the price"] = ((p, r) => Seal(p, With(r, x => x.AmountMicro--)), HostilePeer.Price - 1),
        ["more than the price"] = ((p, r) => Seal(p, With(r, x => x.AmountMicro++)), 0),
        ["2^64 - 1"] = ((p, r) => Seal(p, With(r, x => x.AmountMicro = ulong.MaxValue)), 0),
        ["nothing"] = ((p, r) => Seal(p, With(r, x => x.AmountMicro = 0)), 0),
        ["another currency"] = ((p, r) => Seal(p, With(r, x => x.Currency = "EURC")), 0),
        ["another call"] = ((p, r) => Seal(p, With(r, x => x.RequestId = "other")), 0),
        ["another channel"] = ((p, r) => Seal(p, With(r, x => x.ChannelId = ChannelPair.Bytes(7, 32))), 0),
        ["another payer"] = ((p, r) => Seal(p, With(r, x => x.Payer = ChannelPair.Stranger.PeerId.ToString())), 0),
        ["another peer's signature"] = ((_, r) => Seal(ChannelPair.Stranger, r), 0),
        ["another type"] = ((p, r) => SignedEnvelope.Seal(p.Identity.Keys, EnvelopeTypes.ServiceReceipt, r.ToByteArray(), default).Bytes.ToArray(), 0),
        ["garbage"] = ((_, _) => [0xff, 0xff], 0),
    };

    public static TheoryData<string> SentRecords => [.. Records.Keys];

    [Theory]
    [MemberData(nameof(SentRecords))]
    public async Task Payer_accepts_only_a_refund_signed_by_the_payee_for_this_call_up_to_its_price(string scenario)
    {
        var (record, refunded) = Records[scenario];
        await using var provider = await HostilePeer.StartAsync();
        provider.Respond = request => [HostilePeer.Receipt(request), Failed(provider, request, record)];
        provider.Standing = query => new ChannelStanding
        {
            ChannelId = query.ChannelId,
            Known = true,
            Open = true,
            SpentMicro = HostilePeer.Price,
            RequestPaid = true,
            RequestMicro = HostilePeer.Price,
        };
        await CallAsync("node.connect", new JsonObject { ["multiaddr"] = provider.Address });
        var session = await BeginAsync();
        var call = new JsonObject
        {
            ["toolId"] = provider.ToolId,
            ["params"] = new JsonObject(),
            ["sessionId"] = session,
            ["maxPrice"] = 1,
        };
        var result = await CallAsync("tool.invoke", call);
        Assert.Equal((HostilePeer.Price - refunded, refunded), (Micro(result["cost"]), Micro(result["refunded"])));

        // Replaying the same record for another call refunds nothing.
        var first = provider.ReceivedCalls.Last();
        provider.Respond = request => [HostilePeer.Receipt(request), Failed(provider, first, record)];
        result = await CallAsync(
            "tool.invoke",
            new JsonObject
            {
                ["toolId"] = provider.ToolId,
                ["params"] = new JsonObject { ["n"] = 2 },
                ["sessionId"] = session,
            }
        );
        Assert.Equal((HostilePeer.Price, 0UL), (Micro(result["cost"]), Micro(result["refunded"])));
        Assert.Equal((2 * HostilePeer.Price) - refunded, provider.ReceivedCalls.Last().Voucher.CumulativeMicro);
    }

    private byte[] Failed(HostilePeer provider, ToolInvocation request, Func<HostilePeer, CallRefund, byte[]> record)
    {
        var refund = new CallRefund
        {
            RequestId = request.RequestId,
            ChannelId = request.Voucher.ChannelId,
            AmountMicro = HostilePeer.Price,
            Currency = "USDC",
            Payer = _payer.Id,
        };
        return new ToolInvocationFrame
        {
            Outcome = new ToolOutcome { Error = "no", Refund = ByteString.CopyFrom(record(provider, refund)) },
        }.ToByteArray();
    }

    private static byte[] Seal(HostilePeer provider, CallRefund refund) => Seal(provider.Identity, refund);

    private static byte[] Seal(PeerIdentity payee, CallRefund refund) =>
        SignedEnvelope.Seal(payee.Keys, EnvelopeTypes.Refund, refund.ToByteArray(), default).Bytes.ToArray();

    private static CallRefund With(CallRefund refund, Action<CallRefund> change)
    {
        change(refund);
        return refund;
    }

    private static decimal Money(JsonNode? amount) => amount!.GetValue<decimal>();

    private static ulong Micro(JsonNode? amount) => (ulong)(Money(amount) * Amount.Scale);

    private static JsonNode Result(JsonNode reply) => reply["result"] ?? throw new InvalidOperationException(reply.ToJsonString());

    private async Task StartPayeeAsync()
    {
        _payee = await Network.StartAsync("payee");
        _tool = await _payee.SellCountAsync();
        await _payer.ConnectAsync(_payee);
    }

    private async Task<string> BeginAsync() =>
        (await CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 1 } }))["id"]!.GetValue<string>();

    private Task<JsonNode> InvokeAsync(string session, string? fail = null) =>
        CallAsync(
            "tool.invoke",
            new JsonObject
            {
                ["toolId"] = $"{_payee.Id}/count",
                ["params"] = fail is null ? [] : new JsonObject { ["fail"] = fail },
                ["sessionId"] = session,
                ["maxPrice"] = 1,
                ["timeoutMs"] = HangGuard.Milliseconds,
            }
        );

    private async Task<JsonNode> CallAsync(string method, JsonObject parameters) => Result(await _payer.RequestAsync(method, parameters));

    private async Task<ChannelTotals> GetChannelTotalsAsync()
    {
        var (mine, theirs) = (await _payer.SumChannelsAsync(), await _payee.SumChannelsAsync());
        Assert.Equal(mine.Refunds, theirs.Refunds);
        return new ChannelTotals(mine.Accepted, theirs.Spent, theirs.Refunds);
    }

    /// <summary>The amount paid according to the payer, the amount spent according to the payee, and the refunded amount that both agree on.</summary>
    private sealed record ChannelTotals(decimal Paid, decimal Spent, decimal Refunds);
}
