using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Wallet;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Cli.Commands;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Interop;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Micropayments.Transfers;

/// <summary>The fault that a proxy adds to the real facilitator's <c>/settle</c>.</summary>
public enum SettleFault
{
    None,
    FailsAfterSubmitting,
    ReportsSuccessWithoutSubmitting,
}

/// <summary>Tests transfers and debt payments between complete peers, on anvil and with the real facilitator.</summary>
[ThoroughClass]
[Nightly]
public sealed class TokenTransferTests(BaseChainFixture fixture) : RealTimeTest(usesTcp: true), IClassFixture<BaseChainFixture>
{
    private LocalChain _chain = null!;
    private TestPeer _debtor = null!;
    private TestPeer _creditor = null!;
    private Uri? _facilitator;
    private SettleFault _fault;
    private byte[] _payout = [];

    [SkippableTheory]
    [InlineData(true, SettleFault.None)]
    [InlineData(false, SettleFault.None)]
    [InlineData(false, SettleFault.FailsAfterSubmitting)]
    public async Task Repeated_transfer_above_the_daily_limit_is_sent_once_and_posted_with_its_hash(bool hasGas, SettleFault fault)
    {
        await StartAsync(hasGas, hasFacilitator: !hasGas);
        _fault = fault;
        var order = NewOrder(6_000_001);

        await Task.WhenAll(_debtor.SendAsync(order), _debtor.SendAsync(order));
        var hash = (string)(await _debtor.WaitAsync(order, "confirmed"))["transactionHash"]!;

        Assert.Equal(hash, (string?)(await _debtor.SendAsync(order))["transactionHash"]);
        Assert.Equal(6_000_001, await _chain.TokensOfAsync(Hex.Parse(order.To)));
        Assert.True((await _chain.Node.GetReceiptAsync(Hex.Parse(hash), default))!.Succeeded);
        Assert.True((bool)(await _debtor.CallAsync("ledger.audit", new { }))["ok"]!);
        var line = Assert.Single(await ReadLinesAsync(_debtor, $"address:8453:{order.To.ToLowerInvariant()}"));
        Assert.Equal(("6000001", hash), (line.Amount.Units, line.Transaction?.Hash));
    }

    [SkippableFact]
    public async Task Transfer_that_is_unapproved_unsafe_or_unfunded_is_refused()
    {
        await StartAsync(hasFacilitator: false);
        var order = NewOrder(1);
        var approval = TransferApproval.Sign(order, _debtor.GetWallet());
        TransferOrder[] altered =
        [
            order with
            {
                Id = "other",
            },
            order with
            {
                ChainId = 1,
            },
            order with
            {
                To = NewOrder(1).To,
            },
            order with
            {
                AmountMicro = 2,
            },
            order with
            {
                Creditor = _creditor.Id,
            },
        ];

        await Task.WhenAll(altered.Select(other => AssertRefusedAsync("valid signature", other, approval)));
        await AssertRefusedAsync("valid signature", order, "0x00");
        await AssertRefusedAsync("valid signature", order, TransferApproval.Sign(order, _creditor.GetWallet()));
        await AssertRefusedAsync("valid checksum", order with { To = "0x5AAeb6053F3E94C9b9A09f33669435E7Ef1BeAed" });
        await AssertRefusedAsync("zero address", order with { To = Hex.Checksummed(new byte[20]) });
        await AssertRefusedAsync("token contract", order with { To = Hex.Checksummed(_chain.Options.Token.Address.Span) });
        await AssertRefusedAsync("escrow contract", order with { To = "0x4020074e9dF2ce1deE5A9C1b5c3f541D02a10003" });
        await AssertRefusedAsync("the wallet holds", order with { AmountMicro = 900_000_000 });
        await AssertRefusedAsync("too little ETH for gas. No facilitator", order);
        Assert.Empty((await _debtor.CallAsync("wallet.transfers", new { id = order.Id })).AsArray());
    }

