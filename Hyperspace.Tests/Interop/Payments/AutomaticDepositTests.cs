using Akka.Actor;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Ledger;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Host.Api;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Interop.Payments;

/// <summary>Tests when a buyer deposits by itself, with in-process peers on anvil. A call or a token costs 1,000 micro-units.</summary>
[Nightly]
public sealed class AutomaticDepositTests(BaseChainFixture fixture) : RealTimeTest, IClassFixture<BaseChainFixture>
{
    private const ulong FundsMicro = 1_000_000;
    private static readonly DepositOptions Small = new() { PerSellerMicro = 10_000 };

    [ThoroughFact]
    public async Task Buyer_switches_from_credit_to_a_deposit_that_calls_and_streams_top_up()
    {
        var chain = await fixture.ChainAsync();
        var (buyer, seller, session) = await StartAsync(chain, Small, options => options with { StrangerCreditMicro = 1_000 });
        Assert.Null(await session.InvokeAsync().ErrorCodeAsync());
        Assert.Contains("hyperspace wallet fund", await GetErrorAsync(session), StringComparison.Ordinal);

        await chain.FundAsync(buyer.GetWallet().Address, FundsMicro);
        Assert.All(await Task.WhenAll(Enumerable.Range(0, 12).Select(_ => session.InvokeAsync().ErrorCodeAsync())), Assert.Null);
        Assert.Equal(FundsMicro - 20_000, await chain.TokensOfAsync(buyer.GetWallet().Address));
        await seller.SellTokensAsync(buyer, Trading.Price, perTokens: 1);
        Assert.Null(await session.StreamAsync(12, maxCost: 10).ErrorCodeAsync());
        Assert.Contains("--deposit-per-seller", await GetErrorAsync(session, "dear"), StringComparison.Ordinal);
        await CloseAsync(buyer);

        Assert.Equal(FundsMicro - 24_000, await chain.TokensOfAsync(buyer.GetWallet().Address));
        Assert.Equal(24_000, await chain.TokensOfAsync(seller.GetWallet().Address));
        Assert.Empty((await buyer.AuditAsync()).Skipped);

        // The deposit, two top-ups and the refund each have their own transaction.
        var wallet = Account.Wallet(chain.Options.ChainId, chain.Options.Token.Address.Span);
        var statement = await AskAsync<ActorKeys.Ledger, LedgerStatement>(buyer, new LedgerCommands.GetStatement(wallet.Name, null, 0, 10));
        Assert.Equal(4, statement.Lines.Select(line => line.Transaction?.Hash).OfType<string>().Distinct().Count());
    }

    [ThoroughFact]
    public async Task Token_pays_on_credit_or_from_the_owners_deposit_and_causes_no_transaction()
    {
        var chain = await fixture.ChainAsync();
        var (buyer, seller, session) = await StartAsync(chain, Small, options => options with { StrangerCreditMicro = 1_000 });
        await chain.FundAsync(buyer.GetWallet().Address, FundsMicro);
        await seller.SellTokensAsync(buyer, Trading.Price, perTokens: 1);
        using var token = new ApiClient(buyer.CreateHttpClient(), buyer.Api.Address.Url, (await buyer.CallAsync(new Client.Api.TokenCreate("app"))).Secret);
        var sessionId = (await token.CallAsync(new Client.Api.StateBegin(1m))).Id;
        var invoke = new Client.Api.ToolInvoke($"{seller.Id}/count", sessionId, MaxPrice: 1);

        await token.CallAsync(invoke);
        await AssertNoDepositAsync(FundsMicro, "all strangers");

        await session.InvokeAsync();
        await token.CallAsync(invoke);
        var tokens = System.Text.Json.JsonSerializer.SerializeToElement(new { tokens = 12 });
        await token.CallAsync(new Client.Api.ToolStream($"{seller.Id}/tell", sessionId, 0.1m, tokens, TokensAhead: 2, TokensPerVoucher: 1)).ErrorCodeAsync();

        // The stream can leave its prepaid tokens unused. A session rejects a call that keeps failing.
        await token.CallAsync(invoke).ErrorCodeAsync();
        await token.CallAsync(invoke).ErrorCodeAsync();
        invoke = invoke with { SessionId = (await token.CallAsync(new Client.Api.StateBegin(1m))).Id };
        await AssertNoDepositAsync(FundsMicro - Small.PerSellerMicro!.Value, "a token cannot make");
        Assert.True((await GetChannelsAsync(buyer))[^1] is { OnChain: true, Phase: ChannelPhase.Open });
        Assert.Null(await session.InvokeAsync().ErrorCodeAsync());

        async Task AssertNoDepositAsync(ulong balanceMicro, string reason)
        {
            Assert.Matches(reason, (await Assert.ThrowsAsync<CommandException>(() => token.CallAsync(invoke))).Message);
            Assert.Equal(balanceMicro, await chain.TokensOfAsync(buyer.GetWallet().Address));
        }
    }

