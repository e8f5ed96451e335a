using System.CommandLine;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;
using static System.FormattableString;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace wallet fund</c> command, which configures a chain, shows the wallet's address and waits for tokens.</summary>
internal static class WalletFundCommand
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(3);

    public static Command Create()
    {
        var setup = new ChainSetup();
        var noWait = new Option<bool>("--no-wait") { Description = "Exit without waiting for USDC." };
        var command = new Command("fund", "Set up payments in USDC on Base. Shows the wallet's address and a QR code, and waits for USDC.") { noWait };
        return setup
            .AddTo(command)
            .Runs(async cli =>
            {
                var json = cli.IsJson;
                using var peer = new WalletPeer(cli.Parsed);
                var configured = await setup.ApplyAsync(cli, peer, null);
                var address = EvmAddress.Checksummed(peer.Address.Span);
                var status = configured.Status;
                Terminal.Out.WriteLine(
                    json ? ToJson("configured", address, configured, status) : TextLayout.Wrap(FormatInstructions(address, configured), Print.Width)
                );
                if (!status.HasTokens && !cli.Get(noWait))
                {
                    var minimum = Invariant($"{WalletReport.ToTokens(ChainStatus.MinDepositMicro)} {configured.Chain.Token.Currency}");
                    Print.Notices($"Waiting for a balance of at least {minimum}. Ctrl-C stops waiting and loses nothing.");
                    status = await WaitForTokensAsync(configured, peer.Address, cli.Token);
                }

                if (status is null)
                {
                    Print.Notices("Stopped waiting. The peer uses the funds when they arrive. See 'hyperspace wallet balance'.");
                    cli.ExitCode = 1;
                    return;
                }

                if (status.HasTokens && !(json && cli.Get(noWait)))
                {
                    var balance = Invariant($"{WalletReport.ToTokens(status.TokenMicro)} {configured.Chain.Token.Currency}");
                    var message = configured.Status.HasTokens
                        ? $"The wallet already holds {balance}, and paid calls use it automatically."
                        : $"Received {balance}. Paid calls now use it automatically.";
                    Terminal.Out.WriteLine(json ? ToJson("funded", address, configured, status) : TextLayout.Wrap(message, Print.Width));
                }
            });
    }

    /// <summary>Polls the wallet's balance until it covers a deposit. Returns null if the user cancels.</summary>
    private static async Task<ChainStatus?> WaitForTokensAsync(ConfiguredChain configured, ReadOnlyMemory<byte> wallet, CancellationToken cancellationToken)
    {
        var status = configured.Status;
        try
        {
            while (status.TokenMicro < ChainStatus.MinDepositMicro)
            {
                await Task.Delay(PollInterval, RealTime.Clock, cancellationToken);
                var previous = status.Problem;
                status = await ChainStatus.ReadAsync(configured.Chain, wallet, ChainSetup.RpcTimeout, cancellationToken);
                if (status.Problem is not null && previous is null)
                {
                    Print.Notices($"{status.Problem} Retrying.");
                }
            }

            return status;
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            return null;
        }
    }

    private static string FormatInstructions(string address, ConfiguredChain configured)
    {
        var currency = configured.Chain.Token.Currency;
        var title = configured.Title;
        var limits = configured.Before;
        string[] lines =
        [
            $"Send {currency} on {title} to this address:",
            "",
            $"  {address}",
            "",
            // The code holds only the address. A wallet that misreads an EIP-681 token transfer would pay the token contract.
            TerminalQrCode.Draw(address, useColors: !Terminal.IsOutputRedirected),
            configured.IsTestnet
                ? $"- {title} is a testnet. Never send real money. Test {currency} is free at https://faucet.circle.com."
                : $"- Select {currency} and the network {title} (chain {configured.Chain.ChainId}). The peer cannot use other tokens or networks.",
            "- Hyperspace has never been run on a public chain. Send only a small amount that you can afford to lose.",
            Invariant($"- The peer pays at most {limits.DailyLimit} {currency} a day."),
            configured.HasFacilitator
                ? $"- {configured.FacilitatorName} pays for gas. Reclaiming a deposit from a seller that has disappeared needs gas, "
                    + $"so keep about a cent of ETH on {title} in this wallet."
                : $"- No facilitator pays for gas. Also send about a cent of ETH on {title} to this address.",
            "- Only this machine has the wallet's key. Back it up with 'hyperspace wallet export FILE'.",
            .. configured.Warnings.Concat(limits.Problems).Select(warning => $"Warning: {Print.EscapeLine(warning)}"),
            "",
        ];
        return string.Join(Environment.NewLine, lines);
    }

    private static string ToJson(string name, string address, ConfiguredChain configured, ChainStatus status) =>
        Print.ToJson(
            new
            {
                Event = name,
                Address = address,
                Chain = configured.Chain.Name,
                ChainId = configured.Chain.ChainId,
                Token = EvmAddress.Checksummed(configured.Chain.Token.Address.Span),
                Currency = configured.Chain.Token.Currency,
                Balance = WalletReport.ToTokens(status.TokenMicro),
                Facilitator = configured.HasFacilitator,
                configured.Warnings,
            }
        );
}
