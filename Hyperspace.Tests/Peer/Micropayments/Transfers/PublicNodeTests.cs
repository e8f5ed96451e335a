using System.Security.Cryptography;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Ledger;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Host.Cli.Commands;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Micropayments.Transfers;

/// <summary>Tests payments between complete peers while the node refuses requests, lags or reorganizes. The facilitator is the real one.</summary>
[ThoroughClass]
[Nightly]
public sealed class PublicNodeTests(BaseChainFixture fixture) : RealTimeTest(usesTcp: true), IClassFixture<BaseChainFixture>
{
    private const ulong FundsMicro = 5_000_000;
    private static readonly ProxyRefusal NoLogs = new("eth_getLogs", int.MaxValue, Status: 200, Code: -32601, Message: "the method does not exist");
    private LocalChain _chain = null!;
    private TestPeer _payer = null!;
    private TestPeer _payee = null!;

    [SkippableTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Debt_payment_is_recorded_from_its_hash_after_a_restart_on_a_node_without_logs(bool hasGas)
    {
        await StartAsync(hasGas, confirmations: 1);
        await _payer.PayOnCreditAsync(_payee, 0.1m);
        var order = await _payer.PlanAsync(_payee);
        await _chain.Proxy.RefuseAsync(NoLogs);

        await using (await _chain.Proxy.PauseBlocksAsync())
        {
            await _payer.SendAsync(order);
            await WaitForSubmissionAsync(order);
            await _payer.RestartAsync();
            await _payer.ReconnectAsync(_payee);
        }

        await _payer.WaitAsync(order, "acknowledged");
        Assert.Equal(100_000, await _chain.TokensOfAsync(Hex.Parse(order.To)));
        await Task.WhenAll(_payer.AssertSettledAsync(_payee), _payee.AssertSettledAsync(_payer));
    }

    [SkippableTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Transfer_that_a_reorg_removes_is_sent_again_and_recorded_once(bool hasGas)
    {
        await StartAsync(hasGas, confirmations: 2);
        var order = NewOrder();
        await using (await _chain.Proxy.PauseBlocksAsync())
        {
            var fork = await _chain.CallRpcAsync("evm_snapshot");
            await _payer.SendAsync(order);
            await WaitForSubmissionAsync(order);

            Assert.True((await _chain.CallRpcAsync("evm_revert", fork)).GetBoolean());
            Assert.Equal("pending", (string?)(await _payer.CallAsync("wallet.transfers", new { id = order.Id }))[0]!["status"]);
        }

        await AssertSentOnceAsync(order);
    }

    [SkippableFact]
    public async Task Transfer_whose_response_is_lost_to_a_rate_limit_is_sent_once()
    {
        await StartAsync(hasGas: true);
        var order = NewOrder();
        await _chain.Proxy.RefuseAsync(new("eth_sendRawTransaction", Times: 2, IsExecuted: true));

        await _payer.SendAsync(order);

        await AssertSentOnceAsync(order);
        Assert.Equal(1UL, await _chain.Node.GetTransactionCountAsync(_payer.GetWallet().Address, pending: true, default));
    }

    [SkippableFact]
    public async Task Funded_buyer_deposits_although_its_first_balance_read_is_refused()
    {
        await StartAsync(hasGas: true, areStrangers: true);
        var session = await _payer.BeginAsync(_payee, 1);
        await _chain.Proxy.RefuseAsync(new("eth_call", Contains: Hex.Encode(Abi.GetSelector("balanceOf(address)")), RetryAfter: 1));

        Assert.Null(await session.InvokeAsync().ErrorCodeAsync());

        Assert.True(await _chain.TokensOfAsync(_payer.GetWallet().Address) < FundsMicro);
        Assert.Empty((await _payer.CallAsync("ledger.debts", new { })).AsArray());
    }

    [SkippableTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Deposit_is_posted_with_its_hash_on_a_node_without_logs(bool hasGas)
    {
        await StartAsync(hasGas, areStrangers: true);
        await _chain.Proxy.RefuseAsync(NoLogs);

        await _payer.OpenChannelAsync(_payee, 0.5m, chain: 8453);

        await _payer.AuditAsync();
        var account = Account.Wallet(8453, _chain.Options.Token.Address.Span).Name;
        var ledger = await _payer.Get<IReadOnlyActorRegistry>().GetAsync<ActorKeys.Ledger>();
        var line = Assert.Single((await ledger.Ask<LedgerStatement>(new LedgerCommands.GetStatement(account, null, 0, 10), HangGuard.Timeout)).Lines);
        Assert.True((await _chain.Node.GetReceiptAsync(Hex.Parse(line.Transaction!.Hash), default))!.Succeeded);
    }

    [SkippableFact]
    [Nightly]
    public async Task Transfer_whose_nonce_another_program_replaces_is_sent_once_with_a_new_nonce()
    {
        await StartAsync(hasGas: true);
        var order = NewOrder();
        await _chain.Proxy.RefuseAsync(new("eth_sendRawTransaction", int.MaxValue, Status: 200, Code: -32000, Message: "txpool is full"));
        var sent = (await _chain.Proxy.CountAsync()).Refused;
        await _payer.SendAsync(order);
        await Eventually.TrueAsync(async () => (await _chain.Proxy.CountAsync()).Refused > sent);

        await _chain.SendAsync(_payer.GetWallet(), RandomNumberGenerator.GetBytes(20), []);
        await _chain.Proxy.AcceptAsync();

        await Eventually.TrueAsync(async () => await _chain.TokensOfAsync(Hex.Parse(order.To)) > 0, timeoutSeconds: 300);
        await AssertSentOnceAsync(order);
        Assert.Equal(2UL, await _chain.Node.GetTransactionCountAsync(_payer.GetWallet().Address, pending: true, default));
    }

    [SkippableFact]
    [Nightly]
    public async Task Income_is_paid_only_when_a_server_that_lags_by_seconds_shows_the_tokens()
    {
        await StartAsync(hasGas: true, confirmations: KnownChains.Base.Confirmations, areStrangers: true);
        await using var lag = await _chain.Proxy.SetLimitsAsync(new(Lag: 10));
        var channelId = await _payer.OpenChannelAsync(_payee, 0.5m, chain: 8453);
        await _payer.PayAsync(channelId, 0.2m);

        var closing = _payer.CallAsync("micropayments.channel.close", new { channelId });
        await Eventually.TrueAsync(async () => (await _payee.CallAsync("ledger.income", new { })).AsArray().Any(sum => (decimal)sum!["paid"]! > 0));

        var balance = new { to = Hex.Encode(_chain.Options.Token.Address.Span), data = Hex.Encode(TokenCalls.BalanceOf(_payee.GetWallet().Address.Span)) };
        var head = await _chain.Node.Confirmed.GetAsync(default);
        var seen = await _chain.CallRpcAsync("eth_call", balance, RpcValue.Format(await _chain.Node.Confirmed.FindFirstAsync(head.Time - 7, head, default)));
        Assert.Equal(200_000, new AbiWords(RpcValue.ReadData(seen)).UInt256(0));
        await closing;
    }

    [SkippableFact]
    public async Task Wallet_counts_a_deposit_once_although_a_server_lags()
    {
        await StartAsync(hasGas: true, areStrangers: true);
        await _payer.OpenChannelAsync(_payee, 0.5m, chain: 8453);

        // The only server goes back to the end of the setup, which precedes the deposit. It catches up once the peer has answered or asked again.
        Task<Client.Api.WalletSummary> reading;
        await using (await _chain.Proxy.SetLimitsAsync(new(Lag: 10_000, Servers: 1)))
        {
            var reads = await CountReadsAsync();
            reading = _payer.CallAsync(new Client.Api.WalletGet());
            await Eventually.TrueAsync(async () => reading.IsCompleted || await CountReadsAsync() >= reads + 3);
        }

        var wallet = (await reading).Chains[0];
        Assert.Equal((4.5m, 0.5m), (wallet.Balance, wallet.Channels!.Deposits));

        async Task<int> CountReadsAsync() => (await _chain.Proxy.CountAsync()).Methods.GetValueOrDefault("eth_getBalance");
    }

    private static TransferOrder NewOrder() => new(TransferClient.CreateId(), 8453, Hex.Checksummed(RandomNumberGenerator.GetBytes(20)), 1_250_000);

    /// <summary>Waits until a transfer is mined, and the payer has gone on to poll for its confirmations.</summary>
    private async Task WaitForSubmissionAsync(TransferOrder order)
    {
        await Eventually.TrueAsync(async () => await _chain.TokensOfAsync(Hex.Parse(order.To)) > 0);
        var polls = await CountPollsAsync();
        await Eventually.TrueAsync(async () => await CountPollsAsync() > polls);

        async Task<int> CountPollsAsync() => (await _chain.Proxy.CountAsync()).Methods["eth_getBlockByNumber"];
    }

    private async Task AssertSentOnceAsync(TransferOrder order)
    {
        var hash = (string)(await _payer.WaitAsync(order, "confirmed"))["transactionHash"]!;
        Assert.True((await _chain.Node.GetReceiptAsync(Hex.Parse(hash), default))!.Succeeded);
        Assert.Equal(order.AmountMicro, await _chain.TokensOfAsync(Hex.Parse(order.To)));
        await _payer.AuditAsync();
        var posted = await _payer.CallAsync("ledger.balances", new { prefix = $"address:8453:{order.To.ToLowerInvariant()}" });
        Assert.Equal(1.25m, (decimal)posted["balances"]![0]!["balance"]!);
    }

    private async Task StartAsync(bool hasGas, int confirmations = 0, bool areStrangers = false)
    {
        _chain = await fixture.ChainAsync();
        await _chain.Proxy.AcceptAsync();
        var settings = _chain.Options with { Confirmations = confirmations, FacilitatorUrl = hasGas ? null : (await fixture.FacilitatorAsync()).Url };
        (_payer, _payee, _) = await Network.StartTradeAsync(
            areStrangers: areStrangers,
            payer: options => options with { Chains = [settings] },
            payee: options => options with { Chains = [settings] }
        );
        await _chain.MintAsync(_payer.GetWallet().Address, FundsMicro);
        if (hasGas)
        {
            await Task.WhenAll(_chain.FundAsync(_payer.GetWallet().Address, 0), _chain.FundAsync(_payee.GetWallet().Address, 0));
        }

        await _chain.MineAsync(KnownChains.Base.Confirmations + 1);
    }
}
