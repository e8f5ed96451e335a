using System.Text.Json.Nodes;
using Google.Protobuf;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Host;
using Hyperspace.Tests.Micropayments.Channels;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>
/// Tests attacks by providers on a payer over real streams. The payer's session must never record less than the payer owes, or more than the payer agreed to.
/// </summary>
[ThoroughClass]
public class HostileProviderTests(PeerProcessFixture payer) : IClassFixture<PeerProcessFixture>
{
    private const ulong Price = HostilePeer.Price;

    /// <summary>
    /// Provider behaviors for a call with a voucher of 0.001: the response, whether the provider later reports the voucher as accepted, and the payer's
    /// expected outcome. A null code means that the call returns a result.
    /// </summary>
    private static readonly Dictionary<string, (Func<ToolInvocation, IEnumerable<byte[]>> Answer, bool Taken, string? Code, bool Ok, ulong Cost)> Behaviors =
        new()
        {
            ["an honest provider"] = (r => [HostilePeer.Receipt(r), HostilePeer.Outcome()], true, null, true, Price),
            ["accepts the voucher and returns JOURNAL_FAILED"] = (_ => [HostilePeer.Refuse(ErrorCodes.JournalFailed)], true, null, false, Price),
            ["accepts the voucher and returns INTERNAL"] = (_ => [HostilePeer.Refuse(ErrorCodes.Internal)], true, null, false, Price),
            ["accepts the voucher and returns TIMEOUT"] = (_ => [HostilePeer.Refuse(ErrorCodes.Timeout)], true, null, false, Price),
            ["accepts the voucher and returns CONFLICT"] = (_ => [HostilePeer.Refuse(ErrorCodes.Conflict)], true, null, false, Price),
            ["accepts the voucher and returns RATE_LIMITED"] = (_ => [HostilePeer.Refuse(ErrorCodes.RateLimited)], true, null, false, Price),
            ["accepts the voucher and returns PAYMENT_STALE_VOUCHER"] = (_ => [HostilePeer.Refuse(ErrorCodes.PaymentStaleVoucher)], true, null, false, Price),
            ["accepts the voucher and returns an unknown code"] = (_ => [HostilePeer.Refuse("SURPRISE")], true, null, false, Price),
            ["returns INTERNAL, not accepted"] = (_ => [HostilePeer.Refuse(ErrorCodes.Internal)], false, ErrorCodes.Internal, false, 0),
            ["returns PAYMENT_INSUFFICIENT"] = (_ => [HostilePeer.Refuse(ErrorCodes.PaymentInsufficient)], false, ErrorCodes.PaymentInsufficient, false, 0),
            ["returns PAYMENT_INSUFFICIENT, then an outcome"] = (
                _ => [HostilePeer.Refuse(ErrorCodes.PaymentInsufficient), HostilePeer.Outcome()],
                false,
                ErrorCodes.PaymentInsufficient,
                false,
                0
            ),
            ["returns an outcome, then PAYMENT_INSUFFICIENT"] = (
                r => [HostilePeer.Receipt(r), HostilePeer.Outcome(), HostilePeer.Refuse(ErrorCodes.PaymentInsufficient)],
                true,
                null,
                true,
                Price
            ),
            ["returns a receipt, then a refusal"] = (
                r => [HostilePeer.Receipt(r), HostilePeer.Refuse(ErrorCodes.PaymentInsufficient)],
                true,
                null,
                false,
                Price
            ),
            ["outcome without a receipt, accepted"] = (_ => [HostilePeer.Outcome()], true, null, true, Price),
            ["outcome without a receipt, not accepted"] = (_ => [HostilePeer.Outcome()], false, null, true, 0),
            ["receipt for a lower amount, not accepted"] = (
                r => [HostilePeer.Receipt(r, a => a.AcceptedMicro--), HostilePeer.Outcome()],
                false,
                ErrorCodes.PeerUnreachable,
                false,
                0
            ),
            ["receipt for a lower amount, accepted"] = (r => [HostilePeer.Receipt(r, a => a.AcceptedMicro--), HostilePeer.Outcome()], true, null, false, Price),
            ["receipt for 2^64 - 1"] = (
                r => [HostilePeer.Receipt(r, a => a.AcceptedMicro = ulong.MaxValue), HostilePeer.Outcome()],
                false,
                ErrorCodes.PeerUnreachable,
                false,
                0
            ),
            ["receipt for another request"] = (
                r => [HostilePeer.Receipt(r, a => a.RequestId = "other"), HostilePeer.Outcome()],
                false,
                ErrorCodes.PeerUnreachable,
                false,
                0
            ),
            ["receipt for another channel"] = (
                r => [HostilePeer.Receipt(r, a => a.ChannelId = ChannelPair.Bytes(7, 32)), HostilePeer.Outcome()],
                false,
                ErrorCodes.PeerUnreachable,
                false,
                0
            ),
            ["requests a second payment"] = (
                _ =>
                    [
                        new ToolInvocationFrame
                        {
                            PaymentRequired = new PaymentRequired { PriceMicro = 1, Currency = "USDC" },
                        }.ToByteArray(),
                    ],
                false,
                ErrorCodes.PeerUnreachable,
                false,
                0
            ),
            ["sends garbage"] = (
                _ =>
                    [
                        [0xff, 0xff, 0xff],
                    ],
                false,
                ErrorCodes.PeerUnreachable,
                false,
                0
            ),
            ["accepts the voucher and sends garbage"] = (
                _ =>
                    [
                        [0xff, 0xff, 0xff],
                    ],
                true,
                null,
                false,
                Price
            ),
            ["sends an empty frame"] = (
                _ =>
                    [
                        [],
                    ],
                false,
                ErrorCodes.PeerUnreachable,
                false,
                0
            ),
            ["accepts the voucher and sends nothing"] = (_ => [], true, null, false, Price),
            ["sends nothing"] = (_ => [], false, ErrorCodes.PeerUnreachable, false, 0),
            ["accepts the voucher and throws"] = (_ => throw new InvalidOperationException("A broken provider."), true, null, false, Price),
        };

