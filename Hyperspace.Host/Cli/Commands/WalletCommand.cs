using System.CommandLine;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace wallet</c> command, which works without a running peer and creates the keys if they do not exist.</summary>
internal static class WalletCommand
{
    public static Command Create()
    {
        return new Command("wallet", "Fund the wallet, send USDC and get paid. Without a command, shows its address.")
        {
            WalletFundCommand.Create(),
            WalletPayoutCommand.Create(),
            WalletBalanceCommand.Create(),
            WalletSendCommand.Create(),
            WalletSendCommand.CreateList(),
            WalletKeyCommands.Encrypt(),
            WalletKeyCommands.Decrypt(),
            WalletKeyCommands.Export(),
            WalletKeyCommands.Import(),
        }.Runs(async cli =>
        {
            var fields = new
            {
                Address = Hex.Encode(IdentityCommand.Load(cli.Parsed).Wallet.Address.Span),
                Secp256k1 = Secp256k1Wallet.Library,
                DataDirectory = cli.Data,
            };
            await cli.PrintAsync(fields, Print.Fields);
        });
    }
}