    [SkippableFact]
    public async Task Debt_payment_that_the_facilitator_withholds_blocks_a_second_payment_until_it_expires()
    {
        await StartAsync();
        _fault = SettleFault.ReportsSuccessWithoutSubmitting;
        await _debtor.PayOnCreditAsync(_creditor, 0.1m);
        var order = await _debtor.PlanAsync(_creditor);
        var retry = order with { Id = TransferClient.CreateId() };

        await _debtor.SendAsync(order);
        await _debtor.WaitAsync(order, "pending", "reported success");
        await AssertRefusedAsync("Another payment", retry);
        await _chain.AdvanceAsync(2 * WalletLimits.TransferLifetime);
        await _debtor.WaitAsync(order, "failed", "No tokens moved");
        _fault = SettleFault.None;
        await _debtor.SendAsync(retry);
        await _debtor.WaitAsync(retry, "acknowledged");

        Assert.Equal(100_000, await _chain.TokensOfAsync(_payout));
        await Task.WhenAll(_debtor.AssertSettledAsync(_creditor), _creditor.AssertSettledAsync(_debtor));
    }

    [SkippableFact]
    public async Task Send_command_moves_the_amount_and_balance_command_shows_the_rest()
    {
        await StartAsync();
        var (to, data) = (NewAddress(), _debtor.DataDirectory);
        var before = (decimal)await _chain.TokensOfAsync(_debtor.GetWallet().Address);

        var send = await Cli.RunAsync(null, "wallet", "send", Hex.Encode(to), "1.25", "--yes", "--data", data);
        var balance = await Cli.RunAsync(null, "wallet", "balance", "--json", "--data", data);

        Assert.True(send.ExitCode == 0, send.Errors);
        Assert.Equal(1_250_000, await _chain.TokensOfAsync(to));
        Assert.Equal((before - 1_250_000) / 1_000_000, (decimal)JsonNode.Parse(balance.Output)!["chains"]![0]!["balance"]!);
    }

    [SkippableFact]
    public async Task Commands_need_confirmation_and_pay_the_net_debt_once()
    {
        await StartAsync();
        await _debtor.PayOnCreditAsync(_creditor, 0.5m);
        await _creditor.PayOnCreditAsync(_debtor, 0.2m);
        var (stale, data) = (await _debtor.PlanAsync(_creditor), _debtor.DataDirectory);

        var send = await Cli.RunAsync(null, "wallet", "send", stale.To, "1", "--data", data);
        var settle = await Cli.RunAsync(null, "ledger", "settle", "--yes", "--json", "--data", data);

        Assert.Equal((2, 0), (send.ExitCode, settle.ExitCode));
        Assert.Contains("Nothing was sent. Pass --yes", send.Errors, StringComparison.Ordinal);
        await AssertRefusedAsync("The debt is now 0 USDC", stale);
        Assert.Equal(300_000, await _chain.TokensOfAsync(_payout));
        await Task.WhenAll(_debtor.AssertSettledAsync(_creditor), _creditor.AssertSettledAsync(_debtor));
        var hash = (string)JsonNode.Parse(settle.Output)!["transfers"]![0]!["transactionHash"]!;
        Assert.Equal(hash, (await ReadLinesAsync(_debtor, $"peer:{_creditor.Id}"))[^1].Transaction?.Hash);
        Assert.Equal(hash, Assert.Single(await ReadLinesAsync(_creditor, $"address:8453:{Hex.Encode(_payout)}")).Transaction?.Hash);
    }

    [SkippableFact]
    public async Task Stranger_confirms_and_pays_only_what_it_signed_for_and_regains_its_credit()
    {
        await StartAsync(areStrangers: true);
        Assert.Empty(DebtQuote.Parser.ParseFrom(await CallAsync(RpcMethods.DebtQuote, new DebtQuery { Currency = "USDC" })).Addresses);
        var channel = await _debtor.OpenChannelAsync(_creditor, 5);
        await _debtor.PayAsync(channel, 0.679m);
        Assert.Equal(ErrorCodes.StrangerQuotaExceeded, await _debtor.PayAsync(channel, 0.9m).ErrorCodeAsync());

        // The creditor inflates the debt with a payment that it never made.
        await _creditor.CallAsync("ledger.paid", new { peer = _debtor.Id, amount = 2 });
        var unconfirmed = await Cli.RunAsync(null, "ledger", "settle", "--data", _debtor.DataDirectory);
        Assert.Contains("You owe 0.679 USDC", unconfirmed.Output + unconfirmed.Errors, StringComparison.Ordinal);
        Assert.Equal(0, await _chain.TokensOfAsync(_payout));
        var settle = await Cli.RunAsync(null, "ledger", "settle", "--yes", "--data", _debtor.DataDirectory);

        Assert.True(settle.ExitCode == 0, settle.Errors);
        Assert.Equal(679_000, await _chain.TokensOfAsync(_payout));
        await _debtor.AssertSettledAsync(_creditor);
        await _debtor.PayAsync(channel, 0.9m);
        await _creditor.AuditAsync();
    }

