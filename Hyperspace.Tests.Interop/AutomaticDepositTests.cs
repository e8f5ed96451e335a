using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Ledger;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Tests.Host;
using Hyperspace.Tests.Micropayments.Quotas;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Interop;

/// <summary>Tests when a buyer deposits by itself, with in-process peers on anvil. A call or a token costs 1,000 micro-units.</summary>
public class AutomaticDepositTests(BaseChainFixture fixture) : IClassFixture<BaseChainFixture>
{
    private const ulong FundsMicro = 1_000_000;
    private static readonly DepositOptions Small = new() { PerSellerMicro = 10_000 };

    [ThoroughFact]
    public async Task Buyer_switches_from_credit_to_a_deposit_that_calls_and_streams_top_up()
    {
        var chain = await fixture.ChainAsync();
        await using var peers = await StartAsync(chain, Small, seller => seller with { StrangerCreditMicro = 1_000 });
        Assert.Null(await peers.InvokeAsync());
        Assert.Contains("hyperspace wallet fund", await GetErrorAsync(peers), StringComparison.Ordinal);

        await chain.FundAsync(GetWallet(peers.Buyer), FundsMicro);
        Assert.All(await Task.WhenAll(Enumerable.Range(0, 12).Select(_ => peers.InvokeAsync())), Assert.Null);
        Assert.Equal(FundsMicro - 20_000, await chain.TokensOfAsync(GetWallet(peers.Buyer)));
        Assert.Null(await peers.StreamAsync(12));
        Assert.Contains("--deposit-per-seller", await GetErrorAsync(peers, "dear"), StringComparison.Ordinal);
        await CloseAsync(peers);

        Assert.Equal(FundsMicro - 24_000, await chain.TokensOfAsync(GetWallet(peers.Buyer)));
        Assert.Equal(24_000, await chain.TokensOfAsync(GetWallet(peers.Seller.Peer)));
        await AuditAsync(peers);

        // The deposit, two top-ups and the refund each have their own transaction.
        var wallet = Account.Wallet(chain.Options.ChainId, chain.Options.Token.Address.Span);
        var statement = await AskAsync<ActorKeys.Ledger, LedgerStatement>(peers, new LedgerCommands.GetStatement(wallet.Name, null, 0, 10));
        Assert.Equal(4, statement.Lines.Select(line => line.Transaction?.Hash).OfType<string>().Distinct().Count());
    }

    [ThoroughFact]
    public async Task Buyer_whose_wallet_runs_empty_closes_the_channel_and_continues_on_credit()
    {
        var chain = await fixture.ChainAsync();
        await using var peers = await StartAsync(chain, Small with { PerSellerMicro = 2_000 });
        await chain.FundAsync(GetWallet(peers.Buyer), 2_000);

        Assert.All(await Task.WhenAll(Enumerable.Range(0, 3).Select(_ => peers.InvokeAsync())), Assert.Null);

        Assert.Equal(
            [(true, ChannelPhase.Closed, 2_000UL), (false, ChannelPhase.Open, 1_000UL)],
            (await GetChannelsAsync(peers)).Select(c => (c.OnChain, c.Phase, c.Accepted.MicroUnits))
        );
        await AuditAsync(peers);
    }

    [ThoroughFact]
    public async Task Trusted_seller_is_paid_on_credit_unless_a_channel_is_funded_by_hand()
    {
        var chain = await fixture.ChainAsync();
        await using var peers = await StartAsync(chain, Small);
        await chain.FundAsync(GetWallet(peers.Buyer), FundsMicro);
        await TradingPeers.ResultAsync(peers.Buyer, "trust.set", new() { ["peerId"] = peers.Seller.Peer.PeerId });
        Assert.Null(await peers.InvokeAsync());
        Assert.False(Assert.Single(await GetChannelsAsync(peers)).OnChain);
        await CloseAsync(peers);

        var held = await chain.TokensOfAsync(BatchContract.Address);
        await TradingPeers.ResultAsync(
            peers.Buyer,
            "micropayments.channel.open",
            new()
            {
                ["payee"] = peers.Seller.Peer.PeerId,
                ["budget"] = 0.5m,
                ["chain"] = 8453,
            }
        );
        Assert.Equal(held + 500_000, await chain.TokensOfAsync(BatchContract.Address));
        Assert.Null(await peers.InvokeAsync());
        await CloseAsync(peers);
        Assert.Equal(FundsMicro - 1_000, await chain.TokensOfAsync(GetWallet(peers.Buyer)));
    }

