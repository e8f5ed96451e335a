using System.CommandLine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace ledger settle</c> command, which pays this peer's net debts from its wallet.</summary>
internal static class LedgerSettleCommand
{
    public static Command Create()
    {
        var transfers = new TransferClient();
        var peer = new Argument<string?>("PEER")
        {
            Description = "The creditor's peer ID (default: all circle members and trusted peers).",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var preview = new Option<bool>("--preview") { Description = "Show the debts without paying them." };
        return new Command("settle", "Pay this peer's net debts in USDC from the wallet.") { peer, preview, transfers.Yes, transfers.PasswordFile }.Runs(
            async cli =>
            {
                List<Debt> debts = [.. await cli.CallAsync(new LedgerDebts(cli.Get(peer)), "Asking the creditors")];

                // Debts that need confirmation go to stderr with the prompt, so that they are visible when stdout is redirected.
                var payable = cli.Get(preview) ? [] : debts.FindAll(debt => debt.Payable > 0);
                var output = cli.IsJson ? TextWriter.Null : Terminal.Out;
                var writer = payable.Count > 0 && !cli.Get(transfers.Yes) ? Terminal.Error : output;
                await PeerNames.PrintAsync(cli.Api, () => PrintDebts(debts, writer), cli.Token);
                List<WalletTransfer> sent = [];
                if (payable.Count > 0)
                {
                    var totals = payable.GroupBy(debt => debt.Currency, (currency, group) => TransferClient.Format(group.Sum(debt => debt.Payable), currency));
                    var wallet = await transfers.ConfirmAsync(cli.Parsed, $"Pay {string.Join(" and ", totals)}?", cli.Token);
                    sent = await PayAsync(cli.Api, debts, wallet, output, cli.Token);
                }

                await cli.PrintAsync(new { debts, transfers = sent }, _ => { });

                var hasSucceeded = debts.TrueForAll(debt => debt.Problem is null) && sent.TrueForAll(TransferClient.IsComplete);
                cli.ExitCode = hasSucceeded ? 0 : 1;
            }
        );
    }

    /// <summary>Pays the debts one at a time. If a payment fails, the error is recorded on that debt and the other payments continue.</summary>
    private static async Task<List<WalletTransfer>> PayAsync(ApiClient client, List<Debt> debts, IWallet wallet, TextWriter output, CancellationToken stop)
    {
        var sent = new List<WalletTransfer>();
        foreach (var debt in debts.FindAll(debt => debt.Payable > 0))
        {
            try
            {
                var order = new TransferOrder(TransferClient.CreateId(), debt.ChainId!.Value, debt.To!, (ulong)(debt.Payable * Amount.Scale), debt.Creditor);
                var transfer = await TransferClient.SendAsync(client, order, wallet, stop);
                sent.Add(transfer);
                await output.WriteLineAsync(TransferClient.Describe(transfer));
            }
            catch (CommandException e) when (!stop.IsCancellationRequested)
            {
                debts[debts.IndexOf(debt)] = debt with { Problem = e.Message };
                await output.WriteLineAsync(Print.EscapeLine($"Payment to {debt.Creditor}: {e.Message}"));
            }
        }

        return sent;
    }

    private static void PrintDebts(List<Debt> debts, TextWriter writer)
    {
        foreach (var line in debts.SelectMany(Describe).DefaultIfEmpty("No debts to pay."))
        {
            writer.WriteLine(Print.EscapeLine(line));
        }
    }

    private static IEnumerable<string> Describe(Debt debt)
    {
        var payable = TransferClient.Format(debt.Payable, debt.Currency);
        yield return $"You owe {TransferClient.Format(debt.Owed, debt.Currency)} to {PeerNames.Annotate(debt.Creditor)}.";
        if (debt.Problem is not null)
        {
            yield return $"  {debt.Problem}";
        }
        else if (debt.Payable < debt.Owed)
        {
            yield return $"  The creditor's ledger shows only {payable}, so the difference is not paid.";
        }

        if (debt.Payable > 0)
        {
            yield return $"  Payment: {payable} to {debt.To} on {TransferClient.GetChainName(debt.ChainId!.Value)}";
        }
    }
}
