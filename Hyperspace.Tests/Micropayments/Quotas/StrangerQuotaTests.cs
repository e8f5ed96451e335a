using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Tools.Invocation;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Micropayments.Quotas;

/// <summary>Tests the credit and the free calls that all strangers share, between full peers.</summary>
public class StrangerQuotaTests
{
    private const string Exceeded = ErrorCodes.StrangerQuotaExceeded;

    [Fact]
    public async Task Ten_fresh_identities_together_obtain_at_most_one_USDC_of_service()
    {
        var seller = new PaidPeerFixture();
        await seller.InitializeAsync();
        try
        {
            await seller.RegisterAsync("count", 0.05m);
            var outcomes = (await Task.WhenAll(Enumerable.Range(0, 10).Select(_ => BuyAsync()))).SelectMany(frames => frames).ToList();
            Assert.Equal((20, 80), (seller.Tool.Served, outcomes.Count(frame => frame.Refused?.Code == Exceeded)));
            Assert.Contains("1 USDC of credit a day", outcomes.First(frame => frame.Refused is not null).Refused.Message, StringComparison.Ordinal);
            var income = Assert.Single((await TradingPeers.ResultAsync(seller.Peer, "ledger.income")).AsArray())!;
            Assert.Equal((0m, 1m), (income["paid"]!.GetValue<decimal>(), income["owed"]!.GetValue<decimal>()));
        }
        finally
        {
            await seller.DisposeAsync();
        }

        async Task<ToolInvocationFrame[]> BuyAsync()
        {
            await using var stranger = await HostilePeer.StartAsync();
            await stranger.DialAsync(seller.Peer.Address.ToString());
            var voucher = stranger.Sign((await stranger.OpenAsync(seller.PeerId, seller.Terms, 10_000_000)).Terms, 10_000_000);
            return await Task.WhenAll(
                Enumerable
                    .Range(0, 10)
                    .Select(async i =>
                        (
                            await stranger.InvokeAsync(
                                seller.PeerId,
                                new ToolInvocation
                                {
                                    RequestId = $"r{i}",
                                    Tool = "count",
                                    Params = "{}",
                                    Voucher = voucher,
                                }
                            )
                        )[^1]
                    )
            );
        }
    }

    [Fact]
    public async Task Only_amounts_paid_by_a_current_stranger_count_and_a_refused_stranger_pays_nothing()
    {
        await using var peers = await TradingPeers.StartAsync(seller: options => options with { StrangerCreditMicro = 10_000, MaxCreditMicro = 1 });
        var (seller, channel) = (peers.Seller.Peer, await peers.OpenAsync(5));
        Assert.Null(await peers.PayAsync(channel, 0.003m));
        Assert.Null(await peers.PayAsync(channel, 0.003m));
        Assert.Equal(ErrorCodes.ToolFailed, await peers.InvokeAsync(fail: "broken"));
        Assert.Equal(0.006m, await TradingPeers.TodayAsync(seller, "strangerCreditUsed"));
        var credit = await TradingPeers.ResultAsync(seller, "ledger.credit", new() { ["peer"] = peers.Buyer.PeerId });
        Assert.Equal(0.004m, credit[0]!["left"]!.GetValue<decimal>());

        Assert.Equal(Exceeded, await peers.PayAsync(channel, 0.005m));
        Assert.Equal(Exceeded, await peers.StreamAsync(100));
        Assert.Equal(Exceeded, await peers.StreamAsync(1));
        Assert.Equal(Exceeded, await peers.InvokeAsync());
        Assert.Equal((0.01m, (0.004m, 0m), 0), (await peers.ChargedAsync(), await peers.BudgetAsync(), peers.Seller.Tool.Served));
        await Eventually.TrueAsync(async () => await TradingPeers.TodayAsync(peers.Buyer, "spent") == 0.01m);

        await TradingPeers.ResultAsync(seller, "trust.set", new() { ["peerId"] = peers.Buyer.PeerId });
        Assert.Null(await peers.InvokeAsync());
        await TradingPeers.ResultAsync(seller, "trust.set", new() { ["peerId"] = peers.Buyer.PeerId, ["relation"] = "stranger" });
        Assert.Equal(Exceeded, await peers.InvokeAsync());
        await TradingPeers.ResultAsync(peers.Buyer, "micropayments.channel.close", new() { ["channelId"] = channel });
        Assert.Equal(0.011m, await peers.ChargedAsync());
    }

    [Fact]
    public async Task Stranger_is_refused_when_the_journal_quota_is_used_up_but_pays_nothing_and_can_close()
    {
        await using var peers = await TradingPeers.StartAsync();
        var channel = await peers.OpenAsync(5);
        Assert.Null(await peers.StreamAsync(5));
        var journal = peers.Seller.Peer.Services.GetRequiredService<DailyQuotas>().StrangerJournal;
        for (var bytes = journal.Limit; bytes > 0; bytes = await journal.TakeAsync(bytes) is null ? bytes : bytes / 2) { }

        Assert.Equal(Exceeded, await peers.PayAsync(channel, 0.001m));
        Assert.Equal(Exceeded, await peers.InvokeAsync());
        Assert.Equal(Exceeded, await peers.StreamAsync(5));
        await TradingPeers.ResultAsync(peers.Buyer, "micropayments.channel.close", new() { ["channelId"] = channel });
        Assert.Equal((0.005m, (0.005m, 0m), 0), (await peers.ChargedAsync(), await peers.BudgetAsync(), peers.Seller.Tool.Served));
        var refused = await Assert.ThrowsAsync<InvalidOperationException>(() => peers.OpenAsync(1));
        Assert.Contains("bytes of payment records for untrusted peers", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Free_calls_and_streams_share_a_quota_from_which_trusted_peers_are_exempt()
    {
        await using var peers = await TradingPeers.StartAsync(seller: options => options with { StrangerCalls = 4 });
        Assert.Null(await peers.StreamAsync(2, "chat"));
        var errors = await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => peers.InvokeAsync("free")));
        Assert.Equal((3, 5), (peers.Seller.Tool.Served, errors.Count(code => code == Exceeded)));
        Assert.Equal(Exceeded, await peers.StreamAsync(2, "chat"));
        Assert.Null(await peers.InvokeAsync());

        await TradingPeers.ResultAsync(peers.Seller.Peer, "trust.set", new() { ["peerId"] = peers.Buyer.PeerId });
        Assert.Null(await peers.InvokeAsync("free"));
        Assert.Equal(4, await TradingPeers.TodayAsync(peers.Seller.Peer, "strangerCallsUsed"));
    }
}