    [ThoroughFact]
    public async Task Buyer_whose_wallet_runs_empty_closes_the_channel_and_continues_on_credit()
    {
        var chain = await fixture.ChainAsync();
        var (buyer, _, session) = await StartAsync(chain, Small with { PerSellerMicro = 2_000 });
        await chain.FundAsync(buyer.GetWallet().Address, 2_000);

        Assert.All(await Task.WhenAll(Enumerable.Range(0, 3).Select(_ => session.InvokeAsync().ErrorCodeAsync())), Assert.Null);

        Assert.Equal(
            [(true, ChannelPhase.Closed, 2_000UL), (false, ChannelPhase.Open, 1_000UL)],
            (await GetChannelsAsync(buyer)).Select(c => (c.OnChain, c.Phase, c.Accepted.MicroUnits))
        );
        Assert.Empty((await buyer.AuditAsync()).Skipped);
    }

    [ThoroughFact]
    public async Task Trusted_seller_is_paid_on_credit_unless_a_channel_is_funded_by_hand()
    {
        var chain = await fixture.ChainAsync();
        var (buyer, seller, session) = await StartAsync(chain, Small);
        await chain.FundAsync(buyer.GetWallet().Address, FundsMicro);
        await buyer.TrustAsync(seller.Id);
        Assert.Null(await session.InvokeAsync().ErrorCodeAsync());
        Assert.False(Assert.Single(await GetChannelsAsync(buyer)).OnChain);
        await CloseAsync(buyer);

        var held = await chain.TokensOfAsync(BatchContract.Address);
        await buyer.OpenChannelAsync(seller, 0.5m, chain: 8453);
        Assert.Equal(held + 500_000, await chain.TokensOfAsync(BatchContract.Address));
        Assert.Null(await session.InvokeAsync().ErrorCodeAsync());
        await CloseAsync(buyer);
        Assert.Equal(FundsMicro - 1_000, await chain.TokensOfAsync(buyer.GetWallet().Address));
    }

    [ThoroughTheory]
    [InlineData("--max-withdraw-delay")]
    [InlineData("--deposit-total")]
    [InlineData("--daily-limit")]
    public async Task Call_that_a_limit_forbids_deposits_nothing_and_names_the_option(string option)
    {
        var chain = await fixture.ChainAsync();
        var delay = TimeSpan.FromDays(option == "--max-withdraw-delay" ? 8 : 7);
        var (buyer, seller, _) = await Network.StartTradeAsync(
            areStrangers: true,
            payer: options =>
                options with
                {
                    Chains = [chain.Options],
                    Deposits = option == "--deposit-total" ? Small with { TotalMicro = 999 } : Small,
                    DailyLimitMicro = option == "--daily-limit" ? 999 : FundsMicro,
                },
            payee: options => options with { Chains = [chain.Options with { WithdrawDelay = delay }], StrangerCreditMicro = 0 }
        );
        await chain.FundAsync(buyer.GetWallet().Address, FundsMicro);

        Assert.Contains(option, await GetErrorAsync(await buyer.BeginAsync(seller)), StringComparison.Ordinal);
        Assert.Equal(FundsMicro, await chain.TokensOfAsync(buyer.GetWallet().Address));
    }

    [ThoroughFact]
    public async Task Calls_and_streams_do_not_wait_for_a_deposit_or_a_top_up_to_be_confirmed()
    {
        // The chain mines only on demand, so a payment that waited for a confirmation would never complete.
        var chain = await fixture.ChainAsync();
        await using var paused = await chain.Proxy.PauseBlocksAsync();
        var (buyer, seller, session) = await StartAsync(chain, new(), confirmations: 2);
        await chain.FundAsync(buyer.GetWallet().Address, FundsMicro);
        await seller.SellTokensAsync(buyer, Trading.Price, perTokens: 1);
        await chain.MineAsync(2);

        await session.InvokeAsync();
        await session.StreamAsync(4);
        Assert.False((await GetChannelsAsync(buyer)).Single().OnChain);
        Assert.Equal(20_000UL, (await MineUntilAsync(channel => channel.OnChain)).Deposit.MicroUnits);

        await session.StreamAsync(10);
        await MineUntilAsync(channel => channel.Deposit.MicroUnits > 100_000);
        await AskAsync<ActorKeys.PayerChannels, PayerChannelView>(buyer, new PayerChannelCommands.Close((await GetChannelsAsync(buyer))[0].ChannelKey));
        await MineUntilAsync(channel => channel.Phase == ChannelPhase.Closed);

        // The deposit also paid for the work that started on credit.
        Assert.Equal(15_000, await chain.TokensOfAsync(seller.GetWallet().Address));
        Assert.Equal(FundsMicro - 15_000, await chain.TokensOfAsync(buyer.GetWallet().Address));
        Assert.Equal("0", (await AskAsync<ActorKeys.Channels, PeerCredits>(seller, new CreditCommands.Get(buyer.Id))).Credits.Single().Position.Units);
        Assert.Empty((await buyer.AuditAsync()).Skipped);
        Assert.Empty((await seller.AuditAsync()).Skipped);

        async Task<PayerChannelView> MineUntilAsync(Func<PayerChannelView, bool> condition)
        {
            await Eventually.TrueAsync(async () =>
            {
                await chain.MineAsync();
                return condition((await GetChannelsAsync(buyer)).Single());
            });
            return (await GetChannelsAsync(buyer)).Single();
        }
    }

