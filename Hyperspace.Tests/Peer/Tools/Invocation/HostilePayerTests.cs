using Google.Protobuf;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>
/// Tests attacks by payers on a provider over real streams. The provider's channel totals and its tool's call count show whether an attack succeeded.
/// </summary>
[ThoroughClass]
public sealed class HostilePayerTests() : RealTimeTest(usesTcp: true)
{
    private const ulong Deposit = 2_000_000;
    private static readonly ChannelSums OnePayment = new(Trading.Price, Trading.Price, Refunds: 0, InFlight: false);

    private static readonly Dictionary<string, (Func<HostilePeer, ChannelTerms, Voucher> Voucher, string Code)> Forgeries = new()
    {
        ["an amount that was raised after signing"] = ((p, t) => With(p.Sign(t, 1_000), v => v.CumulativeMicro = 1_500), ErrorCodes.PaymentBadSignature),
        ["a stranger's signature"] = (
            (p, t) => new Actors.Micropayments.Channels.VoucherSigner(Micropayments.Channels.ChannelPair.Stranger.Wallet).Sign(t, 1_000),
            ErrorCodes.PaymentBadSignature
        ),
        ["no signature"] = ((p, t) => With(p.Sign(t, 1_000), v => v.Signature = ByteString.Empty), ErrorCodes.PaymentBadSignature),
        ["a signature of 64 bytes"] = (
            (p, t) => With(p.Sign(t, 1_000), v => v.Signature = ByteString.CopyFrom(v.Signature.Span[..64])),
            ErrorCodes.PaymentBadSignature
        ),
        ["a signature of 66 bytes"] = (
            (p, t) => With(p.Sign(t, 1_000), v => v.Signature = ByteString.CopyFrom([.. v.Signature, 0])),
            ErrorCodes.PaymentBadSignature
        ),
        ["zeros for a signature"] = ((p, t) => With(p.Sign(t, 1_000), v => v.Signature = ByteString.CopyFrom(new byte[65])), ErrorCodes.PaymentBadSignature),
        ["another chain's signature"] = (
            (p, t) => With(p.Sign(With(t, x => x.ChainId++), 1_000), v => v.ChannelId = p.Sign(t, 1_000).ChannelId),
            ErrorCodes.PaymentBadSignature
        ),
        ["another escrow's signature"] = (
            (p, t) => With(p.Sign(With(t, x => x.Escrow = x.Payee), 1_000), v => v.ChannelId = p.Sign(t, 1_000).ChannelId),
            ErrorCodes.PaymentBadSignature
        ),
        ["a channel that was never opened"] = ((p, t) => p.Sign(With(t, x => x.Salt = ByteString.CopyFrom(new byte[32])), 1_000), ErrorCodes.ChannelNotFound),
        ["a channel id of 31 bytes"] = (
            (p, t) => With(p.Sign(t, 1_000), v => v.ChannelId = ByteString.CopyFrom(v.ChannelId.Span[1..])),
            ErrorCodes.ChannelNotFound
        ),
        ["an empty voucher"] = ((_, _) => new Voucher(), ErrorCodes.ChannelNotFound),
        ["an amount of zero"] = ((p, t) => p.Sign(t, 0), ErrorCodes.PaymentStaleVoucher),
        ["less than the price"] = ((p, t) => p.Sign(t, 999), ErrorCodes.PaymentInsufficient),
        ["more than the deposit"] = ((p, t) => p.Sign(t, Deposit + 1), ErrorCodes.PaymentOverDeposit),
        ["2^64 - 1"] = ((p, t) => p.Sign(t, ulong.MaxValue), ErrorCodes.PaymentOverDeposit),
    };

    private TestPeer _payee = null!;
    private CountingTool _tool = null!;

    public static TheoryData<string> ForgedVouchers => [.. Forgeries.Keys];

    public override async Task InitializeAsync()
    {
        _payee = await Network.StartAsync("payee");
        _tool = await _payee.SellCountAsync();
        await _payee.OfferAsync(_tool.Url, "dear", 1);
    }