    [SkippableFact]
    public async Task Creditor_counts_only_a_confirmed_transfer_for_the_debt_and_only_once()
    {
        await StartAsync(hasGas: true);
        await _debtor.PayOnCreditAsync(_creditor, 0.1m);
        var (quoted, elsewhere) = (
            DebtQuote.Parser.ParseFrom(await CallAsync(RpcMethods.DebtQuote, new DebtQuery { Currency = "USDC" })).Addresses[0],
            NewAddress()
        );

        Assert.False(await NotifyAsync("a", await TransferAsync(_payout, TransferNonces.ForTransfer("a"))));
        Assert.False(await NotifyAsync("a", await TransferAsync(_payout, TransferNonces.ForDebt("another debtor", _creditor.Id, "a"))));
        Assert.False(await NotifyAsync("a", await TransferAsync(_payout, TransferNonces.ForDebt(_debtor.Id, "another creditor", "a"))));
        var diverted = await TransferAsync(elsewhere, TransferNonces.ForDebt(_debtor.Id, _creditor.Id, "a"));
        Assert.False(await NotifyAsync("a", diverted));
        await Assert.ThrowsAsync<RpcException>(() => NotifyAsync("a", diverted, new(quoted) { Address = ByteString.CopyFrom(elsewhere) }));

        await using var paused = await _chain.Proxy.PauseBlocksAsync();
        var paid = await TransferAsync(_payout, TransferNonces.ForDebt(_debtor.Id, _creditor.Id, "b"));
        ChangePayout(confirmations: 1);
        Assert.False(await NotifyAsync("b", paid));
        await _chain.MineAsync();
        Assert.DoesNotContain(false, await Task.WhenAll(NotifyAsync("b", paid), NotifyAsync("b", paid)));
        Assert.False(await NotifyAsync("c", paid));
        await _creditor.AssertSettledAsync(_debtor);

        // The debtor has no record of the payment, as after restoring a backup.
        Assert.Equal(0UL, (await _debtor.PlanAsync(_creditor)).AmountMicro);
        await _debtor.CallAsync("ledger.paid", new { peer = _creditor.Id, amount = 0.1m });

        async Task<bool> NotifyAsync(string id, byte[] hash, DebtAddress? address = null)
        {
            var notice = new DebtNotice
            {
                Address = address ?? quoted,
                TransferId = id,
                TransactionHash = ByteString.CopyFrom(hash),
            };
            return DebtNoticeReply.Parser.ParseFrom(await CallAsync(RpcMethods.DebtPaid, notice)).Recorded;
        }
    }

    [ThoroughFact]
    public async Task Own_escrow_closes_with_its_last_handle_and_forwards_the_earnings_to_the_payout_address()
    {
        await using var chain = await LocalChain.StartAsync(808080);
        var payout = NewAddress();
        var (buyer, seller, _) = await Network.StartTradeAsync(
            areStrangers: true,
            payer: o => o with { Chains = [chain.Options] },
            payee: o => o with { Chains = [chain.Options with { PayoutAddress = payout }] }
        );
        await chain.FundAsync(buyer.GetWallet().Address, 1_000_000);
        await chain.FundAsync(seller.GetWallet().Address, 1_000_000);

        var channelId = await buyer.OpenChannelAsync(seller, 0.5m, chain: 808080);
        var other = await buyer.OpenChannelAsync(seller, 0.3m, chain: 808080);
        Assert.Equal(200_000, await chain.TokensOfAsync(buyer.GetWallet().Address));
        await buyer.CallAsync("micropayments.channel.close", new { channelId = other });
        await buyer.PayAsync(channelId, 0.2m);
        await buyer.CallAsync("micropayments.channel.close", new { channelId });

        await Eventually.PollAsync(() => seller.CallAsync("wallet.transfers", new { }), all => all.AsArray().Any(t => (string?)t!["status"] == "confirmed"));
        Assert.Equal(200_000, await chain.TokensOfAsync(payout));
        Assert.Equal(800_000, await chain.TokensOfAsync(buyer.GetWallet().Address));
        Assert.True((bool)(await seller.CallAsync("ledger.audit", new { }))["ok"]!);
        Assert.Equal("200000", Assert.Single(await ReadLinesAsync(seller, $"address:808080:{Hex.Encode(payout)}")).Amount.Units);
    }