    [ThoroughFact]
    public async Task Ten_liars_with_deposits_cannot_use_up_the_refunds_of_a_killed_buyer()
    {
        var chain = await fixture.ChainAsync();
        var (honest, seller, session) = await StartAsync(chain, Small, options => options with { StrangerCreditMicro = 3_000 });
        for (var n = 0; n < 10; n++)
        {
            var liar = await Network.StartAsync($"liar{n}", options => options with { Chains = honest.Options.Chains, Deposits = Small });
            await chain.FundAsync(liar.GetWallet().Address, FundsMicro);
            await liar.ConnectAsync(seller);
            var receipt = (await (await liar.BeginAsync(seller)).InvokeAsync()).Receipt!;
            var channel = ByteString.CopyFrom(ChannelIds.ToBytes(new(receipt.ChannelId)));
            var claim = new Hyperspace.Contracts.Wire.ChannelQuery
            {
                ChannelId = channel,
                RequestId = receipt.RequestId,
                Abandoned = true,
            };
            await Task.WhenAll(
                Enumerable
                    .Range(0, 4)
                    .Select(_ =>
                        liar.Get<IRpc>().CallUnaryAsync(seller.PeerId, Hyperspace.Contracts.RpcMethods.ChannelStatus, claim.ToByteArray(), HangGuard.Timeout)
                    )
            );
            await liar.StopAsync();
        }

        Assert.Equal(0, (await seller.SumChannelsAsync()).Refunds);
        await chain.FundAsync(honest.GetWallet().Address, FundsMicro);
        using var gate = (await seller.SellCountAsync()).Close();
        var call = session.InvokeAsync().ErrorCodeAsync();
        await gate.Reached;
        await honest.KillAsync();
        await call;
        await honest.StartAsync();
        await honest.ReconnectAsync(seller);
        gate.Open();

        await session.UntilSpentAsync(0);
        Assert.Equal(Trading.Price, (await seller.SumChannelsAsync()).Refunds);

        // A restarted seller cannot tell this buyer from the liars, so it sends the result.
        var tool = await seller.SellCountAsync();
        tool.Padding = 100_000;
        using var second = tool.Close();
        call = session.InvokeAsync().ErrorCodeAsync();
        await second.Reached;
        await honest.KillAsync();
        await call;
        second.Open();
        await Network.PollAsync(() => seller.CallAsync("tool.calls"), calls => calls.AsArray().Count == 12);
        await seller.RestartAsync();
        await honest.StartAsync();
        await honest.ReconnectAsync(seller);
        await Network.PollAsync(session.GetAsync, view => view.Trace is [_, { Ok: true }]);
        Assert.Equal("served 1".Length + tool.Padding, (await session.RecoverAsync()).Content.Length);
    }

    private async Task<(TestPeer Buyer, TestPeer Seller, BuyerSession Session)> StartAsync(
        LocalChain chain,
        DepositOptions deposits,
        Func<PeerOptions, PeerOptions>? configureSeller = null,
        int confirmations = 0
    )
    {
        var settings = chain.Options with { Confirmations = confirmations };
        var (buyer, seller, tool) = await Network.StartTradeAsync(
            areStrangers: true,
            payer: options => options with { Chains = [settings], Deposits = deposits },
            payee: options => (configureSeller?.Invoke(options) ?? options) with { Chains = [settings] }
        );
        await seller.OfferAsync(tool.Url, "dear", 1);
        await chain.FundAsync(seller.GetWallet().Address, 0);
        return (buyer, seller, await buyer.BeginAsync(seller, 100));
    }

    private static Task<T> AskAsync<TKey, T>(TestPeer buyer, object message) => buyer.Get<ActorRegistry>().Get<TKey>().Ask<T>(message, HangGuard.Timeout);

    private static async Task<IReadOnlyList<PayerChannelView>> GetChannelsAsync(TestPeer buyer) =>
        (await AskAsync<ActorKeys.Channels, ChannelTotals>(buyer, new GetChannelTotals())).Paying;

    private static async Task<string> GetErrorAsync(BuyerSession session, string tool = "count") =>
        (await Assert.ThrowsAsync<CommandException>(() => session.InvokeAsync(tool: tool))).Message;

    private static async Task CloseAsync(TestPeer buyer)
    {
        await buyer.CallAsync("micropayments.channel.close", new { channelId = (await GetChannelsAsync(buyer))[^1].ChannelId!.Value.Value });
        await Eventually.TrueAsync(async () => (await GetChannelsAsync(buyer)).All(channel => channel.Phase == ChannelPhase.Closed));
    }
}
