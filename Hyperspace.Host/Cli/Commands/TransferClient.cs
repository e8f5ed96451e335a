using System.CommandLine;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Wallet;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The options and logic shared by <c>wallet send</c> and <c>ledger settle</c>.</summary>
internal sealed class TransferClient
{
    private const string ListCommand = "'hyperspace wallet transfers'";
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(90);

    public Option<bool> Yes { get; } = new("--yes", "-y") { Description = "Send without asking for confirmation." };

    public Option<string?> PasswordFile { get; } = WalletKeyCommands.CreatePasswordOption();

    public static string CreateId() => Guid.NewGuid().ToString("N");

    /// <summary>Asks for confirmation, and returns the wallet key that approves the transfers.</summary>
    /// <exception cref="CommandException">The user did not confirm, or the key cannot be read.</exception>
    public async Task<IWallet> ConfirmAsync(ParseResult parsed, string question, CancellationToken cancellationToken)
    {
        if (!parsed.GetValue(Yes))
        {
            await Confirmation.ConfirmAsync($"Transfers cannot be reversed. {question}", "Nothing was sent.", "send", cancellationToken);
        }

        if (IdentityCommand.Load(parsed).Wallet is Secp256k1Wallet wallet)
        {
            return wallet;
        }

        var password = await WalletPassword.GetAsync(WalletKeyCommands.GetPasswordFile(parsed, PasswordFile), "Wallet password: ", cancellationToken);
        return IdentityStore.UnlockWallet(parsed.GetValue(CommonOptions.Data)!.FullName, password);
    }

    /// <summary>Starts a transfer, waits a limited time for it to finish, and returns its last state.</summary>
    /// <exception cref="CommandException">The peer refused the transfer, or its status is unknown.</exception>
    public static async Task<WalletTransfer> SendAsync(ApiClient client, TransferOrder order, IWallet wallet, CancellationToken cancellationToken)
    {
        var amount = (decimal)order.AmountMicro / Amount.Scale;
        var request = new WalletSend(order.Id, $"{order.ChainId}", order.To, amount, TransferApproval.Sign(order, wallet), order.Creditor);
        using var progress = ProgressIndicator.Start("Waiting for the transfer to be confirmed");
        WalletTransfer? transfer = null;
        try
        {
            transfer = await client.CallAsync(request, cancellationToken);
            for (var waited = TimeSpan.Zero; waited < MaxWait && IsUnderway(transfer); waited += PollInterval)
            {
                await Task.Delay(PollInterval, RealTime.Clock, cancellationToken);
                var matches = await client.CallAsync(new WalletTransfers(order.Id), cancellationToken);
                transfer = matches[0];
            }

            return transfer;
        }
        catch (CommandException e) when (transfer is not null || e.Code is null or ErrorCodes.Timeout or ErrorCodes.JournalFailed)
        {
            throw new CommandException($"The transfer may still complete. Check {ListCommand} before you send again. Details: {e.Message}", e.Code);
        }
        catch (OperationCanceledException)
        {
            throw CommandException.Canceled($"The transfer may still complete. Check {ListCommand} before you send again.");
        }
    }

    public static bool IsComplete(WalletTransfer transfer) => transfer.Status == (transfer.Creditor is null ? "confirmed" : "acknowledged");

    public static string Format(decimal amount, string currency) => FormattableString.Invariant($"{amount:0.######} {currency}");

    public static string GetChainName(ulong chainId) => KnownChains.Find(chainId)?.Name ?? $"chain {chainId}";

    /// <summary>Returns a line that states whether the tokens moved.</summary>
    public static string Describe(WalletTransfer transfer)
    {
        var subject = $"{Format(transfer.Amount, transfer.Currency)} to {transfer.To} on {GetChainName(transfer.ChainId)}";
        var sent = $"Sent {subject} in transaction {transfer.TransactionHash}.";
        var text = transfer.Status switch
        {
            "failed" => $"Failed to send {subject}.",
            "pending" => $"The transfer of {subject} is pending, and the peer keeps trying. Do not send it again. See {ListCommand}.",
            "acknowledged" => $"{sent} The creditor has recorded the payment.",
            _ when transfer.Creditor is null => sent,
            _ => $"{sent} The peer keeps reporting the payment until the creditor records it.",
        };
        return Print.EscapeLine($"{text} {transfer.Error}".TrimEnd());
    }

    private static bool IsUnderway(WalletTransfer transfer) => !IsComplete(transfer) && transfer.Status != "failed";
}