    public static TheoryData<string> BehaviorNames => [.. Behaviors.Keys];

    [Theory]
    [MemberData(nameof(BehaviorNames))]
    public async Task Budget_and_channel_stay_consistent_for_any_provider_response(string scenario)
    {
        var behavior = Behaviors[scenario];
        await using var provider = await StartAsync(p => p.Respond = behavior.Answer);
        provider.Standing = query => StandingOf(query, behavior.Taken ? Price : 0, behavior.Taken);
        var session = await BeginAsync(1m);

        var reply = await InvokeAsync(provider, session);
        Assert.Equal(behavior.Code, CodeOf(reply));
        if (behavior.Code is null)
        {
            Assert.Equal((behavior.Ok, behavior.Cost), (reply["result"]!["ok"]!.GetValue<bool>(), Micro(reply["result"]!["cost"])));
        }

        Assert.Equal((behavior.Cost, 0UL), await BudgetAsync(session));
        Assert.Equal((behavior.Cost, Price, false), await ChannelAsync(provider));
    }

    /// <summary>Payment terms that the payer must reject.</summary>
    private static readonly Dictionary<string, (Action<HostilePeer> Set, string Code)> BadTerms = new()
    {
        ["a record with another peer's binding"] = (p => p.Binding = ChannelPair.Stranger.Binding, ErrorCodes.ChannelRefused),
        ["a record with a wallet that is not its own"] = (
            p => p.Terms = new PaymentTerms(p.Terms) { Payee = ChannelPair.Bytes(9, 20) },
            ErrorCodes.ChannelRefused
        ),
        ["a record with damaged terms"] = (p => p.Terms = new PaymentTerms(p.Terms) { Escrow = ChannelPair.Bytes(9, 19) }, ErrorCodes.ChannelRefused),
        ["a record with an unknown domain"] = (p => p.Terms = new PaymentTerms(p.Terms) { Domain = 3 }, ErrorCodes.ChannelRefused),
        ["a challenge with an unknown domain"] = (p => Challenge(p, c => c.Terms = new PaymentTerms(c.Terms) { Domain = 3 }), ErrorCodes.ChannelRefused),
        ["a record that gives no credit"] = (p => p.Terms = new PaymentTerms(p.Terms) { MaxCreditMicro = 0 }, ErrorCodes.PaymentOverDeposit),
        ["a record whose credit is below its price"] = (p => p.Terms = new PaymentTerms(p.Terms) { MaxCreditMicro = Price - 1 }, ErrorCodes.PaymentOverDeposit),
        ["a price over the budget"] = (p => p.RecordPrice = 1_000_001, ErrorCodes.BudgetExceeded),
        ["a challenge over the budget"] = (p => Challenge(p, c => c.PriceMicro = 1_000_001), ErrorCodes.BudgetExceeded),
        ["a challenge in a different currency than the budget"] = (p => Challenge(p, c => c.Currency = "EURC"), ErrorCodes.PriceChanged),
        ["a challenge whose terms are in another currency"] = (
            p => Challenge(p, c => c.Terms = new PaymentTerms(c.Terms) { Currency = "EURC" }),
            ErrorCodes.ChannelRefused
        ),
        ["a challenge with another peer's binding"] = (p => Challenge(p, c => c.Binding = ChannelPair.Stranger.Binding), ErrorCodes.ChannelRefused),
        ["a challenge with a wallet that is not its own"] = (
            p => Challenge(p, c => c.Terms = new PaymentTerms(c.Terms) { Payee = ChannelPair.Bytes(9, 20) }),
            ErrorCodes.ChannelRefused
        ),
        ["a challenge with a price of zero"] = (p => Challenge(p, c => c.PriceMicro = 0), ErrorCodes.PaymentRequired),
        ["a challenge for 2^64 - 1"] = (p => Challenge(p, c => c.PriceMicro = ulong.MaxValue), ErrorCodes.PaymentRequired),
        ["a challenge without terms"] = (p => Challenge(p, c => c.Terms = null), ErrorCodes.PaymentRequired),
        ["a challenge without a binding"] = (p => Challenge(p, c => c.Binding = null), ErrorCodes.PaymentRequired),
        ["a challenge without a currency"] = (p => Challenge(p, c => c.Currency = ""), ErrorCodes.PaymentRequired),
    };