    [ThoroughTheory]
    [InlineData("--max-withdraw-delay")]
    [InlineData("--deposit-total")]
    [InlineData("--daily-limit")]
    public async Task Call_that_a_limit_forbids_deposits_nothing_and_names_the_option(string option)
    {
        var chain = await fixture.ChainAsync();
        var delay = TimeSpan.FromDays(option == "--max-withdraw-delay" ? 8 : 7);
        await using var peers = await TradingPeers.StartAsync(
            buyer =>
                buyer with
                {
                    Chains = [chain.Options],
                    Deposits = option == "--deposit-total" ? Small with { TotalMicro = 999 } : Small,
                    DailyLimitMicro = option == "--daily-limit" ? 999 : FundsMicro,
                },
            seller => seller with { Chains = [chain.Options with { WithdrawDelay = delay }], StrangerCreditMicro = 0 }
        );
        await chain.FundAsync(GetWallet(peers.Buyer), FundsMicro);

        Assert.Contains(option, await GetErrorAsync(peers), StringComparison.Ordinal);
        Assert.Equal(FundsMicro, await chain.TokensOfAsync(GetWallet(peers.Buyer)));
    }

    private static async Task<TradingPeers> StartAsync(LocalChain chain, DepositOptions deposits, Func<PeerOptions, PeerOptions>? seller = null)
    {
        var peers = await TradingPeers.StartAsync(
            options => options with { Chains = [chain.Options], Deposits = deposits },
            options => (seller?.Invoke(options) ?? options) with { Chains = [chain.Options] }
        );
        await chain.FundAsync(GetWallet(peers.Seller.Peer), 0);
        return peers;
    }

    private static ReadOnlyMemory<byte> GetWallet(PeerProcessFixture peer) => peer.Services.GetRequiredService<PeerIdentity>().Wallet.Address;

    private static Task<T> AskAsync<TKey, T>(TradingPeers peers, object message) =>
        peers.Buyer.Services.GetRequiredService<ActorRegistry>().Get<TKey>().Ask<T>(message, HangGuard.Timeout);

    private static async Task<IReadOnlyList<PayerChannelView>> GetChannelsAsync(TradingPeers peers) =>
        (await AskAsync<ActorKeys.Channels, ChannelTotals>(peers, new GetChannelTotals())).Paying;

    private static async Task<string> GetErrorAsync(TradingPeers peers, string tool = "count") =>
        (await peers.Buyer.CallAsync("tool.invoke", peers.CreateCall(tool, [])))["error"]!["message"]!.GetValue<string>();

    private static async Task CloseAsync(TradingPeers peers)
    {
        await TradingPeers.ResultAsync(
            peers.Buyer,
            "micropayments.channel.close",
            new() { ["channelId"] = (await GetChannelsAsync(peers))[^1].ChannelId!.Value.Value }
        );
        await Eventually.TrueAsync(async () => (await GetChannelsAsync(peers)).All(channel => channel.Phase == ChannelPhase.Closed));
    }

    private static async Task AuditAsync(TradingPeers peers)
    {
        var audit = await TradingPeers.ResultAsync(peers.Buyer, "ledger.audit");
        Assert.True(audit["ok"]!.GetValue<bool>() && audit["skipped"] is JsonArray { Count: 0 }, audit.ToJsonString());
    }
}
