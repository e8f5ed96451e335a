using System.CommandLine;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace chain</c> command, which deploys this project's escrow and adds it to the chain settings.</summary>
internal static class ChainCommand
{
    public static Command Create()
    {
        var selection = new ChainSelection(prefersConfigured: true);
        var yes = new Option<bool>("--yes", "-y") { Description = "Pay for gas without asking for confirmation." };
        var deploy = new Command("deploy", $"Deploy Hyperspace's own escrow unless it exists, and add it to {ChainsFile.Name}.") { yes };
        return new Command("chain", "Deploy a payment contract on a blockchain that has none.")
        {
            selection.AddTo(deploy).Runs(cli => RunAsync(cli, selection, cli.Get(yes))),
        };
    }

    private static async Task RunAsync(CommandContext cli, ChainSelection selection, bool isConfirmed)
    {
        using var peer = new WalletPeer(cli.Parsed);
        var (file, _) = await peer.EditChainsAsync(cli.Token);
        var (id, entry) = selection.Select(cli.Parsed, file);
        var chain = file.Validate().Single(c => c.ChainId == id);
        var address = EvmAddress.Checksummed(EscrowDeployment.Address.Span);
        if (chain.Escrow is { } other && !other.Span.SequenceEqual(EscrowDeployment.Address.Span))
        {
            throw new CommandException(
                $"Chain {chain.Name} already uses the escrow {EvmAddress.Checksummed(other.Span)}, which may hold deposits. Nothing was changed. "
                    + $"To replace it, close its channels, remove 'escrow' from {file.Path} and restart the peer."
            );
        }

        var plan = await PlanAsync(chain, peer, cli.Token);
        string? hash = null;
        if (!plan.Exists)
        {
            if (!isConfirmed)
            {
                var question = $"Deploy the escrow on {chain.Name} (chain {id}) for about {EscrowDeployment.FormatEther(plan.FeeWei)} in gas?";
                await Confirmation.ConfirmAsync(question, "No transaction was sent.", "deploy the escrow", cli.Token);
            }

            // The peer must know the chain to send the transaction, but must not offer the escrow before it exists.
            hash = await peer.SaveAsync(file, cli.Token) is { } restart
                ? throw new CommandException($"{restart} No transaction was sent. Repeat this command afterward.")
                : await DeployAsync(cli, id);
        }

        entry["escrow"] = address;
        var warning = await peer.SaveAsync(file, cli.Token);
        await cli.ReportAsync(
            new
            {
                Chain = chain.Name,
                ChainId = id,
                Escrow = address,
                TransactionHash = hash,
                Warnings = new[] { warning }.OfType<string>(),
            },
            hash is null
                ? $"The escrow already exists on {chain.Name} at {address}. No transaction was sent."
                : $"Deployed the escrow on {chain.Name} at {address}.",
            hash is null ? null : $"Transaction: {hash}",
            $"Saved the address in {file.Path}. Run this command on the other peers too. They need no gas for it.",
            "In this escrow, each side pays its own gas, and a seller that is offline for 15 minutes can lose unclaimed earnings.",
            warning is null ? null : $"Warning: {warning}"
        );
    }

    private static async Task<DeploymentPlan> PlanAsync(ChainOptions chain, WalletPeer peer, CancellationToken cancellationToken)
    {
        using var waiting = ProgressIndicator.Start("Checking the chain");
        var plan = await EscrowDeployment.PlanAsync(chain, peer.Address, cancellationToken);

        // A stopped peer may hold signed transactions whose nonces the node has not seen, so this command never signs one itself.
        if (plan.Refusal is { } refusal)
        {
            throw new CommandException(refusal.Message, refusal.Code);
        }

        if (plan.Exists || peer.IsRunning)
        {
            return plan;
        }

        throw new CommandException(
            $"Chain {chain.Name} does not have the escrow yet, and only a running peer can deploy it. No transaction was sent. "
                + "Run 'hyperspace start --detach', then repeat this command."
        );
    }

    private static async Task<string?> DeployAsync(CommandContext cli, ulong chainId)
    {
        try
        {
            return (await cli.CallAsync(new WalletDeployEscrow(int.CreateSaturating(chainId)), "Deploying the escrow")).TransactionHash;
        }
        catch (CommandException e)
        {
            throw new CommandException($"{e.Message} To finish the setup, repeat this command. The escrow is never deployed twice.", e.Code);
        }
    }
}
