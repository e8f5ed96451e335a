using System.CommandLine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Background;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace restart</c> command. It checks the settings and the password first, so that a mistake leaves the peer running.</summary>
internal static class RestartCommand
{
    public static Command Create() => new Command("restart", "Restart the peer in the background, with its saved settings.").Runs(RunAsync);

    private static async Task RunAsync(CommandContext cli)
    {
        SavedVariables.Load(cli.Data);
        var running = await cli.CallAsync(new NodeInfo());
        var settings = new Settings(cli.Data, isAutomatic: true);
        var options = settings.Read().Options;
        if (options.Database?.Cluster is not null)
        {
            throw new CommandException("This peer is a cluster, so it was not stopped. Restart each process with its service manager.");
        }

        if (PeerSettings.All.FirstOrDefault(s => running.Variables.Contains(s.Variable) && !settings.IsSelected(s)) is { } lost)
        {
            throw new CommandException(
                $"The peer was not stopped, because it runs with {lost.Variable}, which is neither saved nor set in this shell. "
                    + "Set the variable, or run 'hyperspace stop' and 'hyperspace start --detach' to continue without it."
            );
        }

        WalletPassword.Inherited = await StartCommand.GetWalletPasswordAsync(cli.Parsed, settings, cli.Token);
        if (WalletPassword.Inherited is { } password)
        {
            IdentityStore.Unlock(options, password, RealTime.Clock);
        }

        await BackgroundCommands.StopAsync(cli.Data, cli.Token);
        await BackgroundPeer.EnsureRunningAsync(cli.Data, cli.Token);
        Print.Notices([.. settings.Warnings, SavedVariables.DescribeUnsaved(cli.Data)]);
        await cli.ReportAsync(new { running.PeerId }, "Restarted the peer in the background.");
    }
}
