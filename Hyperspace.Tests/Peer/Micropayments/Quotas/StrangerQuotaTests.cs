using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Retention;
using Hyperspace.Tests.Tools.Invocation;

namespace Hyperspace.Tests.Micropayments.Quotas;

/// <summary>Tests the credit and the free calls that all strangers share, between full peers.</summary>
[ThoroughClass]
public class StrangerQuotaTests
{
    private const string Exceeded = ErrorCodes.StrangerQuotaExceeded;

    [Fact]
    public async Task Ten_fresh_identities_together_obtain_at_most_one_USDC_of_service()
    {
        await using var network = TestNetwork.OnRealTime(usesTcp: true);
        var seller = await network.StartAsync("seller");
        var tool = await CountingTool.StartAsync(network);
        await seller.OfferAsync(tool.Url, "count", 0.05m);
        var outcomes = (await Task.WhenAll(Enumerable.Range(0, 10).Select(_ => BuyAsync()))).SelectMany(frames => frames).ToList();
        Assert.Equal((20, 80), (tool.Served, outcomes.Count(frame => frame.Refused?.Code == Exceeded)));
        Assert.Contains("1 USDC of credit a day", outcomes.First(frame => frame.Refused is not null).Refused.Message, StringComparison.Ordinal);
        var income = Assert.Single((await seller.CallAsync("ledger.income")).AsArray())!;
        Assert.Equal((0m, 1m), (income["paid"]!.GetValue<decimal>(), income["owed"]!.GetValue<decimal>()));

        async Task<ToolInvocationFrame[]> BuyAsync()
        {
            await using var stranger = await HostilePeer.StartAsync();
            await stranger.DialAsync(seller.Address);
            var voucher = stranger.Sign((await stranger.OpenAsync(seller.PeerId, seller.GetTerms(), 10_000_000)).Terms, 10_000_000);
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
        await using var network = TestNetwork.OnRealTime();
        var (buyer, seller, tool) = await network.StartTradeAsync(areStrangers: true, payee: options =>
            options with
            {
                StrangerCreditMicro = 10_000,
                MaxCreditMicro = 1,
            }
        );
        await seller.SellTokensAsync(buyer, Trading.Price, perTokens: 1);
        var session = await buyer.BeginAsync(seller);
        var channel = await buyer.OpenChannelAsync(seller, 5);
        await buyer.PayAsync(channel, 0.003m);
        await buyer.PayAsync(channel, 0.003m);
        Assert.Equal(ErrorCodes.ToolFailed, await session.InvokeAsync(fail: "broken").ErrorCodeAsync());
        Assert.Equal(0.006m, (await seller.CallAsync(new LedgerToday())).StrangerCreditUsed);
        var credit = await seller.CallAsync("ledger.credit", new { peer = buyer.Id });
        Assert.Equal(0.004m, credit[0]!["left"]!.GetValue<decimal>());

        Assert.Equal(Exceeded, await buyer.PayAsync(channel, 0.005m).ErrorCodeAsync());
        Assert.Equal(Exceeded, await session.StreamAsync(100).ErrorCodeAsync());
        Assert.Equal(Exceeded, await session.StreamAsync(1).ErrorCodeAsync());
        Assert.Equal(Exceeded, await session.InvokeAsync().ErrorCodeAsync());
        Assert.Equal((0.01m, (0.004m, 0m), 0), ((await seller.SumChannelsAsync()).Spent, await session.GetBudgetAsync(), tool.Served));
        await Eventually.TrueAsync(async () => (await buyer.CallAsync(new LedgerToday())).Spent == 0.01m);

        await seller.TrustAsync(buyer.Id);
        Assert.Null(await session.InvokeAsync().ErrorCodeAsync());
        await seller.CallAsync("trust.set", new { peerId = buyer.Id, relation = "stranger" });
        Assert.Equal(Exceeded, await session.InvokeAsync().ErrorCodeAsync());
        await buyer.CallAsync("micropayments.channel.close", new { channelId = channel });
        Assert.Equal(0.011m, (await seller.SumChannelsAsync()).Spent);
    }

    [Fact]
    public async Task Full_journal_quota_limits_only_requests_that_pay_nothing()
    {
        await using var network = TestNetwork.OnRealTime();
        var (buyer, seller, tool) = await network.StartTradeAsync(areStrangers: true);
        await seller.SellTokensAsync(buyer, Trading.Price, perTokens: 1);
        var session = await buyer.BeginAsync(seller);
        var channel = await buyer.OpenChannelAsync(seller, 5);
        Assert.Null(await session.StreamAsync(5).ErrorCodeAsync());
        var journal = seller.Get<DailyQuotas>().StrangerJournal;
        for (var bytes = journal.Limit; bytes > 0; bytes = await journal.TakeAsync(bytes) is null ? bytes : bytes / 2) { }

        await buyer.PayAsync(channel, 0.001m);
        Assert.Null(await session.InvokeAsync().ErrorCodeAsync());
        Assert.Null(await session.StreamAsync(50).ErrorCodeAsync());

        // Failed calls are still refunded, but no longer return the allowance.
        await Eventually.TrueAsync(async () =>
        {
            await session.InvokeAsync(fail: "broken").ErrorCodeAsync();
            return (await seller.CallAsync(new LedgerToday())).StrangerCreditUsed > 0.058m;
        });
        await buyer.CallAsync(new MicropaymentsChannelClose(Assert.Single(await buyer.ListChannelsAsync()).ChannelId!));
        Assert.Equal((0.057m, (0.056m, 0m), 1), ((await seller.SumChannelsAsync()).Spent, await session.GetBudgetAsync(), tool.Served));
        var refused = await Assert.ThrowsAsync<CommandException>(() => buyer.OpenChannelAsync(seller, 1));
        Assert.Contains("requests that pay nothing", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Payments_beyond_their_share_of_the_disk_are_compacted_and_their_debt_remains_until_it_is_paid()
    {
        await using var network = TestNetwork.OnRealTime();
        var (buyer, seller, _) = await network.StartTradeAsync(areStrangers: true, payee: o => o with { Retention = new() { MaxDiskBytes = 100_000 } });
        var channel = await buyer.OpenChannelAsync(seller, 5);
        for (var i = 0; i < 100; i++)
        {
            await buyer.PayAsync(channel, 0.001m);
        }

        await seller.SweepAsync();
        Assert.InRange(RetentionTests.CountRows(seller, Journals.Payments, "payee-channel-"), 100, 110);
        await network.AgeAsync(TimeSpan.FromDays(2));
        Assert.InRange(RetentionTests.CountRows(seller, Journals.Payments, "payee-channel-"), 0, 2);
        await seller.AuditAsync();
        Assert.Equal(0.1m, Assert.Single(await buyer.CallAsync(new LedgerDebts())).Owed);

        await buyer.PayAsync(channel, 1);
        for (var i = 0; i < 2; i++)
        {
            await seller.CallAsync(
                "ledger.received",
                new
                {
                    peer = buyer.Id,
                    amount = 0.4m,
                    reference = "wire",
                }
            );
        }

        await buyer.PayAsync(channel, 0.4m);
        Assert.Equal(Exceeded, await buyer.PayAsync(channel, 0.000001m).ErrorCodeAsync());
    }

    [Fact]
    public async Task Free_calls_and_streams_share_a_quota_from_which_trusted_peers_are_exempt()
    {
        await using var network = TestNetwork.OnRealTime();
        var (buyer, seller, tool) = await network.StartTradeAsync(areStrangers: true, payee: options => options with { StrangerCalls = 4 });
        await seller.OfferAsync(tool.Url, "free", 0);
        await seller.SellTokensAsync(buyer, price: 0, perTokens: 1);
        var session = await buyer.BeginAsync(seller);
        Assert.Null(await session.StreamAsync(2).ErrorCodeAsync());
        var errors = await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => session.InvokeAsync(tool: "free").ErrorCodeAsync()));
        Assert.Equal((3, 5), (tool.Served, errors.Count(code => code == Exceeded)));
        Assert.Equal(Exceeded, await session.StreamAsync(2).ErrorCodeAsync());
        Assert.Null(await session.InvokeAsync().ErrorCodeAsync());

        await seller.TrustAsync(buyer.Id);
        Assert.Null(await session.InvokeAsync(tool: "free").ErrorCodeAsync());
        Assert.Equal(4, (await seller.CallAsync(new LedgerToday())).StrangerCallsUsed);
    }
}