    public static TheoryData<string> Terms => [.. BadTerms.Keys];

    [Theory]
    [MemberData(nameof(Terms))]
    public async Task No_voucher_is_signed_for_invalid_terms(string scenario)
    {
        await using var provider = await StartAsync(p => p.Respond = _ => [p.Challenge()]);
        var (set, code) = BadTerms[scenario];
        set(provider);
        var session = await BeginAsync(1m);

        Assert.Equal(code, CodeOf(await InvokeAsync(provider, session)));
        Assert.All(provider.ReceivedCalls, request => Assert.Null(request.Voucher));
        Assert.Equal((0UL, 0UL), await BudgetAsync(session));
        Assert.Equal((0UL, 0UL, false), await ChannelAsync(provider));
    }

    [Fact]
    public async Task Challenge_is_not_paid_unless_the_max_price_covers_it()
    {
        await using var provider = await StartAsync(p => p.Respond = _ => [p.Challenge()]);
        var session = await BeginAsync(1m);
        foreach (var recordPrice in new ulong?[] { 0, null })
        {
            provider.RecordPrice = recordPrice;
            Assert.Equal(ErrorCodes.PaymentRequired, CodeOf(await InvokeAsync(provider, session, maxPrice: null)));
            Assert.Equal(ErrorCodes.PriceChanged, CodeOf(await InvokeAsync(provider, session, maxPrice: 0.000999m)));
        }

        Assert.All(provider.ReceivedCalls, request => Assert.Null(request.Voucher));
        Assert.Equal((0UL, 0UL), await BudgetAsync(session));
    }

    [Fact]
    public async Task Challenge_with_valid_terms_is_paid()
    {
        await using var provider = await StartAsync(p =>
            p.Respond = r => r.Voucher is null ? [p.Challenge()] : [HostilePeer.Receipt(r), HostilePeer.Outcome()]
        );
        provider.RecordPrice = null;
        var session = await BeginAsync(1m);
        Assert.True((await InvokeAsync(provider, session))["result"]!["ok"]!.GetValue<bool>());
        Assert.Equal((Price, Price, false), await ChannelAsync(provider));
    }

    [Fact]
    public async Task Provider_that_ignores_the_opening_is_paid_once_over_a_separately_opened_channel()
    {
        await using var provider = await StartAsync(p =>
            p.Respond = r => r.Opening is null ? [HostilePeer.Receipt(r), HostilePeer.Outcome()] : [HostilePeer.Refuse(ErrorCodes.ChannelNotFound)]
        );
        var session = await BeginAsync(1m);
        Assert.True((await InvokeAsync(provider, session))["result"]!["ok"]!.GetValue<bool>());
        Assert.Equal([true, false], provider.ReceivedCalls.Select(call => call.Opening is not null));
        Assert.Equal((Price, 0UL), await BudgetAsync(session));
        Assert.Equal((Price, Price, false), await ChannelAsync(provider));
    }

