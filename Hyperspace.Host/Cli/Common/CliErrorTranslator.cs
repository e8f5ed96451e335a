using System.CommandLine;
using System.CommandLine.Parsing;
using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Contracts;

namespace Hyperspace.Host.Cli.Common;

/// <summary>
/// Rewrites the peer's messages for command-line users. API method names are replaced with CLI commands, and JSON parameter names with CLI options.
/// </summary>
internal static partial class CliErrorTranslator
{
    /// <summary>Maps API method names to the equivalent CLI commands, for the methods that can appear in a message.</summary>
    internal static IReadOnlyDictionary<string, string> CommandsByMethod { get; } =
        new Dictionary<string, string>(StringComparer.Ordinal)
        {
            ["bridge.registerMCPServer"] = "tools import",
            ["circle.create"] = "circle create",
            ["circle.join"] = "circle join",
            ["circle.leave"] = "circle leave",
            ["circle.list"] = "circle list",
            ["circle.members"] = "circle members",
            ["circle.promote"] = "circle promote",
            ["circle.revoke"] = "circle revoke",
            ["circle.tickets"] = "circle tickets",
            ["learning.context"] = "context",
            ["lessons.add"] = "lessons add",
            ["lessons.list"] = "lessons list",
            ["lessons.pending"] = "lessons pending",
            ["skills.list"] = "skills list",
            ["lessons.publish"] = "lessons publish",
            ["matrix.search"] = "matrix search",
            ["memory.export"] = "memory export --key",
            ["memory.list"] = "memory list",
            ["memory.recall"] = "memory recall",
            ["memory.store"] = "memory store",
            ["micropayments.channel.list"] = "channel list",
            ["models.list"] = "models list",
            ["models.remove"] = "models remove",
            ["models.sell"] = "models sell",
            ["node.diagnose"] = "doctor",
            ["node.info"] = "status",
            ["node.peers"] = "peers",
            ["recursive.get"] = "task get",
            ["recursive.list"] = "task list",
            ["recursive.run"] = "task run",
            ["recursive.serve"] = "task serve",
            ["tool.discover"] = "discover",
            ["tool.invoke"] = "invoke",
            ["tool.list"] = "tools list",
            ["tool.register"] = "tools add",
            ["tool.unregister"] = "tools remove",
            ["trust.set"] = "trust",
        };

    /// <summary>
    /// Formats an error as one escaped line, with API names replaced by CLI commands and options. If a budget was too small, adds advice on how to raise it.
    /// The errors of <c>tools import</c> keep their line breaks, because they quote a server's output.
    /// </summary>
    /// <param name="parsed">The command line that caused the error.</param>
    /// <param name="error">The error's message, preceded by its code if it has one.</param>
    public static string FormatError(ParseResult parsed, string error)
    {
        var (command, translated) = (parsed.CommandResult.Command.GetPath(), Translate(parsed, error));
        var text = command == "tools import" ? Print.EscapeIndented(translated) : Print.EscapeLine(translated);
        if (!error.Contains(ErrorCodes.BudgetExceeded, StringComparison.Ordinal))
        {
            return text;
        }

        return command switch
        {
            "task run" or "task get" => $"{text} Run the task with a higher --budget.",
            "task resume" => $"{text} Pass a higher --budget. The default is the unspent budget of the last failed task.",
            "invoke" when parsed.GetResult("--session") is null && !text.Contains("--max-price", StringComparison.Ordinal) => $"{text} Pass a higher --budget.",
            _ => text,
        };
    }

    /// <summary>
    /// Replaces API method and parameter names in a message with the matching commands and options. Names that the user typed are left unchanged. For example,
    /// if the user asked for a tool named <c>memory.list</c>, that name is kept even though an API method has the same name.
    /// </summary>
    public static string Translate(ParseResult parsed, string message)
    {
        var withCommands = MethodPattern()
            .Replace(message, match =>
                CommandsByMethod.TryGetValue(match.Groups["name"].Value, out var command) && !WasTyped(match)
                    ? $"{match.Groups["call"].Value switch { "Call " => "Run ", "call " => "run ", _ => "" }}'hyperspace {command}'"
                    : match.Value
            );
        return ParameterPattern()
            .Replace(withCommands, match => (WasTyped(match) ? null : FindOption(parsed.CommandResult.Command, match.Groups["name"].Value)) ?? match.Value);

        bool WasTyped(Match match) =>
            parsed.Tokens.Any(token => token.Type == TokenType.Argument && token.Value.Contains(match.Groups["name"].Value, StringComparison.Ordinal));
    }

    /// <summary>Returns the command's option or argument that corresponds to an API parameter, or null if there is none.</summary>
    private static string? FindOption(Command command, string parameter)
    {
        var name = (command.GetPath(), parameter) switch
        {
            // A tool's own errors can name a parameter of the tool, and sessionId is a common name.
            ("invoke", "sessionId") => null,
            ("invoke", "toolId") => "TOOL",
            ("rate", "requestId") => "--request",
            (_, "sessionId") => "--session",
            (_, "peerId") => "--peer",
            (_, "agentId") => "--agent",
            (_, "inputSchema") => "--schema",
            (_, "allowHosts") => "--allow-host",
            (_, "tokenBudget") => "--tokens",
            _ => $"--{JsonNamingPolicy.KebabCaseLower.ConvertName(parameter)}",
        };
        return command.Options.Any(o => o.Name == name) || command.Arguments.Any(a => a.Name == name) ? name : null;
    }

    [GeneratedRegex(@"(?<call>\b[Cc]all )?(?<![\w./'-])(?<name>[a-z][A-Za-z]*(\.[a-z][A-Za-z0-9]*)+)(?![\w/-])")]
    private static partial Regex MethodPattern();

    // Matches 'limit', all: true and maxPrice. A plain lowercase word is usually English, not a parameter.
    [GeneratedRegex(@"'(?<name>[a-z][A-Za-z]*)'|\b(?<name>[a-z]+): true\b|(?<![\w./""-])(?<name>[a-z]+[A-Z][A-Za-z]*)\b")]
    private static partial Regex ParameterPattern();
}
