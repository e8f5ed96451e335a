using System.CommandLine;
using System.CommandLine.Parsing;
using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;

namespace Hyperspace.Host.Cli.Common;

/// <summary>
/// Rewrites the peer's messages for command-line users. API method names are replaced with CLI commands, and JSON parameter names with CLI options.
/// </summary>
internal static partial class CliErrorTranslator
{
    private static readonly Dictionary<string, string> IndirectCommands = new()
    {
        [ApiClient.GetMethod(typeof(NodeInfo))] = "status",
        [ApiClient.GetMethod(typeof(NodeDiagnose))] = "doctor",
        [ApiClient.GetMethod(typeof(MemoryExport))] = "notes export --key",
    };

    /// <summary>Returns the command that calls an API method, or null if there is none.</summary>
    public static string? FindCommand(CommandRoot root, string method) =>
        IndirectCommands.GetValueOrDefault(method)
        ?? root.Load().GetTree().OfType<ApiCommand>().FirstOrDefault(command => ApiClient.GetMethod(command.Request) == method)?.GetPath();

    /// <summary>
    /// Formats an error as one escaped line, with API names replaced by CLI commands and options. If a budget was too small, adds advice on how to raise it.
    /// The errors of <c>tools import</c> keep their line breaks, because they quote a server's output.
    /// </summary>
    /// <param name="parsed">The command line that caused the error.</param>
    /// <param name="error">The error's message, preceded by its code if it has one.</param>
    public static string FormatError(ParseResult parsed, string error)
    {
        var command = parsed.CommandResult.Command.GetPath();
        var translated = Translate(parsed, error);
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
    public static string Translate(ParseResult parsed, string message) =>
        Translate(parsed.CommandResult.Command, message, [.. parsed.Tokens.Where(token => token.Type == TokenType.Argument).Select(token => token.Value)]);

    /// <summary>Replaces the API's names in a command's message or help, except those that occur in <paramref name="typed"/>.</summary>
    public static string Translate(Command current, string message, params string[] typed)
    {
        var withCommands = MethodPattern().Replace(message, match => WasTyped(match) ? match.Value : ToCommand(current, match));
        return ParameterPattern().Replace(withCommands, match => WasTyped(match) ? match.Value : ToOption(current, match));

        bool WasTyped(Match match) => typed.Any(word => word.Contains(match.Groups["name"].Value, StringComparison.Ordinal));
    }

    private static string ToCommand(Command current, Match method)
    {
        var root = (CommandRoot)current.GetAncestors().Last();
        if (FindCommand(root, method.Groups["name"].Value) is not { } command)
        {
            return method.Value;
        }

        var verb = method.Groups["call"].Value switch
        {
            "Call " => "Run ",
            "call " => "run ",
            _ => "",
        };
        return $"{verb}'hyperspace {command}'";
    }

    private static string ToOption(Command current, Match parameter) => FindOption(current, parameter.Groups["name"].Value) ?? parameter.Value;

    /// <summary>Returns the command's option or argument that corresponds to an API parameter, or null if there is none.</summary>
    private static string? FindOption(Command command, string parameter)
    {
        // A tool's own errors can name a parameter of the tool, and sessionId is a common name.
        if (command.Name == "invoke" && parameter == "sessionId")
        {
            return null;
        }

        var bound = (command as ApiCommand)?.Bindings.Find(binding => binding.Member.Name == parameter);
        var optionName = $"--{JsonNamingPolicy.KebabCaseLower.ConvertName(parameter)}";
        return bound?.Symbol.Name ?? command.Options.FirstOrDefault(option => option.Name == optionName)?.Name;
    }

    [GeneratedRegex(@"(?<call>\b[Cc]all )?(?<![\w./'-])(?<name>[a-z][A-Za-z]*(\.[a-z][A-Za-z0-9]*)+)(?![\w/-])")]
    private static partial Regex MethodPattern();

    // Matches 'limit', all: true and maxPrice. A plain lowercase word is usually English, not a parameter.
    [GeneratedRegex(@"'(?<name>[a-z][A-Za-z]*)'|\b(?<name>[a-z]+): true\b|(?<![\w./""-])(?<name>[a-z]+[A-Z][A-Za-z]*)\b")]
    private static partial Regex ParameterPattern();
}
