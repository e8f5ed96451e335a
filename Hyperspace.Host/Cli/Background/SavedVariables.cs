using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Tools.Mcp.Sandbox;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;

namespace Hyperspace.Host.Cli.Background;

/// <summary>
/// The variables that a peer reads and that are not settings: proxies, API keys, telemetry and the agents' folders. A service or an MCP client lacks the
/// shell's variables, so setup saves them in a file that only the user can read.
/// </summary>
internal static partial class SavedVariables
{
    /// <summary>Returns the names of this process's variables that differ from the saved ones. A variable that is not set does not differ.</summary>
    public static List<string> FindUnsaved(string data)
    {
        var saved = Read(data);
        return
        [
            .. GetNames(data)
                .Union(saved.Keys)
                .Where(name => Environment.GetEnvironmentVariable(name) is { } value && value != saved.GetValueOrDefault(name, "")),
        ];
    }

    /// <summary>Returns a warning if a peer that is set up would start without some of this shell's values, and otherwise null.</summary>
    public static string? DescribeUnsaved(string data) =>
        UserService.IsSetUp(data) && FindUnsaved(data) is [_, ..] names
            ? $"A peer that starts automatically lacks this shell's {string.Join(", ", names)}. To save the values, run 'hyperspace setup'."
            : null;

    /// <summary>Saves this process's values. An empty value deletes the saved one.</summary>
    public static void Save(string data)
    {
        var saved = Read(data);
        foreach (var name in FindUnsaved(data))
        {
            saved[name] = Environment.GetEnvironmentVariable(name)!;
        }

        var nonEmpty = saved.Where(variable => variable.Value is not "").ToDictionary();
        PrivateFiles.Write(GetPath(data), JsonSerializer.SerializeToUtf8Bytes(nonEmpty));
    }

    /// <summary>Sets the saved variables that this process lacks. Call this method before the first HTTP request, when .NET reads the proxy.</summary>
    /// <exception cref="CommandException">The file is damaged.</exception>
    public static void Load(string data)
    {
        foreach (var (name, value) in Read(data).Where(variable => Environment.GetEnvironmentVariable(variable.Key) is null))
        {
            Environment.SetEnvironmentVariable(name, value);
        }
    }

    /// <summary>Returns the path of the file.</summary>
    public static string GetPath(string data) => Path.Combine(data, HostFiles.Variables);

    private static IEnumerable<string> GetNames(string data)
    {
        var chains = Path.Combine(data, HostFiles.Chains);
        return
        [
            .. ModelKeys.ListVariables(new Settings(data).ReadModels()),
            MatrixOption.KeyVariable,
            SkillFolders.HomeVariable,
            .. NetworkVariables.Names,
            .. KnownClients.Agents.SelectMany(agent => agent.FolderVariables),
            .. Environment.GetEnvironmentVariables().Keys.Cast<string>().Where(name => name.StartsWith("OTEL_", StringComparison.Ordinal)),
            .. ChainVariable().Matches(File.Exists(chains) ? File.ReadAllText(chains) : "").Select(match => match.Groups[1].Value),
        ];
    }

    private static Dictionary<string, string> Read(string data)
    {
        if (!File.Exists(GetPath(data)))
        {
            return [];
        }

        try
        {
            return JsonSerializer.Deserialize<Dictionary<string, string>>(File.ReadAllText(GetPath(data))) ?? [];
        }
        catch (JsonException)
        {
            // The parser's message could quote a secret.
            throw new CommandException($"{GetPath(data)} is not a JSON object of strings. Delete it, then run 'hyperspace setup'.");
        }
    }

    [GeneratedRegex(@"""env:(\w+)""")]
    private static partial Regex ChainVariable();
}
