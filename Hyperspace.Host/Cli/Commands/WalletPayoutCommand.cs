using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Configuration;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace wallet payout</c> command, which shows or sets the address that receives the peer's earnings.</summary>
internal static class WalletPayoutCommand
{
    public static Command Create()
    {
        var setup = new ChainSetup();
        var address = new Argument<string?>("address")
        {
            Description = "An address that you control and that can receive USDC on the chain (default: show the current address).",
            Arity = ArgumentArity.ZeroOrOne,
        };
        return setup
            .AddTo(new Command("payout", "Get paid in USDC on Base, at an address whose key is not on this machine.") { address })
            .WithHandler(
                async (parsed, cancellationToken) =>
                {
                    var payout = parsed.GetValue(address) is { } text ? ParseAddress(text) : null;
                    if (payout is null && setup.HasUrls(parsed))
                    {
                        throw CommandException.Usage("Specify the payout address together with --rpc-url or --facilitator-url.");
                    }

                    using var peer = new WalletPeer(parsed);
                    await (payout is null ? ShowAsync(parsed, peer, cancellationToken) : SetAsync(parsed, peer, setup, payout, cancellationToken));
                    return 0;
                }
            );
    }

    // The text is not repeated, because a user may have pasted a private key.
    internal static byte[] ParseAddress(string text) =>
        EvmAddress.TryParse(text)
        ?? throw CommandException.Usage(
            EvmAddress.TryParse(text.ToLowerInvariant()) is null
                ? "Invalid address: expected 0x and 40 hex digits."
                : "The address has an invalid EIP-55 checksum, so it probably contains a typo. Copy it again from your wallet."
        );

    private static async Task SetAsync(ParseResult parsed, WalletPeer peer, ChainSetup setup, byte[] payout, CancellationToken cancellationToken)
    {
        var address = EvmAddress.Checksummed(payout);
        var isWallet = peer.Address.Span.SequenceEqual(payout);
        var configured = await setup.ApplyAsync(
            parsed,
            peer,
            (entry, chain) =>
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
            },
            cancellationToken
        );
        if (parsed.GetValue(CommonOptions.Json))
        {
            var result = ToJson(configured.Chain, address);
            result["facilitator"] = configured.HasFacilitator;
            result["warnings"] = new JsonArray([.. configured.Warnings.Select(warning => (JsonNode)warning)]);
            Print.Fields(result, json: true);
            return;
        }

        var (currency, title, wallet) = (configured.Chain.Token.Currency, configured.Title, EvmAddress.Checksummed(peer.Address.Span));
        string[] lines =
        [
            $"Earnings on {title} now go to {address}{(isWallet ? ", this peer's wallet" : "")}.",
            "",
            configured.IsTestnet
                ? $"- {title} is a testnet. Buyers pay for your tools with tokens that have no value."
                : $"- Check that you can receive {currency} on {title} (chain {configured.Chain.ChainId}) at this address. Payments cannot be reversed.",
            "- Channels that are already open keep their payout address until they close.",
            $"- Keep the peer offline for less than {FormatDelay(WalletReport.GetWithdrawDelay(configured.Chain))} at a time. "
                + "After that, buyers can withdraw the earnings that it has not claimed.",
            configured.HasFacilitator
                ? $"- {configured.FacilitatorName} pays for gas, so the peer needs no funds."
                : $"- No facilitator pays for gas. Send about a cent of ETH on {title} to the peer's wallet, {wallet}.",
            "- Hyperspace has never been run on a public chain. Keep amounts small.",
            .. configured.Warnings.Select(warning => $"Warning: {Print.EscapeLine(warning)}"),
        ];
        Console.Out.WriteLine(string.Join(Environment.NewLine, lines));
    }

    private static async Task ShowAsync(ParseResult parsed, WalletPeer peer, CancellationToken cancellationToken)
    {
        var wallet = await peer.GetSummaryAsync(cancellationToken);
        if (parsed.GetValue(CommonOptions.Json))
        {
            var chains = wallet.Chains.Select(chain => ToJson(chain.Chain, chain.ChainId, chain.Payout ?? wallet.Address, chain.WithdrawDelaySeconds));
            Console.Out.WriteLine(new JsonArray([.. chains]).ToJsonString(JsonText.Plain));
            return;
        }

        var lines = wallet.Chains.Select(chain =>
            $"Earnings on {chain.Chain} go to {chain.Payout ?? $"{wallet.Address}, this peer's wallet"}. "
            + $"Keep the peer offline for less than {FormatDelay(TimeSpan.FromSeconds(chain.WithdrawDelaySeconds))} at a time."
        );
        Console.Out.WriteLine(
            string.Join(Environment.NewLine, lines.DefaultIfEmpty("No chain is configured, so buyers pay on credit. Run 'hyperspace wallet payout ADDRESS'."))
        );
    }

    private static JsonObject ToJson(ChainOptions chain, string payout) =>
        ToJson(chain.Name, chain.ChainId, payout, (long)WalletReport.GetWithdrawDelay(chain).TotalSeconds);

    private static JsonObject ToJson(string chain, ulong chainId, string payout, long withdrawDelaySeconds) =>
        new()
        {
            ["chain"] = chain,
            ["chainId"] = chainId,
            ["payout"] = payout,
            ["withdrawDelaySeconds"] = withdrawDelaySeconds,
        };

    private static string FormatDelay(TimeSpan delay) =>
        delay.TotalDays >= 2 ? $"{delay.Days} days"
        : delay.TotalHours >= 2 ? $"{(int)delay.TotalHours} hours"
        : $"{(int)delay.TotalMinutes} minutes";
}
