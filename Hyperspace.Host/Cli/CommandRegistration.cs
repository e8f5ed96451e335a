using System.CommandLine;
using Hyperspace.Host.Cli.Background;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Cli.Commands;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Demo;
using Hyperspace.Host.Cli.Practice;
using Hyperspace.Host.Cli.Setup;

namespace Hyperspace.Host.Cli;

/// <summary>Registers the CLI commands, except <c>net</c> and <c>mcp</c>, which are registered separately.</summary>
internal static class CommandRegistration
{
    public static void AddTo(RootCommand root)
    {
        root.Subcommands.Add(SetupCommand.Create());
        root.Subcommands.Add(UninstallCommand.Create());
        root.Subcommands.Add(StartCommand.Create());
        root.Subcommands.Add(DashboardCommand.Create());
        root.Subcommands.Add(DemoCommand.Create());
        root.Subcommands.Add(PracticeCommand.Create());
        root.Subcommands.Add(DoctorCommand.Create());
        root.Subcommands.Add(ConfigCommand.Create());
        root.Subcommands.Add(NetworkCommand.Create());
        root.Subcommands.Add(ClusterCommand.Create());
        root.Subcommands.Add(AkkaCommand.Create());
        root.Subcommands.Add(IdentityCommand.Create());
        root.Subcommands.Add(ModelsCommand.Create());
        root.Subcommands.Add(TokenCommand.Create());
        root.Subcommands.Add(WalletCommand.Create());
        root.Subcommands.Add(LedgerCommand.Create());
        root.Subcommands.Add(ChainCommand.Create());
        root.Subcommands.Add(ApiDocsCommand.Create());
        root.Subcommands.Add(CompletionCommand.Create());
        foreach (var command in BackgroundCommands.All().Concat(BackupCommands.All()).Concat(ClientCommands.All()))
        {
            root.Subcommands.Add(command);
        }

        MisspelledOptions.AddValidators(root);
    }
}
