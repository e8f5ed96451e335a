using System.CommandLine;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Tools.Shop;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace wallet payout</c> command, which shows or sets the address that receives the peer's earnings.</summary>
internal static class WalletPayoutCommand
{
    public static Command Create()
    {
        var setup = new ChainSetup();
        var address = new Argument<string?>("ADDRESS")
        {
            Description = "An address that you control and that can receive USDC on the chain (default: show the current address).",
            Arity = ArgumentArity.ZeroOrOne,
        };
        return setup
            .AddTo(new Command("payout", "Get paid in USDC on Base, at an address whose key is not on this machine.") { address })
            .Runs(async cli =>
            {
                var payout = cli.Get(address) is { } text ? ParseAddress(text) : null;
                if (payout is null && setup.HasUrls(cli.Parsed))
                {
                    throw CommandException.Usage("Specify the payout address together with --rpc-url, --facilitator-url or --facilitator-token.");
                }

                using var peer = new WalletPeer(cli.Parsed);
                await (payout is null ? ShowAsync(cli, peer) : SetAsync(cli, peer, setup, payout));
            });
    }

    // The text is not repeated, because a user may have pasted a private key.
    internal static byte[] ParseAddress(string text) =>
        EvmAddress.TryParse(text)
        ?? throw CommandException.Usage(
            EvmAddress.TryParse(text.ToLowerInvariant()) is null
                ? "Invalid address: expected 0x and 40 hex digits."
                : "The address has an invalid EIP-55 checksum, so it probably contains a typo. Copy it again from your wallet."
        );

    private static async Task SetAsync(CommandContext cli, WalletPeer peer, ChainSetup setup, byte[] payout)
    {
        var address = EvmAddress.Checksummed(payout);
        var isWallet = peer.Address.Span.SequenceEqual(payout);
        var configured = await setup.ApplyAsync(cli, peer, (entry, chain) =>
        {
            if (Recipients.Validate(chain, payout) is { } problem)
            {
                throw CommandException.Usage($"{address} {problem}, so earnings would be lost. Specify the address of a wallet that you control.");
            }

            entry["payout"] = address;
            if (isWallet)
            {
                entry.Remove("payout");
            }
        });
        var delay = WalletReport.GetWithdrawDelay(configured.Chain);
        if (await SalesCheck.CheckChainAsync(configured.Chain, peer.Address, RealTime.Clock) is { } limit)
        {
            configured = configured with { Warnings = [.. configured.Warnings, limit.ToString()] };
        }

        var result = new Destination(
            configured.Chain.Name,
            configured.Chain.ChainId,
            address,
            (long)delay.TotalSeconds,
            configured.HasFacilitator,
            configured.Warnings
        );

        var currency = configured.Chain.Token.Currency;
        var title = configured.Title;
        var wallet = EvmAddress.Checksummed(peer.Address.Span);
        string[] lines =
        [
            $"Earnings on {title} now go to {address}{(isWallet ? ", this peer's wallet" : "")}.",
            "",
            configured.IsTestnet
                ? $"- {title} is a testnet. Buyers pay for your tools with tokens that have no value."
                : $"- Check that you can receive {currency} on {title} (chain {configured.Chain.ChainId}) at this address. Payments cannot be reversed.",
            "- Channels that are already open keep their payout address until they close.",
            $"- Keep the peer offline for less than {FormatDelay(delay)} at a time. " + "After that, buyers can withdraw the earnings that it has not claimed.",
            configured.HasFacilitator
                ? $"- {configured.FacilitatorName} pays the gas to claim earnings from other peers."
                : $"- No facilitator pays for gas. Send about a cent of ETH on {title} to the peer's wallet, {wallet}.",
            "- Hyperspace has never been run on a public chain. Keep amounts small.",
            .. configured.Warnings.Select(warning => $"Warning: {Print.EscapeLine(warning)}"),
        ];
        await cli.ReportAsync(result, lines);
    }

    private static async Task ShowAsync(CommandContext cli, WalletPeer peer)
    {
        var wallet = await peer.GetSummaryAsync(cli.Token);
        var chains = wallet.Chains.Select(c => new Destination(c.Chain, c.ChainId, c.Payout ?? wallet.Address, c.WithdrawDelaySeconds, c.Facilitator, []));

        var lines = wallet.Chains.Select(chain =>
            $"Earnings on {chain.Chain} go to {chain.Payout ?? $"{wallet.Address}, this peer's wallet"}. "
            + $"Keep the peer offline for less than {FormatDelay(TimeSpan.FromSeconds(chain.WithdrawDelaySeconds))} at a time."
        );
        await cli.ReportAsync(chains, lines.DefaultIfEmpty("No chain is configured, so buyers pay on credit. Run 'hyperspace wallet payout ADDRESS'."));
    }

    private static string FormatDelay(TimeSpan delay)
    {
        if (delay.TotalDays >= 2)
        {
            return $"{delay.Days} days";
        }

        if (delay.TotalHours >= 2)
        {
            return $"{(int)delay.TotalHours} hours";
        }

        return $"{(int)delay.TotalMinutes} minutes";
    }

    private sealed record Destination(string Chain, ulong ChainId, string Payout, long WithdrawDelaySeconds, bool Facilitator, IReadOnlyList<string> Warnings);
}