    [Fact]
    public async Task Voucher_that_was_denied_but_kept_is_charged_when_detected_and_the_channel_recovers()
    {
        // The provider accepts the first voucher but denies it. The second call reveals the accepted amount.
        await using var provider = await StartAsync(p => p.Respond = _ => [HostilePeer.Refuse(ErrorCodes.PaymentInsufficient)]);
        provider.Standing = query => StandingOf(query, Price, paid: false);
        var session = await BeginAsync(1m);
        Assert.Equal(ErrorCodes.PaymentInsufficient, CodeOf(await InvokeAsync(provider, session)));
        Assert.Equal((0UL, 0UL), await BudgetAsync(session));

        provider.Respond = _ => [HostilePeer.Refuse(ErrorCodes.PaymentStaleVoucher)];
        Assert.False((await InvokeAsync(provider, session))["result"]!["ok"]!.GetValue<bool>());
        Assert.Equal((Price, 0UL), await BudgetAsync(session));
        Assert.Equal((Price, Price, false), await ChannelAsync(provider));

        provider.Respond = r => [HostilePeer.Receipt(r), HostilePeer.Outcome()];
        Assert.True((await InvokeAsync(provider, session))["result"]!["ok"]!.GetValue<bool>());
        Assert.Equal((2 * Price, 0UL), await BudgetAsync(session));
        Assert.Equal(2 * Price, provider.ReceivedCalls.Last().Voucher.CumulativeMicro);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Amount_stays_reserved_while_the_provider_stalls_and_is_settled_from_its_status(bool taken)
    {
        var stall = new TaskCompletionSource();
        await using var provider = await StartAsync(p => p.Stall = stall.Task);
        provider.Standing = _ => throw new RpcException(RpcStatus.Unavailable, "not now");
        var session = await BeginAsync(1m);

        // A cancellation ends the call like its deadline, but only once the voucher has arrived.
        var call = InvokeAsync(provider, session, key: "k");
        await Eventually.TrueAsync(() => !provider.ReceivedCalls.IsEmpty);
        await payer.CallAsync("tool.cancel", new JsonObject { ["sessionId"] = session, ["idempotencyKey"] = "k" });
        Assert.Contains(CodeOf(await call), (string?[])[ErrorCodes.PaymentPending, ErrorCodes.Timeout]);
        Assert.Equal((0UL, Price), await BudgetAsync(session));
        Assert.Equal((0UL, Price, true), await ChannelAsync(provider));

        provider.Standing = query => StandingOf(query, taken ? Price : 0, taken);
        await Eventually.TrueAsync(async () => (await BudgetAsync(session)).Reserved == 0);
        Assert.Equal((taken ? Price : 0, 0UL), await BudgetAsync(session));
        Assert.Equal((taken ? Price : 0, Price, false), await ChannelAsync(provider));
        stall.SetResult();
    }

    [Fact]
    public async Task Concurrent_calls_fetch_the_capability_record_once()
    {
        await using var provider = await StartAsync(_ => { });
        var session = await BeginAsync(0.0005m);
        var replies = await Task.WhenAll(Enumerable.Range(0, 400).Select(_ => InvokeAsync(provider, session)));
        Assert.All(replies, reply => Assert.Equal(ErrorCodes.BudgetExceeded, CodeOf(reply)));
        Assert.Equal((0, 1), (provider.ReceivedCalls.Count, provider.RecordRequestCount));
    }

    private static void Challenge(HostilePeer provider, Action<PaymentRequired> change)
    {
        provider.RecordPrice = null;
        provider.Respond = _ => [provider.Challenge(change)];
    }

    private static ChannelStanding StandingOf(ChannelQuery query, ulong acceptedMicro, bool paid) =>
        new()
        {
            ChannelId = query.ChannelId,
            Known = true,
            Open = true,
            AcceptedMicro = acceptedMicro,
            SpentMicro = acceptedMicro,
            RequestPaid = paid,
            RequestMicro = paid ? Price : 0,
        };

    private static string? CodeOf(JsonNode reply) => reply["error"]?["data"]?["code"]?.GetValue<string>();

    private static ulong Micro(JsonNode? amount) => (ulong)(amount!.GetValue<decimal>() * 1_000_000);

    private async Task<HostilePeer> StartAsync(Action<HostilePeer> set)
    {
        var provider = await HostilePeer.StartAsync();
        set(provider);
        await payer.CallAsync("node.connect", new JsonObject { ["multiaddr"] = provider.Address });
        return provider;
    }

    private async Task<string> BeginAsync(decimal max) =>
        (await payer.CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = max } }))["result"]!["id"]!.GetValue<string>();

    private Task<JsonNode> InvokeAsync(HostilePeer provider, string session, string? key = null, decimal? maxPrice = 10) =>
        payer.CallAsync(
            "tool.invoke",
            new JsonObject
            {
                ["toolId"] = provider.ToolId,
                ["params"] = new JsonObject(),
                ["sessionId"] = session,
                ["maxPrice"] = maxPrice,
                ["timeoutMs"] = HangGuard.Milliseconds,
                ["idempotencyKey"] = key,
            }
        );

    private async Task<(ulong Spent, ulong Reserved)> BudgetAsync(string session)
    {
        var budget = (await payer.CallAsync("state.get", new JsonObject { ["sessionId"] = session }))["result"]!["budget"]!;
        return (Micro(budget["spent"]), Micro(budget["reserved"]));
    }

    private async Task<(ulong Accepted, ulong Signed, bool InFlight)> ChannelAsync(HostilePeer provider)
    {
        var channel = (await payer.CallAsync("micropayments.channel.list"))["result"]!
            .AsArray()
            .SingleOrDefault(c => c!["peerId"]?.GetValue<string>() == provider.Identity.PeerId.ToString());
        return channel is null ? default : (Micro(channel["accepted"]), Micro(channel["signed"]), channel["inFlight"]!.GetValue<bool>());
    }
}