    [ThoroughFact]
    public async Task Debt_is_paid_and_recorded_once_after_either_peer_is_killed()
    {
        await StartAsync();
        var other = Network.Add("other").SetChains(_chain.BaseChainsFile(_facilitator));
        await _chain.MintAsync(other.GetWallet().Address, 1_000_000);
        await other.StartProcessAsync();
        await Task.WhenAll(other.TrustAsync(_debtor.Id), _debtor.TrustAsync(other.Id));
        await other.ConnectAsync(_debtor);
        foreach (var (point, from, to, balance) in new[] { ("debt.paid", other, _debtor, 900_000), ("debt.received", _debtor, other, 1_000_000) })
        {
            await from.PayOnCreditAsync(to, 0.1m);
            var order = await from.PlanAsync(to);
            other.Child!.CrashAt(point);

            // The transfer is withheld until the API call has returned.
            _fault = SettleFault.ReportsSuccessWithoutSubmitting;
            await from.SendAsync(order);
            _fault = SettleFault.None;
            await other.WaitForCrashAsync();
            await (point == "debt.paid" ? other.StartProcessAsync() : other.StartAsync());
            await other.ConnectAsync(_debtor);

            Assert.All((await from.CallAsync("ledger.debts", new { })).AsArray(), debt => Assert.Equal(0, (decimal)debt!["payable"]!));
            await from.WaitAsync(order, "acknowledged");
            Assert.Equal(balance, await _chain.TokensOfAsync(other.GetWallet().Address));
            await Task.WhenAll(from.AssertSettledAsync(to), to.AssertSettledAsync(from));
        }
    }

    [SkippableFact]
    public async Task Settling_a_session_pays_only_its_own_debt_once_and_within_both_limits()
    {
        await StartAsync();
        var channel = await _debtor.OpenChannelAsync(_creditor, 4);
        var (small, large) = (await SpendAsync(0.03m), await SpendAsync(3));
        var toolId = $"{_creditor.Id}/count";
        await _debtor.CallAsync(
            "tool.invoke",
            new
            {
                toolId,
                sessionId = small,
                @params = new { number = 1 },
            }
        );
        var plan = new
        {
            steps = new[]
            {
                new
                {
                    id = "a",
                    tool = toolId,
                    input = new { number = 2 },
                },
            },
        };
        await _debtor.CallAsync(
            "recursive.run",
            new
            {
                task = "Count",
                plan,
                sessionId = small,
            }
        );
        var owed = (decimal)(await _debtor.CallAsync("state.get", new { sessionId = small }))["budget"]!["spent"]!;
        Assert.Equal(0.03m + (2 * Trading.Price), owed);

        Assert.Contains("Increase 'amount'", (await Assert.ThrowsAnyAsync<Exception>(() => SettleAsync(small, 0.03m, "a"))).Message, StringComparison.Ordinal);
        Assert.Contains("daily limit", (await Assert.ThrowsAnyAsync<Exception>(() => SettleAsync(large, 3, "a"))).Message, StringComparison.Ordinal);
        Assert.All(await Task.WhenAll(SettleAsync(small, 1, "b"), SettleAsync(small, 1, "b")), result => Assert.Equal(("paid", owed), result));
        Assert.Equal(("paid", owed), await SettleAsync(small, 1, "b"));
        Assert.Equal(("none", 0m), await SettleAsync(small, 1, "c"));
        Assert.Equal((long)(owed * 1e6m), await _chain.TokensOfAsync(_payout));
        await Eventually.PollAsync(() => _creditor.CallAsync("ledger.credit", new { peer = _debtor.Id }), credit => (decimal)credit[0]!["position"]! == 3);
        await _debtor.AuditAsync();

        async Task<string> SpendAsync(decimal amount)
        {
            var session = await _debtor.CallAsync(new Hyperspace.Client.Api.StateBegin(new(4)));
            await _debtor.CallAsync(new Hyperspace.Client.Api.MicropaymentsChannelPay(channel, amount, SessionId: session.Id));
            return session.Id;
        }

        async Task<(string, decimal)> SettleAsync(string session, decimal amount, string key)
        {
            var result = await _debtor.CallAsync(new Hyperspace.Client.Api.BridgeSettleMpp(session, amount, TimeoutMs: 600_000, IdempotencyKey: key));
            return (result.Payment, result.Paid);
        }
    }

