using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Common;
using static System.FormattableString;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace wallet balance</c> command, which shows the wallet's funds on each chain.</summary>
internal static class WalletBalanceCommand
{
    public static Command Create() =>
        new Command("balance", "Show the wallet's balance, deposits and earnings. Exits with code 1 if there is a problem.").WithHandler(
            async (parsed, cancellationToken) =>
            {
                using var peer = new WalletPeer(parsed);
                WalletSummary wallet;
                using (ProgressIndicator.Start("Reading balances"))
                {
                    wallet = await peer.GetSummaryAsync(cancellationToken);
                }

                List<string> problems = [.. wallet.Chains.SelectMany(chain => chain.Problems), .. wallet.Problems];
                if (parsed.GetValue(CommonOptions.Json))
                {
                    Console.Out.WriteLine(JsonSerializer.Serialize(wallet, ApiJson.Options));
                }
                else
                {
                    PrintSummary(wallet, peer.IsRunning);
                    problems.ForEach(problem => Console.Error.WriteLine($"Problem: {Print.EscapeLine(problem)}"));
                }

                return problems.Count == 0 ? 0 : 1;
            }
        );

    private static void PrintSummary(WalletSummary wallet, bool isRunning)
    {
        Console.Out.WriteLine($"Wallet {wallet.Address}");
        foreach (var chain in wallet.Chains)
        {
            Console.Out.WriteLine();
            Print.Fields(
                new JsonObject
                {
                    ["chain"] = chain.Testnet ? $"{chain.Chain} (testnet: the tokens have no value)" : chain.Chain,
                    ["balance"] = Format(chain.Balance, chain.Currency) ?? "unknown",
                    ["gas"] = Format(chain.Gas, "ETH") ?? "unknown",
                    ["unspent deposits"] = Format(chain.Channels?.Deposits, chain.Currency),
                    ["being withdrawn"] = Format(chain.Channels?.Withdrawing, chain.Currency),
                    ["claimable earnings"] = Format(chain.Channels?.Claimable, chain.Currency),
                    ["paid earnings"] = Format(chain.Channels?.Paid, chain.Currency),
                    ["payout address"] = chain.Payout ?? "this wallet",
                }
            );
        }

        if (wallet.Chains.Count == 0)
        {
            Console.Out.WriteLine("No chain is configured. To pay in USDC, run 'hyperspace wallet fund'. To get paid, run 'hyperspace wallet payout ADDRESS'.");
        }
        else if (!isRunning)
        {
            Console.Out.WriteLine($"{Environment.NewLine}The peer is stopped. Start it to see deposits and earnings.");
        }
    }

    private static string? Format(decimal? amount, string currency) => amount is null ? null : Invariant($"{amount:0.##################} {currency}");
}