    [Theory]
    [MemberData(nameof(ForgedVouchers))]
    public async Task Forged_voucher_is_rejected_without_running_the_tool(string scenario)
    {
        await using var payer = await StartAsync();
        var (terms, _) = await payer.OpenAsync(_payee.PeerId, _payee.GetTerms(), Deposit);
        var served = _tool.Served;
        var (forge, code) = Forgeries[scenario];

        Assert.Equal(code, await RefusalAsync(payer, Request("r", forge(payer, terms))));
        Assert.Equal(new ChannelSums(0, 0, 0, false), await _payee.SumChannelsAsync());
        Assert.Equal(served, _tool.Served);

        // The channel is still usable.
        Assert.Equal("served", await ServedAsync(payer, Request("good", payer.Sign(terms, 1_000))));
    }

    private static readonly Dictionary<string, (Func<ToolInvocation, ToolInvocation> Change, string? Code)> Replays = new()
    {
        ["the same call"] = (r => r, null),
        ["another request id"] = (r => With(r, x => x.RequestId = "other"), ErrorCodes.PaymentStaleVoucher),
        ["other parameters"] = (r => With(r, x => x.Params = """{"n":2}"""), ErrorCodes.Conflict),
        ["a more expensive tool"] = (r => With(r, x => x.Tool = "dear"), ErrorCodes.Conflict),
        ["a more expensive tool and another request id"] = (r => With(r, x => (x.Tool, x.RequestId) = ("dear", "other")), ErrorCodes.PaymentStaleVoucher),
        ["no voucher"] = (r => With(r, x => x.Voucher = null), ErrorCodes.PaymentRequired),
    };

    public static TheoryData<string> Replayed => [.. Replays.Keys];

    [Theory]
    [MemberData(nameof(Replayed))]
    public async Task Replayed_voucher_does_not_buy_a_second_run(string scenario)
    {
        await using var payer = await StartAsync();
        var (terms, _) = await payer.OpenAsync(_payee.PeerId, _payee.GetTerms(), Deposit);
        var request = Request("r", payer.Sign(terms, 1_000));
        Assert.Equal("served", await ServedAsync(payer, request));
        var served = _tool.Served;

        var (change, code) = Replays[scenario];
        var response = (await payer.InvokeAsync(_payee.PeerId, change(request)))[^1];
        Assert.Equal(code, response.PaymentRequired is not null ? ErrorCodes.PaymentRequired : response.Refused?.Code);
        Assert.Equal(served, _tool.Served);
        Assert.Equal(OnePayment, await _payee.SumChannelsAsync());
    }

    [Theory]
    [AmountData(0.001)]
    [AmountData(0)]
    public async Task Refunded_result_cannot_be_fetched_with_any_voucher_or_without_one(decimal laterPrice)
    {
        await using var payer = await StartAsync();
        await _payee.TrustAsync(payer.Identity.PeerId.ToString());
        var (terms, _) = await payer.OpenAsync(_payee.PeerId, _payee.GetTerms(), Deposit);
        var (other, _) = await payer.OpenAsync(_payee.PeerId, _payee.GetTerms(), Deposit);
        var voucher = payer.Sign(terms, 1_000);
        await ServedAsync(payer, Request("r", voucher));
        var claim = new ChannelQuery
        {
            ChannelId = voucher.ChannelId,
            RequestId = "r",
            Abandoned = true,
        };
        Assert.NotEmpty(
            ChannelStanding.Parser.ParseFrom((await payer.CallAsync(_payee.PeerId, RpcMethods.ChannelStatus, claim.ToByteArray())).Span).RequestRefund
        );

        await _payee.OfferAsync(_tool.Url, "count", laterPrice);
        foreach (var retry in new[] { voucher, payer.Sign(other, 1), payer.Sign(terms, 2_000), null! })
        {
            Assert.DoesNotContain(await payer.InvokeAsync(_payee.PeerId, Request("r", retry)), frame => frame.Outcome is { Ok: true });
        }
    }

    [Theory]
    [InlineData("count")]
    [InlineData("missing")]
    public async Task Direct_payment_neither_buys_a_call_nor_is_refunded_as_one(string tool)
    {
        await using var payer = await StartAsync();
        var voucher = payer.Sign((await payer.OpenAsync(_payee.PeerId, _payee.GetTerms(), Deposit)).Terms, 1_000);
        var direct = new VoucherPayment
        {
            Voucher = voucher,
            RequestId = "r",
            AmountMicro = 1_000,
        };
        await payer.CallAsync(_payee.PeerId, RpcMethods.ChannelVoucher, direct.ToByteArray());
        Assert.Equal(ErrorCodes.AlreadyServed, await RefusalAsync(payer, With(Request("r", voucher), r => r.Tool = tool)));
        Assert.Equal((OnePayment, 0), (await _payee.SumChannelsAsync(), _tool.Served));
    }

