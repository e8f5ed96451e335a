using System.CommandLine;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using static System.FormattableString;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace wallet balance</c> command, which shows the wallet's funds on each chain.</summary>
internal static class WalletBalanceCommand
{
    public static Command Create() =>
        new Command("balance", "Show the wallet's balance, deposits and earnings. Exits with code 1 if there is a problem.").Runs(async cli =>
        {
            using var peer = new WalletPeer(cli.Parsed);
            var wallet = await peer.GetSummaryAsync(cli.Token);

            List<string> problems = [.. wallet.Chains.SelectMany(chain => chain.Problems), .. wallet.Problems];
            await cli.PrintAsync(wallet, _ => PrintSummary(wallet, peer.IsRunning));
            Print.Notices(cli.IsJson ? [] : problems.Select(problem => $"Problem: {problem}"));

            cli.ExitCode = problems.Count == 0 ? 0 : 1;
        });

    private static void PrintSummary(WalletSummary wallet, bool isRunning)
    {
        Print.Lines($"Wallet {wallet.Address}");
        foreach (var chain in wallet.Chains)
        {
            Terminal.Out.WriteLine();
            Print.Rows([
                new("chain", chain.Testnet ? $"{chain.Chain} (testnet: the tokens have no value)" : chain.Chain),
                new("balance", Format(chain.Balance, chain.Currency) ?? "unknown"),
                new("gas", Format(chain.Gas, "ETH") ?? "unknown"),
                new("unspent deposits", Format(chain.Channels?.Deposits, chain.Currency)),
                new("being withdrawn", Format(chain.Channels?.Withdrawing, chain.Currency)),
                new("claimable earnings", Format(chain.Channels?.Claimable, chain.Currency)),
                new("paid earnings", Format(chain.Channels?.Paid, chain.Currency)),
                new("payout address", chain.Payout ?? "this wallet"),
            ]);
        }

        if (wallet.Chains.Count == 0)
        {
            Print.Lines("No chain is configured. To pay in USDC, run 'hyperspace wallet fund'. To get paid, run 'hyperspace wallet payout ADDRESS'.");
        }
        else if (!isRunning)
        {
            Print.Lines($"{Environment.NewLine}The peer is stopped. Start it to see deposits and earnings.");
        }
    }

    private static string? Format(decimal? amount, string currency) => amount is null ? null : Invariant($"{amount:0.##################} {currency}");
}