    private static byte[] NewAddress() => RandomNumberGenerator.GetBytes(20);

    private static TransferOrder NewOrder(ulong micro) => new(TransferClient.CreateId(), 8453, Hex.Checksummed(NewAddress()), micro);

    private static async Task<IReadOnlyList<LedgerLine>> ReadLinesAsync(TestPeer peer, string account)
    {
        var ledger = await peer.Get<IReadOnlyActorRegistry>().GetAsync<ActorKeys.Ledger>();
        return (await ledger.Ask<LedgerStatement>(new LedgerCommands.GetStatement(account, null, 0, 100), HangGuard.Timeout)).Lines;
    }

    /// <summary>Starts a debtor and a creditor with a payout address.</summary>
    private async Task StartAsync(bool hasGas = false, bool hasFacilitator = true, bool areStrangers = false)
    {
        _chain = await fixture.ChainAsync();
        await fixture.FacilitatorAsync();
        _facilitator = hasFacilitator ? new((await Network.StartSiteAsync(site => site.Run(ForwardAsync))).Urls.First()) : null;
        (_debtor, _creditor, _) = await Network.StartTradeAsync(areStrangers: areStrangers, payer: o =>
            o with
            {
                Chains = [_chain.Options with { FacilitatorUrl = _facilitator }],
            }
        );
        await _chain.MintAsync(_debtor.GetWallet().Address, 100_000_000);
        await _chain.CallRpcAsync("anvil_setBalance", Hex.Encode(_debtor.GetWallet().Address.Span), hasGas ? "0xde0b6b3a7640000" : "0x0");
        ChangePayout();
    }

    private void ChangePayout(int confirmations = 0)
    {
        _payout = NewAddress();
        Assert.Null(_creditor.Get<IChainSettings>().Update([_chain.Options with { PayoutAddress = _payout, Confirmations = confirmations }]));
    }

    private async Task ForwardAsync(HttpContext context)
    {
        var isSettle = context.Request.Path == "/settle";
        var fault = isSettle ? _fault : SettleFault.None;
        if (fault == SettleFault.ReportsSuccessWithoutSubmitting)
        {
            await context.Response.WriteAsJsonAsync(new { success = true, transaction = Hex.Encode(new byte[32]) });
            return;
        }

        using var http = new HttpClient();
        using var reader = new StreamReader(context.Request.Body);
        using var content = new StringContent(await reader.ReadToEndAsync(), Encoding.UTF8);
        var url = new Uri((await fixture.FacilitatorAsync()).Url, context.Request.Path.Value);
        using var response = await (isSettle ? http.PostAsync(url, content) : http.GetAsync(url));
        context.Response.StatusCode = fault == SettleFault.None ? (int)response.StatusCode : 502;
        await context.Response.WriteAsync(fault == SettleFault.None ? await response.Content.ReadAsStringAsync() : "Bad gateway");
    }

    private async Task AssertRefusedAsync(string reason, TransferOrder order, string? approval = null) =>
        Assert.Contains(reason, (await Assert.ThrowsAsync<CommandException>(() => _debtor.SendAsync(order, approval))).Message, StringComparison.Ordinal);

    private async Task<byte[]> CallAsync(string method, IMessage request)
    {
        var rpc = _debtor.Get<IRpc>();
        return (await rpc.CallUnaryAsync(PeerId.Parse(_creditor.Id), method, request.ToByteArray(), HangGuard.Timeout)).ToArray();
    }

    /// <summary>Transfers 0.1 USDC from the debtor's wallet without its peer, and returns the transaction hash.</summary>
    private async Task<byte[]> TransferAsync(byte[] to, byte[] nonce)
    {
        var (chain, authorization) = (_chain, new TransferAuthorization(_debtor.GetWallet().Address, to, 100_000, 0, uint.MaxValue, nonce));
        var data = TokenCalls.TransferWithAuthorization(authorization, _debtor.GetWallet().SignDigest(authorization.Digest(chain.TokenDomain)));
        var block = (await chain.SendAsync(_debtor.GetWallet(), chain.Options.Token.Address, data)).BlockNumber;
        var used = AuthorizationLogs.Used(chain.Options.Token.Address, authorization.From, nonce);
        return Hex.Parse((await chain.Node.Logs.SearchForwardAsync(used, block, block).SingleAsync()).Transaction);
    }
}
