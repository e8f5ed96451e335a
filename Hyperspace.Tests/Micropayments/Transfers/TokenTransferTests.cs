using System.Text.Json.Nodes;
using Akka.Actor;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Evm;
using Hyperspace.Actors.Micropayments.Wallet;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Cli.Commands;
using Hyperspace.Host.Cli.Demo;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Host;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Tests.Micropayments.Transfers;

/// <summary>Tests transfers and debt payments between complete peers, on anvil and with the real facilitator.</summary>
public sealed class TokenTransferTests(WalletPeers peers) : IClassFixture<WalletPeers>
{
    private WalletOwner Debtor => peers.Debtor;

    private WalletOwner Creditor => peers.Creditor;

    [SkippableTheory]
    [InlineData(true, SettleFault.None)]
    [InlineData(false, SettleFault.None)]
    [InlineData(false, SettleFault.FailsAfterSubmitting)]
    public async Task Repeated_transfer_above_the_daily_limit_is_sent_once_and_posted_with_its_hash(bool hasGas, SettleFault fault)
    {
        await peers.ResetAsync(hasGas, hasFacilitator: !hasGas);
        peers.Fault = fault;
        var order = NewOrder(6_000_001);

        await Task.WhenAll(Debtor.SendAsync(order), Debtor.SendAsync(order));
        var hash = (string)(await Debtor.WaitAsync(order, "confirmed"))["transactionHash"]!;

        Assert.Equal(hash, (string?)(await Debtor.SendAsync(order))["transactionHash"]);
        Assert.Equal(6_000_001, await peers.Chain.TokensOfAsync(Hex.Parse(order.To)));
        Assert.True((await peers.Chain.Node.GetReceiptAsync(Hex.Parse(hash), default))!.Succeeded);
        Assert.True((bool)(await Debtor.CallAsync("ledger.audit", new { }))["ok"]!);
        var line = Assert.Single(await ReadLinesAsync(peers.DebtorProcess, $"address:8453:{order.To.ToLowerInvariant()}"));
        Assert.Equal(("6000001", hash), (line.Amount.Units, line.Transaction?.Hash));
    }

