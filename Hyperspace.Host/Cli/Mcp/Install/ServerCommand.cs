namespace Hyperspace.Host.Cli.Mcp.Install;

/// <summary>The command with which a client starts the MCP server.</summary>
/// <param name="Program">The executable and the leading arguments that start Hyperspace.</param>
/// <param name="Options">The arguments that follow <c>mcp</c>.</param>
internal sealed record ServerCommand(IReadOnlyList<string> Program, IReadOnlyList<string> Options)
{
    /// <summary>The data directory that the server is configured to use, or null for the default. Hooks must use the same directory.</summary>
    public string? DataDirectory { get; init; }

    /// <summary>The whole command line.</summary>
    public IReadOnlyList<string> Line => [.. Program, "mcp", .. Options];

    /// <summary>Returns the first value of an option, or null if the option is absent.</summary>
    public string? GetOption(string name) => FindValues(name).Select(found => found.Value).FirstOrDefault();

    /// <summary>Returns the options without one option and its values.</summary>
    public IReadOnlyList<string> GetOptionsWithout(string name) =>
        [.. Options.Where((option, index) => option != name && FindValues(name).All(found => found.Index != index))];

    /// <summary>Returns the command with another data directory.</summary>
    public ServerCommand WithDataDirectory(string path) => WithOption("--data", path) with { DataDirectory = path };

    /// <summary>Returns the command with a tool pinned. An earlier pin of the same tool is replaced, and other pins are kept.</summary>
    public ServerCommand WithPin(string pin) => WithOption("--pin", pin, old => old.Split('#')[0] == pin.Split('#')[0]);

    /// <summary>Returns the command with an option replaced in place, or appended if it is absent.</summary>
    public ServerCommand WithOption(string name, string value) => WithOption(name, value, _ => true);

    private ServerCommand WithOption(string name, string value, Func<string, bool> replaces)
    {
        List<string> options = [.. Options];
        if (FindValues(name).FirstOrDefault(found => replaces(found.Value)) is (var index, { } old))
        {
            options[index] = options[index][..^old.Length] + value;
        }
        else
        {
            options.AddRange(name, value);
        }

        return this with
        {
            Options = options,
        };
    }

    /// <summary>Finds an option's values in the forms <c>--name value</c>, <c>--name=value</c> and <c>--name:value</c>.</summary>
    private IEnumerable<(int Index, string Value)> FindValues(string name)
    {
        foreach (var (index, option) in Options.Index())
        {
            if (index > 0 && Options[index - 1] == name)
            {
                yield return (index, option);
            }
            else if (option.StartsWith($"{name}=", StringComparison.Ordinal) || option.StartsWith($"{name}:", StringComparison.Ordinal))
            {
                yield return (index, option[(name.Length + 1)..]);
            }
        }
    }
}
