using System.CommandLine;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace wallet send</c> and <c>hyperspace wallet transfers</c> commands, which need a running peer.</summary>
internal static class WalletSendCommand
{
    public static Command Create()
    {
        var transfers = new TransferClient();
        var address = new Argument<string>("ADDRESS") { Description = "The recipient's address." };
        var amount = new Argument<string>("AMOUNT") { Description = "The amount, such as 2.50." };
        var chainName = new Option<string?>("--chain") { Description = "The name of a configured chain (default: the first chain)." };
        var key = new Option<string?>("--idempotency-key")
        {
            Description = "A key of up to 128 characters that makes the command safe to repeat (default: a random key).",
        };
        var command = new Command("send", "Send USDC from the wallet to an address.")
        {
            address,
            amount,
            chainName,
            key,
            transfers.Yes,
            transfers.PasswordFile,
        };
        return command.Runs(async cli =>
        {
            var to = EvmAddress.Checksummed(WalletPayoutCommand.ParseAddress(cli.Get(address)!));
            var value = Amount.TryParse(cli.Get(amount), Currency.Usdc, out var valid, out var error) ? valid : throw CommandException.Usage(error);
            var chain = SelectChain(await cli.CallAsync(new WalletGet()), cli.Get(chainName));
            var question = $"Send {value.ToDecimalString()} {chain.Currency} to {to} on {chain.Chain} (chain {chain.ChainId})?";
            var wallet = await transfers.ConfirmAsync(cli.Parsed, question, cli.Token);
            var order = new TransferOrder(cli.Get(key) ?? TransferClient.CreateId(), chain.ChainId, to, value.MicroUnits);
            var transfer = await TransferClient.SendAsync(cli.Api, order, wallet, cli.Token);
            await cli.ReportAsync(transfer, TransferClient.Describe(transfer));
            cli.ExitCode = TransferClient.IsComplete(transfer) ? 0 : 1;
        });
    }

    public static Command CreateList() =>
        new ApiCommand<WalletTransfers>("transfers", "List the wallet's transfers and debt payments with their status.").ShowsTable(CreateTable());

    internal static Table<WalletTransfer> CreateTable() =>
        new Table<WalletTransfer>("The wallet has sent no transfers.")
            .Label("TO", transfer => transfer.To)
            .Number("AMOUNT", transfer => Quantities.Money(transfer.Amount, transfer.Currency))
            .Label("STATUS", transfer => transfer.Status)
            .Label("ID", transfer => transfer.Id)
            .Label("CREDITOR", transfer => PeerNames.Replace(transfer.Creditor ?? ""))
            .Label("TRANSACTION", transfer => transfer.TransactionHash)
            .Label("ERROR", transfer => transfer.Error);

    private static WalletChain SelectChain(WalletSummary wallet, string? name) =>
        wallet.Chains.FirstOrDefault(chain => name is null || chain.Chain.Equals(name, StringComparison.OrdinalIgnoreCase))
        ?? throw new CommandException(
            wallet.Chains.Count == 0
                ? "No chain is configured. Nothing was sent. Run 'hyperspace wallet fund'."
                : $"Chain '{name}' is not configured. Nothing was sent. Use one of: {string.Join(", ", wallet.Chains.Select(chain => chain.Chain))}."
        );
}