    [Fact]
    public async Task Intercepted_voucher_cannot_be_used_by_another_peer()
    {
        await using var payer = await StartAsync();
        await using var thief = await StartAsync();
        var (terms, _) = await payer.OpenAsync(_payee.PeerId, _payee.GetTerms(), Deposit);
        var request = Request("r", payer.Sign(terms, 1_000));
        Assert.Equal(ErrorCodes.ChannelNotFound, await RefusalAsync(thief, request));
        Assert.Equal("served", await ServedAsync(payer, request));
        Assert.Equal(ErrorCodes.ChannelNotFound, await RefusalAsync(thief, request));
        Assert.Equal(OnePayment, await _payee.SumChannelsAsync());
    }

    [Fact]
    public async Task Concurrent_calls_with_the_same_payment_run_the_tool_once()
    {
        await using var payer = await StartAsync();
        var (terms, _) = await payer.OpenAsync(_payee.PeerId, _payee.GetTerms(), Deposit);
        var served = _tool.Served;
        using var gate = _tool.Close();
        var request = Request("r", payer.Sign(terms, 1_000));
        using var hangUp = new CancellationTokenSource();
        var first = payer.InvokeAsync(_payee.PeerId, request, hangUp.Token);
        await gate.Reached;

        Assert.Equal(ErrorCodes.Conflict, await RefusalAsync(payer, With(request, r => r.Tool = "dear")));
        Assert.Equal(ErrorCodes.Conflict, await RefusalAsync(payer, With(request, r => r.Params = """{"n":2}""")));
        var again = Enumerable.Range(0, 8).Select(_ => payer.InvokeAsync(_payee.PeerId, request)).ToList();
        await hangUp.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first);
        gate.Open();