    [SkippableFact]
    public async Task Transfer_that_is_unapproved_unsafe_or_unfunded_is_refused()
    {
        await peers.ResetAsync(hasFacilitator: false);
        var order = NewOrder(1);
        var approval = TransferApproval.Sign(order, Debtor.Wallet);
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
                Creditor = Creditor.Id,
            },
        ];

        await Task.WhenAll(altered.Select(other => AssertRefusedAsync("valid signature", other, approval)));
        await AssertRefusedAsync("valid signature", order, "0x00");
        await AssertRefusedAsync("valid signature", order, TransferApproval.Sign(order, Creditor.Wallet));
        await AssertRefusedAsync("valid checksum", order with { To = "0x5AAeb6053F3E94C9b9A09f33669435E7Ef1BeAed" });
        await AssertRefusedAsync("zero address", order with { To = Hex.Checksummed(new byte[20]) });
        await AssertRefusedAsync("token contract", order with { To = Hex.Checksummed(peers.Chain.Options.Token.Address.Span) });
        await AssertRefusedAsync("escrow contract", order with { To = "0x4020074e9dF2ce1deE5A9C1b5c3f541D02a10003" });
        await AssertRefusedAsync("the wallet holds", order with { AmountMicro = 900_000_000 });
        await AssertRefusedAsync("too little ETH for gas. No facilitator", order);
        Assert.Empty((await Debtor.CallAsync("wallet.transfers", new { order.Id })).AsArray());
    }

    [SkippableFact]
    public async Task Debt_payment_that_the_facilitator_withholds_blocks_a_second_payment_until_it_expires()
    {
        await peers.ResetAsync();
        peers.Fault = SettleFault.ReportsSuccessWithoutSubmitting;
        await Debtor.PayOnCreditAsync(Creditor, 0.1m);
        var order = await Debtor.PlanAsync(Creditor);
        var retry = order with { Id = TransferClient.CreateId() };

        await Debtor.SendAsync(order);
        await Debtor.WaitAsync(order, "pending", "reported success");
        await AssertRefusedAsync("Another payment", retry);
        await peers.Chain.AdvanceAsync(2 * WalletLimits.TransferLifetime);
        await Debtor.WaitAsync(order, "failed", "No tokens moved");
        peers.Fault = SettleFault.None;
        await Debtor.SendAsync(retry);
        await Debtor.WaitAsync(retry, "acknowledged");

        Assert.Equal(100_000, await peers.Chain.TokensOfAsync(peers.Payout));
        await Task.WhenAll(Debtor.AssertSettledAsync(Creditor), Creditor.AssertSettledAsync(Debtor));
    }

    [SkippableFact]
    public async Task Send_command_moves_the_amount_and_balance_command_shows_the_rest()
    {
        await peers.ResetAsync();
        var (to, data) = (WalletPeers.NewAddress(), peers.DebtorProcess.DataDirectory);
        var before = (decimal)await peers.Chain.TokensOfAsync(Debtor.Wallet.Address);

        var send = await Cli.RunAsync(null, "wallet", "send", Hex.Encode(to), "1.25", "--yes", "--data", data);
        var balance = await Cli.RunAsync(null, "wallet", "balance", "--json", "--data", data);

        Assert.True(send.ExitCode == 0, send.Errors);
        Assert.Equal(1_250_000, await peers.Chain.TokensOfAsync(to));
        Assert.Equal((before - 1_250_000) / 1_000_000, (decimal)JsonNode.Parse(balance.Output)!["chains"]![0]!["balance"]!);
    }

    [SkippableFact]
    public async Task Commands_need_confirmation_and_pay_the_net_debt_once()
    {
        await peers.ResetAsync();
        await Debtor.PayOnCreditAsync(Creditor, 0.5m);
        await Creditor.PayOnCreditAsync(Debtor, 0.2m);
        var (stale, data) = (await Debtor.PlanAsync(Creditor), peers.DebtorProcess.DataDirectory);

        var send = await Cli.RunAsync(null, "wallet", "send", stale.To, "1", "--data", data);
        var settle = await Cli.RunAsync(null, "ledger", "settle", "--yes", "--json", "--data", data);

        Assert.Equal((2, 0), (send.ExitCode, settle.ExitCode));
        Assert.Contains("Nothing was sent. Pass --yes", send.Errors, StringComparison.Ordinal);
        await AssertRefusedAsync("The debt is now 0 USDC", stale);
        Assert.Equal(300_000, await peers.Chain.TokensOfAsync(peers.Payout));
        await Task.WhenAll(Debtor.AssertSettledAsync(Creditor), Creditor.AssertSettledAsync(Debtor));
        var hash = (string)JsonNode.Parse(settle.Output)!["transfers"]![0]!["transactionHash"]!;
        Assert.Equal(hash, (await ReadLinesAsync(peers.DebtorProcess, $"peer:{Creditor.Id}"))[^1].Transaction?.Hash);
        Assert.Equal(hash, Assert.Single(await ReadLinesAsync(peers.CreditorProcess, $"address:8453:{Hex.Encode(peers.Payout)}")).Transaction?.Hash);
    }

    [SkippableFact]
    public async Task Creditor_counts_only_a_confirmed_transfer_for_the_debt_and_only_once()
    {
        await peers.ResetAsync(hasGas: true);
        await Debtor.PayOnCreditAsync(Creditor, 0.1m);
        var (quoted, elsewhere) = (
            DebtQuote.Parser.ParseFrom(await CallAsync(RpcMethods.DebtQuote, new DebtQuery { Currency = "USDC" })).Addresses[0],
            WalletPeers.NewAddress()
        );

        Assert.False(await NotifyAsync("a", await TransferAsync(peers.Payout, TransferNonces.ForTransfer("a"))));
        Assert.False(await NotifyAsync("a", await TransferAsync(peers.Payout, TransferNonces.ForDebt("another debtor", Creditor.Id, "a"))));
        Assert.False(await NotifyAsync("a", await TransferAsync(peers.Payout, TransferNonces.ForDebt(Debtor.Id, "another creditor", "a"))));
        var diverted = await TransferAsync(elsewhere, TransferNonces.ForDebt(Debtor.Id, Creditor.Id, "a"));
        Assert.False(await NotifyAsync("a", diverted));
        await Assert.ThrowsAsync<RpcException>(() => NotifyAsync("a", diverted, new(quoted) { Address = ByteString.CopyFrom(elsewhere) }));

        var paid = await TransferAsync(peers.Payout, TransferNonces.ForDebt(Debtor.Id, Creditor.Id, "b"));
        peers.ChangePayout(confirmations: 1);
        Assert.False(await NotifyAsync("b", paid));
        await peers.Chain.MineAsync();
        Assert.DoesNotContain(false, await Task.WhenAll(NotifyAsync("b", paid), NotifyAsync("b", paid)));
        Assert.False(await NotifyAsync("c", paid));
        await Creditor.AssertSettledAsync(Debtor);

        // The debtor has no record of the payment, as after restoring a backup.
        Assert.Equal(0UL, (await Debtor.PlanAsync(Creditor)).AmountMicro);
        await Debtor.CallAsync("ledger.paid", new { peer = Creditor.Id, amount = 0.1m });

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
    public async Task Earnings_from_the_own_escrow_are_forwarded_to_the_payout_address()
    {
        await using var chain = await Interop.LocalChain.StartAsync(808080);
        var payout = WalletPeers.NewAddress();
        await using var pair = await Quotas.TradingPeers.StartAsync(
            o => o with { Chains = [chain.Options] },
            o => o with { Chains = [chain.Options with { PayoutAddress = payout }] }
        );
        var (buyer, seller) = (new WalletOwner(pair.Buyer.DataDirectory), new WalletOwner(pair.Seller.Peer.DataDirectory));
        await chain.FundAsync(buyer.Wallet.Address, 1_000_000);
        await chain.FundAsync(seller.Wallet.Address, 1_000_000);

        var channelId = (string)
            (
                await buyer.CallAsync(
                    "micropayments.channel.open",
                    new
                    {
                        payee = seller.Id,
                        budget = 0.5m,
                        chain = 808080,
                    }
                )
            )["channelId"]!;
        Assert.Null(await pair.PayAsync(channelId, 0.2m));
        await buyer.CallAsync("micropayments.channel.close", new { channelId });

        await Eventually.PollAsync(() => seller.CallAsync("wallet.transfers", new { }), all => all.AsArray().Any(t => (string?)t!["status"] == "confirmed"));
        Assert.Equal(200_000, await chain.TokensOfAsync(payout));
        Assert.True((bool)(await seller.CallAsync("ledger.audit", new { }))["ok"]!);
        Assert.Equal("200000", Assert.Single(await ReadLinesAsync(pair.Seller.Peer, $"address:808080:{Hex.Encode(payout)}")).Amount.Units);
    }

    [ThoroughFact]
    public async Task Debt_is_paid_and_recorded_once_after_either_peer_is_killed()
    {
        await peers.ResetAsync();
        var data = Directory.CreateDirectory(Path.Combine(peers.DebtorProcess.DataDirectory, "child")).FullName;
        var other = new WalletOwner(data);
        await File.WriteAllTextAsync(Path.Combine(data, "chains.json"), peers.Chain.BaseChainsFile(peers.FacilitatorUrl));
        await peers.Chain.MintAsync(other.Wallet.Address, 1_000_000);
        var options = new ChildPeerOptions("child", data, IsFaultInjectionEnabled: true);
        var child = await ChildPeer.StartAsync(options, default);
        try
        {
            await other.ConnectAsync(Debtor, peers.DebtorProcess.Address.ToString());
            foreach (var (point, from, to, balance) in new[] { ("debt.paid", other, Debtor, 900_000), ("debt.received", Debtor, other, 1_000_000) })
            {
                await from.PayOnCreditAsync(to, 0.1m);
                var order = await from.PlanAsync(to);
                child.CrashAt(point);

                // The transfer is withheld until the API call has returned.
                peers.Fault = SettleFault.ReportsSuccessWithoutSubmitting;
                await from.SendAsync(order);
                peers.Fault = SettleFault.None;
                await child.WaitForExitAsync(default).WaitAsync(HangGuard.Timeout);
                await child.DisposeAsync();
                child = await ChildPeer.StartAsync(options, default);
                await other.ConnectAsync(Debtor, peers.DebtorProcess.Address.ToString());

                Assert.All((await from.CallAsync("ledger.debts", new { })).AsArray(), debt => Assert.Equal(0, (decimal)debt!["payable"]!));
                await from.WaitAsync(order, "acknowledged");
                Assert.Equal(balance, await peers.Chain.TokensOfAsync(other.Wallet.Address));
                await Task.WhenAll(from.AssertSettledAsync(to), to.AssertSettledAsync(from));
            }
        }
        finally
        {
            await child.DisposeAsync();
        }
    }

    private static TransferOrder NewOrder(ulong micro) => new(TransferClient.CreateId(), 8453, Hex.Checksummed(WalletPeers.NewAddress()), micro);

    private static async Task<IReadOnlyList<LedgerLine>> ReadLinesAsync(PeerProcessFixture peer, string account)
    {
        var ledger = await peer.Services.GetRequiredService<IReadOnlyActorRegistry>().GetAsync<ActorKeys.Ledger>();
        return (await ledger.Ask<LedgerStatement>(new LedgerCommands.GetStatement(account, null, 0, 100), HangGuard.Timeout)).Lines;
    }

    private async Task AssertRefusedAsync(string reason, TransferOrder order, string? approval = null) =>
        Assert.Contains(reason, (await Assert.ThrowsAsync<CommandException>(() => Debtor.SendAsync(order, approval))).Message, StringComparison.Ordinal);

    private async Task<byte[]> CallAsync(string method, IMessage request)
    {
        var rpc = peers.DebtorProcess.Services.GetRequiredService<IRpc>();
        return (await rpc.CallUnaryAsync(PeerId.Parse(Creditor.Id), method, request.ToByteArray(), HangGuard.Timeout)).ToArray();
    }

    /// <summary>Transfers 0.1 USDC from the debtor's wallet without its peer, and returns the transaction hash.</summary>
    private async Task<byte[]> TransferAsync(byte[] to, byte[] nonce)
    {
        var (chain, authorization) = (peers.Chain, new TransferAuthorization(Debtor.Wallet.Address, to, 100_000, 0, uint.MaxValue, nonce));
        var data = TokenCalls.TransferWithAuthorization(authorization, Debtor.Wallet.SignDigest(authorization.Digest(chain.TokenDomain)));
        var block = (await chain.SendAsync(Debtor.Wallet, chain.Options.Token.Address, data)).BlockNumber;
        return await new TransferLogs(chain.Node, chain.Options.Token.Address).FindTransactionAsync(authorization.From, nonce, block, block, default);
    }
}
