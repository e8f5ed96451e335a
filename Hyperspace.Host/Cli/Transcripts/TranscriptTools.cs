namespace Hyperspace.Host.Cli.Transcripts;

/// <summary>Classifies the tools that appear in transcripts.</summary>
internal static class TranscriptTools
{
    private const string OwnToolPrefix = "mcp__hyperspace__";

    private static readonly HashSet<string> Shells = Set("bash", "powershell", "shell", "local_shell", "shell_command", "exec_command");
    private static readonly HashSet<string> Editors = Set("edit", "multiedit", "write", "notebookedit", "apply_patch", "edit_file", "write_file");
    private static readonly HashSet<string> Delegation = Set("agent", "task", "workflow", "spawn_agent");
    private static readonly HashSet<string> Bookkeeping = Set("toolsearch", "tool_search", "todowrite", "todoread", "write_todos", "update_plan");

    /// <summary>Maps task types to the coding agents' built-in tools that indicate them, in order of precedence.</summary>
    public static IReadOnlyList<(string TaskType, HashSet<string> Tools)> Kinds { get; } =
    [
        ("code-change", Editors),
        ("web-research", Set("websearch", "webfetch", "web_search", "web_fetch")),
        ("shell", Shells),
        ("code-question", Set("read", "grep", "glob", "ls", "lsp", "read_file", "list_dir", "grep_files", "view_image")),
    ];

    /// <summary>Returns whether a tool runs shell commands.</summary>
    public static bool IsShell(string tool) => Shells.Contains(tool);

    /// <summary>Returns whether a tool is a coding agent's editor, shell, file reader, web client or subagent launcher.</summary>
    public static bool IsBuiltIn(string tool) => Delegation.Contains(tool) || Kinds.Any(kind => kind.Tools.Contains(tool));

    /// <summary>
    /// Returns whether a coding agent's tool does work on the task. This is true for known built-in tools and for MCP tools, whose names contain a double
    /// underscore. Other tools are assumed to manage the agent itself (plans, timers, tool search), because most agent releases add such tools.
    /// </summary>
    public static bool IsWork(string tool) => IsBuiltIn(tool) || tool.Contains("__", StringComparison.Ordinal);

    /// <summary>
    /// Returns whether a tool is excluded from runs in every transcript format. Hyperspace's own MCP tools are excluded, because the peer already records
    /// their calls and their results contain text from strangers and other circles.
    /// </summary>
    public static bool IsExcluded(string tool) => Bookkeeping.Contains(tool) || tool.StartsWith(OwnToolPrefix, StringComparison.OrdinalIgnoreCase);

    private static HashSet<string> Set(params string[] names) => new(names, StringComparer.OrdinalIgnoreCase);
}