        Assert.All(await Task.WhenAll(again), frames => Assert.Equal($"served {served + 1}", frames[^1].Outcome.Content));
        Assert.Equal(served + 1, _tool.Served);
        Assert.Equal(OnePayment, await _payee.SumChannelsAsync());
    }

    [Fact]
    public async Task Paid_image_is_returned_again_for_the_same_payment_without_a_second_run()
    {
        var (picture, runs) = (new byte[2 * 1024 * 1024], 0);
        await using var site = await LoopbackSite.StartAsync(s =>
            s.MapPost("/", () => Results.Bytes(picture, $"image/x-run-{Interlocked.Increment(ref runs)}"))
        );
        await _payee.OfferAsync(new Uri(site.Urls.First()), "paint", Trading.Price);
        await using var payer = await StartAsync();
        var (terms, _) = await payer.OpenAsync(_payee.PeerId, _payee.GetTerms(), Deposit);
        var request = With(Request("r", payer.Sign(terms, 1_000)), r => r.Tool = "paint");

        var first = (await payer.InvokeAsync(_payee.PeerId, request))[^1].Outcome;
        var again = (await payer.InvokeAsync(_payee.PeerId, request))[^1];
        Assert.Equal(picture.Length, first.Blocks.Single().Data.Length);
        Assert.Null(again.Refused);
        Assert.Equal(first, again.Outcome);
        Assert.Equal(1, runs);
        Assert.Equal(OnePayment, await _payee.SumChannelsAsync());
    }

    [Fact]
    public async Task Only_one_of_several_concurrent_requests_can_spend_a_voucher()
    {
        await using var payer = await StartAsync();
        var (terms, _) = await payer.OpenAsync(_payee.PeerId, _payee.GetTerms(), Deposit);
        var (served, voucher) = (_tool.Served, payer.Sign(terms, 1_000));
        var responses = await Task.WhenAll(Enumerable.Range(0, 16).Select(i => payer.InvokeAsync(_payee.PeerId, Request($"r{i}", voucher))));
        Assert.Equal(15, responses.Count(frames => frames[^1].Refused?.Code == ErrorCodes.PaymentStaleVoucher));
        Assert.Equal(served + 1, _tool.Served);
        Assert.Equal(OnePayment, await _payee.SumChannelsAsync());
    }

    [Theory]
    [InlineData(RpcMethods.ToolInvoke, "")]
    [InlineData(RpcMethods.ToolInvoke, "ff")]
    [InlineData(RpcMethods.ToolInvoke, "0a01720a")]
    [InlineData(RpcMethods.ChannelOpen, "ffffff")]
    [InlineData(RpcMethods.ChannelStatus, "0a0101")]
    public async Task Malformed_payload_is_rejected_as_an_invalid_argument(string method, string hex)
    {
        await using var payer = await StartAsync();
        var error = await Assert.ThrowsAsync<RpcException>(() => payer.CallAsync(_payee.PeerId, method, Convert.FromHexString(hex)));
        Assert.Equal(RpcStatus.InvalidArgument, error.Status);
    }

    [Fact]
    public async Task Channel_with_a_foreign_binding_foreign_terms_or_excess_credit_is_rejected()
    {
        await using var payer = await StartAsync();
        await using var other = await StartAsync();
        var otherTerms = With(_payee.GetTerms(), t => t.Payee = ByteString.CopyFrom(other.Identity.Wallet.Address.Span));
        Assert.Equal(ErrorCodes.ChannelRefused, (await payer.OpenAsync(_payee.PeerId, _payee.GetTerms(), Deposit, other.Identity.Binding)).Reply.RefusedCode);
        Assert.Equal(ErrorCodes.ChannelRefused, (await payer.OpenAsync(_payee.PeerId, otherTerms, Deposit)).Reply.RefusedCode);
        Assert.Equal(
            ErrorCodes.ChannelRefused,
            (await payer.OpenAsync(_payee.PeerId, With(_payee.GetTerms(), t => t.MaxCreditMicro *= 2), 10_000_001)).Reply.RefusedCode
        );
        Assert.Equal("", (await payer.OpenAsync(_payee.PeerId, _payee.GetTerms(), 10_000_000)).Reply.RefusedCode);
        Assert.Equal(ErrorCodes.ChannelRefused, (await payer.OpenAsync(_payee.PeerId, _payee.GetTerms(), 1)).Reply.RefusedCode);
    }

    [Fact]
    public async Task Paid_call_returns_a_receipt_bound_to_its_payer()
    {
        await using var payer = await StartAsync();
        var (terms, _) = await payer.OpenAsync(_payee.PeerId, _payee.GetTerms(), Deposit);
        var accepted = (await payer.InvokeAsync(_payee.PeerId, Request("rated", payer.Sign(terms, 1_000))))[0].PaymentAccepted;
        var receipt = Ratings.ReadReceipt(accepted.ServiceReceipt.Memory, out var reason);
        Assert.True(receipt is not null, reason);
        Assert.Equal(
            (_payee.Id, payer.Identity.PeerId.ToString(), "rated", "count", 1_000UL),
            (receipt.Payee, receipt.Content.Payer, receipt.Content.RequestId, receipt.Content.Tool, receipt.Content.AmountMicro)
        );
    }

    private static ToolInvocation Request(string requestId, Voucher voucher) =>
        new()
        {
            RequestId = requestId,
            Tool = "count",
            Params = "{}",
            Voucher = voucher,
        };

    private static T With<T>(T message, Action<T> change)
        where T : IDeepCloneable<T>
    {
        var changed = message.Clone();
        change(changed);
        return changed;
    }

    private async Task<HostilePeer> StartAsync()
    {
        var peer = await HostilePeer.StartAsync();
        await peer.DialAsync(_payee.Address);
        return peer;
    }

    private async Task<string> RefusalAsync(HostilePeer payer, ToolInvocation request) => (await payer.InvokeAsync(_payee.PeerId, request))[^1].Refused.Code;

    private async Task<string> ServedAsync(HostilePeer payer, ToolInvocation request)
    {
        var frames = await payer.InvokeAsync(_payee.PeerId, request);
        Assert.Equal(request.Voucher.CumulativeMicro, frames[0].PaymentAccepted.AcceptedMicro);
        return frames[1].Outcome.Content[.."served".Length];
    }
}
