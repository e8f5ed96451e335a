using System.Text.RegularExpressions;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Mcp.Import;

/// <summary>Expands the variables that MCP clients allow in their configuration files.</summary>
/// <param name="Home">The user's home directory.</param>
/// <param name="Workspace">The project's folder.</param>
/// <param name="GetEnvironment">Returns the value of an environment variable.</param>
/// <param name="Inputs">The values of VS Code's input variables, by ID.</param>
internal sealed partial record ClientVariables(string Home, string Workspace, Func<string, string?> GetEnvironment, IReadOnlyDictionary<string, string> Inputs)
{
    /// <summary>Replaces the variables in a value. A variable without a value stays in the text.</summary>
    /// <param name="text">The value.</param>
    /// <param name="serverVariables">The server's own variables. Launchers such as mcp-remote expand references to these themselves.</param>
    /// <param name="missing">Receives a remedy for each variable that has no value.</param>
    public string Expand(string text, IReadOnlyCollection<string> serverVariables, ICollection<string> missing) =>
        Reference()
            .Replace(text, match =>
            {
                var kind = match.Groups["kind"].Value;
                var name = match.Groups["name"].Value;
                var fallback = match.Groups["fallback"];
                var value = (kind, name) switch
                {
                    ("input", _) => Inputs.GetValueOrDefault(name),
                    ("", "userHome") => Home,
                    ("", "workspaceFolder" or "workspaceRoot" or "cwd" or "CLAUDE_PROJECT_DIR") => Workspace,
                    ("", "workspaceFolderBasename") => Path.GetFileName(Workspace),
                    ("", "pathSeparator" or "/") => $"{Path.DirectorySeparatorChar}",
                    ("", _) when serverVariables.Contains(name) => match.Value,
                    ("" or "env", _) => GetEnvironment(name),
                    _ => null,
                };
                if (string.IsNullOrEmpty(value) && fallback.Success)
                {
                    value = fallback.Value;
                }

                if (value is null)
                {
                    missing.Add(
                        kind switch
                        {
                            "input" => $"The input '{name}' has no value. Pass --input {name}=VALUE.",
                            "" or "env" => DescribeUnset(name),
                            _ => $"The variable {match.Value} is not supported. Replace it with its value.",
                        }
                    );
                }

                return value ?? match.Value;
            });

    /// <summary>Returns the remedy for an environment variable that is not set.</summary>
    public static string DescribeUnset(string name) => $"The environment variable {name} is not set. Set it and run the command again.";

    /// <summary>Reads the assignments of a dotenv file.</summary>
    /// <exception cref="CommandException">The file cannot be read.</exception>
    public static IEnumerable<(string Name, string Value)> ReadEnvFile(string path)
    {
        try
        {
            var text = UserFile.ReadText(path, UserFileLimits.MaxJsonBytes);
            return Assignment().Matches(text).Select(match => (match.Groups["name"].Value, match.Groups["value"].Value));
        }
        catch (CommandException e)
        {
            throw new CommandException($"Cannot read the envFile: {e.Message}");
        }
    }

    // ${NAME}, ${NAME:-fallback} and ${kind:name}, and opencode's {env:NAME} and {file:path}.
    [GeneratedRegex(@"\$\{(?:(?<kind>\w+):(?!-))?(?<name>[^{}]+?)(?::-(?<fallback>[^{}]*))?\}|\{(?<kind>env|file):(?<name>[^{}]+)\}")]
    private static partial Regex Reference();

    [GeneratedRegex("""(?m)^[ \t]*(?:export[ \t]+)?(?<name>[\w.]+)[ \t]*=[ \t]*(?:"(?<value>[^"]*)"|'(?<value>[^']*)'|(?<value>.*?))(?:[ \t]+#.*)?[ \t\r]*$""")]
    private static partial Regex Assignment();
}
