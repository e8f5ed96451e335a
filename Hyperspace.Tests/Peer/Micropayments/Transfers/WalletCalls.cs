using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Wallet;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Host.Cli.Commands;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Micropayments.Transfers;

/// <summary>The calls of a user who has a peer's API token and wallet key.</summary>
internal static class WalletCalls
{
    public static async Task PayOnCreditAsync(this TestPeer payer, TestPeer payee, decimal amount) =>
        await payer.PayAsync(await payer.OpenChannelAsync(payee, 4), amount);

    /// <summary>Returns the order that pays the debt to a creditor.</summary>
    public static async Task<TransferOrder> PlanAsync(this TestPeer peer, TestPeer creditor)
    {
        var debt = (await peer.CallAsync("ledger.debts", new { peer = creditor.Id })).AsArray().Single()!;
        Assert.Null((string?)debt["problem"]);
        return new(TransferClient.CreateId(), (ulong)debt["chainId"]!, (string)debt["to"]!, (ulong)((decimal)debt["payable"]! * 1e6m), creditor.Id);
    }

    public static Task<JsonNode> SendAsync(this TestPeer peer, TransferOrder order, string? approval = null) =>
        peer.CallAsync(
            "wallet.send",
            JsonSerializer.SerializeToNode(
                new WalletSend(
                    order.Id,
                    order.ChainId.ToString(CultureInfo.InvariantCulture),
                    order.To,
                    order.AmountMicro / 1e6m,
                    approval ?? TransferApproval.Sign(order, peer.GetWallet()),
                    order.Creditor
                ),
                JsonSerializerOptions.Web
            )!
        );

    public static Task<JsonNode> WaitAsync(this TestPeer peer, TransferOrder order, string status, string error = "") =>
        Eventually.PollAsync(
            async () => (await peer.CallAsync("wallet.transfers", new { id = order.Id }))[0]!,
            transfer => (string?)transfer["status"] == status && $"{transfer["error"]}".Contains(error, StringComparison.Ordinal)
        );

    /// <summary>Asserts that the credit limit and the audited ledger both show no debt in either direction.</summary>
    public static async Task AssertSettledAsync(this TestPeer peer, TestPeer other)
    {
        await peer.AuditAsync();
        Assert.Equal(0, (decimal)(await peer.CallAsync("ledger.credit", new { peer = other.Id }))[0]!["position"]!);
        Assert.Equal(0, (decimal)(await peer.CallAsync("ledger.balances", new { prefix = $"peer:{other.Id}" }))["balances"]![0]!["balance"]!);
    }
}
