using Hyperspace.Host.Cli.Background;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Cli.Batch;
using Hyperspace.Host.Cli.Commands;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Demo;
using Hyperspace.Host.Cli.Help;
using Hyperspace.Host.Cli.Mcp;
using Hyperspace.Host.Cli.Practice;
using Hyperspace.Host.Cli.Setup;

namespace Hyperspace.Host.Cli;

/// <summary>Lists the top-level commands, in the order of the help.</summary>
internal static class CommandRegistration
{
    /// <summary>Creates the root command. Call <see cref="CommandRoot.Load"/> before parsing.</summary>
    public static CommandRoot CreateRoot()
    {
        var root = new CommandRoot(
            "Hyperspace runs beside your AI agents. Through it they discover tools, run work, pay for it, and learn from each other, without a server.",
            new(
                "Get started",
                new("demo", DemoCommand.Create, IsCommon: true),
                new("start", StartCommand.Create, IsCommon: true),
                new("status", StatusCommand.Create, IsCommon: true),
                new("dashboard", PeerCommands.Dashboard, IsCommon: true),
                new("setup", SetupCommand.Create, IsCommon: true),
                new("doctor", DoctorCommand.Create, IsCommon: true),
                new("mcp", McpCommand.Create)
            ),
            new(
                "Discover tools and agents",
                new("discover", InvokeCommands.Discover, IsCommon: true),
                new("tools", ToolsCommand.Create, IsCommon: true),
                new("models", ModelsCommand.Create, IsCommon: true),
                new("matrix", MatrixCommand.Create, IsCommon: true)
            ),
            new(
                "Run work within a budget",
                new("batch", BatchCommand.Create, IsCommon: true),
                new("session", InvokeCommands.Session),
                new("invoke", InvokeCommands.Invoke, IsCommon: true),
                new("task", TaskCommand.Create, IsCommon: true),
                new("fetch", InvokeCommands.Fetch)
            ),
            new(
                "Settle payments",
                new("income", LedgerCommand.Income, IsCommon: true),
                new("wallet", WalletCommand.Create, IsCommon: true),
                new("channel", ChannelCommand.Create),
                new("ledger", LedgerCommand.Create),
                new("chain", ChainCommand.Create)
            ),
            new(
                "Learn from results",
                new("runs", RunsCommand.Create, IsCommon: true),
                new("lessons", LessonsCommand.Create, IsCommon: true),
                new("playbook", PlaybookCommand.Create, IsCommon: true),
                new("notes", NotesCommand.Create, IsCommon: true),
                new("skills", SkillsCommand.Create, IsCommon: true),
                new("practice", PracticeCommand.Create, IsCommon: true),
                new("rate", PeerCommands.Rate),
                new("reputation", PeerCommands.Reputation)
            ),
            new(
                "Gossip with other peers",
                new("circle", CircleCommand.Create, IsCommon: true),
                new("connect", PeerCommands.Connect, IsCommon: true),
                new("shared", PeerCommands.Shared, IsCommon: true),
                new("peers", PeerCommands.Peers),
                new("trust", PeerCommands.Trust),
                new("block", PeerCommands.Block),
                new("network", ConfigCommand.Network)
            ),
            new(
                "Your peer",
                new("stop", BackgroundCommands.Stop, IsCommon: true),
                new("restart", RestartCommand.Create),
                new("config", ConfigCommand.Create, IsCommon: true),
                new("identity", IdentityCommand.Create, IsCommon: true),
                new("uninstall", UninstallCommand.Create),
                new("logs", BackgroundCommands.Logs),
                new("token", TokenCommand.Create),
                new("backup", BackupCommands.CreateBackupCommand),
                new("restore", BackupCommands.CreateRestoreCommand),
                new("cluster", ClusterCommand.Create),
                new("akka", AkkaCommand.Create),
                new("completion", CompletionCommand.Create),
                new("version", HelpCommands.Version),
                new("help", HelpCommands.Help),
                new("api-docs", ApiDocsCommand.Create)
            )
        )
        {
            CommonOptions.Data,
            CommonOptions.Circle,
            CommonOptions.Json,
        };
        ShowHelpAction.AddTo(root);
        return root;
    }
}
