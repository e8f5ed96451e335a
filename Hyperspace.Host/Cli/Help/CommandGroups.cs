namespace Hyperspace.Host.Cli.Help;

/// <summary>
/// The groups in which <c>hyperspace --help</c> lists the top-level commands. Commands are referenced by name only, so that using this type does not load the
/// commands' code.
/// </summary>
internal static class CommandGroups
{
    /// <summary>The groups and their commands, in display order.</summary>
    public static IReadOnlyList<(string Title, string[] Commands)> All { get; } =
    [
        ("Get started", ["setup", "uninstall", "demo", "start", "status", "stop", "dashboard", "mcp"]),
        ("Circles and trust", ["circle", "trust", "block", "shared"]),
        ("Tools", ["discover", "invoke", "tools", "skills", "matrix"]),
        ("Models", ["models"]),
        (
            "Memory and learning",
            ["lessons", "playbook", "memory", "learn", "task-types", "follow", "context", "record", "retract", "trajectories", "trajectory", "curriculum"]
        ),
        ("Tasks", ["task", "practice"]),
        ("Money", ["session", "fetch", "income", "wallet", "channel", "ledger", "chain"]),
        ("Network", ["network", "peers", "connect", "identity", "reputation", "rate", "net"]),
        ("Operations", ["doctor", "logs", "config", "token", "backup", "restore", "cluster", "akka", "completion"]),
    ];
}
